#include "transactions/inference.hpp"

#include <algorithm>

namespace gong::transactions {

Inferred::Inferred(const Parsed& parsed, const Times& times, bool is_dirty, const Poll& poll)
    : graph(parsed.size()), readers(parsed.keys.size(), kNobody), parsed_(parsed), is_dirty_(is_dirty) {
  graph.edges.reserve(4 * static_cast<std::size_t>(parsed.size()) + 2 * parsed.micros.size());
  add_ordering_edges(times);
  for (Id key = 0; key < std::ssize(parsed.keys); ++key) {
    poll();
    parsed.prefetch_accesses(key + 1);
    if (parsed.has_lists)
      is_dirty ? add_dirty_edges(key) : add_read_edges(key);
    else if (!is_dirty)
      add_register_edges(key);
  }
  graph.close();
  for (Id vertex = 0; vertex < graph.size; ++vertex)
    if (vertex >= parsed.size() || !parsed.is_ok(vertex)) roots.push_back(vertex);
}

void Inferred::add_ordering_edges(const Times& times) {
  for (Id at = 0; at < parsed_.size(); ++at)
    if (parsed_.is_ok(at)) roots.push_back(at);
  std::ranges::stable_sort(roots, {}, [&](Id at) { return times.returns[at]; });
  std::unordered_map<Word, Id> latest_ok;
  auto completed = roots.begin();
  Id barrier = kNobody;
  for (Id at = 0; at < parsed_.size(); ++at) {
    if (!counts(at)) continue;
    const auto has_completed = [&] { return completed != roots.end() && times.returns[*completed] < times.calls[at]; };
    if (times.are_real && has_completed()) {
      if (barrier != kNobody) graph.add({barrier, graph.size, kRealtime});
      barrier = graph.size++;
      while (has_completed()) graph.add({*completed++, barrier, kRealtime});
    }
    if (barrier != kNobody) graph.add({barrier, at, kRealtime});
    Id& previous = latest_ok.try_emplace(times.processes[at], kNobody).first->second;
    if (previous != kNobody) graph.add({previous, at, kProcess});
    if (parsed_.is_ok(at)) previous = at;
  }
}

void Inferred::add_read_edges(Id key) {
  const Key& facts = parsed_.keys[key];
  const bool is_ordered = !facts.is_unreliable && !facts.is_contradictory;
  const auto longest = facts.longest == kNobody ? std::span<const Id>() : parsed_.result(parsed_.micros[facts.longest]);
  if (facts.longest != kNobody) readers[key] = parsed_.micros[facts.longest].transaction;
  std::vector<Id> up_to_date;
  for (const Id at : parsed_.accesses(key)) {
    const MicroOperation& read = parsed_.micros[at];
    if (read.is_write()) continue;
    const Id writer = read.version;
    if (writer == read.transaction) continue;
    if (counts(writer)) graph.add({writer, read.transaction, kWr, key});
    if (!is_ordered) continue;
    const auto missed = longest.subspan(read.count);
    const auto next = std::ranges::find_if(missed, [&](Id append) { return counts(parsed_.writer(append)); });
    if (next != missed.end())
      graph.add({read.transaction, parsed_.writer(*next), kRw, key});
    else if (up_to_date.empty() || up_to_date.back() != read.transaction)
      up_to_date.push_back(read.transaction);
  }
  if (is_ordered) add_overwrites(key, up_to_date, add_write_edges(key, longest));
}

void Inferred::add_dirty_edges(Id key) {
  if (parsed_.keys[key].is_unreliable) return;
  std::vector<Id> longest;
  for (const Id at : parsed_.accesses(key)) {
    const MicroOperation& read = parsed_.micros[at];
    if (read.is_write()) continue;
    std::size_t length = 0;
    for (const Id append : parsed_.result(read)) {
      if (!counts(parsed_.writer(append))) continue;
      if (length == longest.size()) longest.push_back(append), readers[key] = read.transaction;
      if (longest[length++] == append) continue;
      contradictory = contradictory == kNobody ? key : contradictory;
      return;
    }
  }
  add_write_edges(key, longest);
}

// Returns the writers of the appends that `longest` lacks, in increasing order.
std::vector<Id> Inferred::add_write_edges(Id key, std::span<const Id> longest) {
  const Key& facts = parsed_.keys[key];
  std::vector<bool> is_observed(facts.end_write - facts.first_write);
  Id last = kNobody;
  for (const Id append : longest) {
    is_observed[append - facts.first_write] = true;
    if (!counts(parsed_.writer(append))) continue;
    if (last != kNobody) graph.add({last, parsed_.writer(append), kWw, key});
    last = parsed_.writer(append);
  }
  std::vector<Id> unobserved;
  for (Id append = facts.first_write; append < facts.end_write; ++append) {
    const Id writer = parsed_.writer(append);
    if (is_observed[append - facts.first_write] || !counts(writer)) continue;
    if (unobserved.empty() || unobserved.back() != writer) unobserved.push_back(writer);
  }
  for (const Id writer : unobserved)
    if (last != kNobody) graph.add({last, writer, kWw, key});
  if (unobserved.size() > 1) unordered_writes += unobserved.size(), ++unordered_keys;
  return unobserved;
}

void Inferred::add_overwrites(Id key, const std::vector<Id>& up_to_date, const std::vector<Id>& writers) {
  Id middle = kNobody, direct = 0;
  for (const Id reader : up_to_date) {
    if (std::ranges::binary_search(writers, reader)) {
      if (++direct <= 2)
        for (const Id writer : writers) graph.add({reader, writer, kRw, key});
    } else if (!writers.empty()) {
      middle = middle == kNobody ? graph.size++ : middle;
      graph.add({reader, middle, kRw, key});
    }
  }
  if (middle != kNobody)
    for (const Id writer : writers) graph.add({middle, writer, kLink, key});
}

void Inferred::add_register_edges(Id key) {
  const Key& facts = parsed_.keys[key];
  std::vector<Id> writers, of_initial;
  std::vector<std::pair<Id, Id>> reads;  // each write, and a transaction that read it
  for (const Id at : parsed_.accesses(key)) {
    const MicroOperation& micro = parsed_.micros[at];
    if (micro.is_write()) {
      if (parsed_.writes[micro.first].is_last && counts(micro.transaction)) writers.push_back(micro.transaction);
    } else if (micro.count == 0) {
      if (of_initial.empty() || of_initial.back() != micro.transaction) of_initial.push_back(micro.transaction);
    } else if (const Id writer = micro.version; writer != micro.transaction && counts(writer)) {
      graph.add({writer, micro.transaction, kWr, key});
      if (const Id write = parsed_.result(micro)[0]; parsed_.writes[write].is_last)
        reads.emplace_back(write, micro.transaction);
    }
  }
  add_overwrites(key, of_initial, writers);
  if (writers.size() > 1) unordered_writes += writers.size(), ++unordered_keys;
  std::ranges::sort(reads);
  reads.erase(std::unique(reads.begin(), reads.end()), reads.end());
  for (const auto& [write, reader] : reads) {
    first_reader_.resize(write + 1, static_cast<Id>(version_readers_.size()));
    version_readers_.push_back(reader);
  }
  first_reader_.resize(facts.end_write + 1, static_cast<Id>(version_readers_.size()));
  for (Id write = facts.first_write; write < facts.end_write; ++write) {
    int overwriters = 0;  // two are already an anomaly
    for (const Id overwriter : readers_of(write))
      if (std::ranges::binary_search(writers, overwriter) && ++overwriters <= 2)
        for (const Id reader : readers_of(write)) graph.add({reader, overwriter, kRw, key, parsed_.writer(write)});
  }
}

std::vector<Id> Inferred::schedule(std::span<const Id> order, bool is_split) const {
  std::vector<Id> transactions;
  for (const Id vertex : order)
    if (const Id at = vertex >> is_split; at < parsed_.size() && counts(at)) transactions.push_back(at);
  return transactions;
}

}  // namespace gong::transactions
