// Exposes the analysis of transactions to `checker/transactions/native.py`.
#include "common/bindings.hpp"

#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/tuple.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <stdexcept>

#include "common/watch.hpp"
#include "transactions/inference.hpp"

namespace nb = nanobind;

namespace gong::transactions {

namespace {

// Borrows the memory of the columns and their points, which `native.py` keeps alive.
class Analysis {
 public:
  using Points = nb::ndarray<const std::int32_t, nb::ndim<1>, nb::c_contig>;

  Analysis(const Columns& columns, const Points& calls, const Points& returns, bool has_real_time, bool has_lists,
           nb::handle limits)
      : times_{{calls.data(), calls.size()},
               {returns.data(), returns.size()},
               {columns.process.data(), columns.size()},
               has_real_time} {
    if (calls.size() != columns.size() || returns.size() != columns.size())
      throw std::invalid_argument("columns differ in length");
    watched(limits, [&](const Poll& poll) {
      try {
        if (!std::ranges::is_sorted(times_.calls)) throw Declined{};
        parsed_.emplace(columns, has_lists, poll);
      } catch (Declined& why) {
        declined = std::move(why.transactions);
      } catch (const UnusualInput&) {
        declined.emplace();
      }
    });
  }

  std::pair<std::size_t, std::size_t> counts() const { return {parsed_.value().known_committed, parsed_->keys.size()}; }

  nb::list anomalies() const {
    nb::list found;
    for (const auto& [name, sightings] : parsed_.value().anomalies)
      found.append(nb::make_tuple(name, sightings.total, sightings.examples));
    return found;
  }

  nb::list cycles(bool is_dirty, int mildest, nb::handle limits) {
    std::vector<Cycles> found;
    watched(limits, [&](const Poll& poll) {
      const Inferred& known = inferred(is_dirty, poll);
      found = find_cycles(known.graph, known.roots, mildest, poll);
    });
    nb::list result;
    for (const Cycles& cycles : found)
      result.append(
          nb::make_tuple(cycles.cycle_class, cycles.ordering, cycles.total, listed(cycles.examples, is_dirty)));
    return result;
  }

  nb::bytes contradictory() const { return key_text(inferred_[true].value().contradictory); }

  std::pair<std::size_t, std::size_t> unordered() const {
    return {inferred_[false].value().unordered_writes, inferred_[false]->unordered_keys};
  }

  nb::tuple attempt(int level, std::optional<int> visible, int ordering, std::int64_t steps_max, nb::handle limits) {
    const auto reads = static_cast<Reads>(level);
    Attempt found;
    watched(limits, [&](const Poll& poll) {
      const Inferred& known = inferred(reads == Reads::uncommitted, poll);
      const unsigned kinds = (reads >= Reads::snapshot ? kData : kWw | kWr) | kOrderingKinds[ordering];
      found =
          visible
              ? order_visible_writes(*parsed_, times_, known, static_cast<Visible>(*visible), ordering, steps_max, poll)
              : search(*parsed_, times_, known, {known.graph, kinds, reads == Reads::snapshot}, steps_max, poll);
      if (found.order && !replays(*parsed_, times_, *found.order, reads, ordering, poll))
        throw std::logic_error("a schedule of transactions does not replay");
    });
    return nb::make_tuple(as_bytes(found.order), listed(found.cycles, false), listed(found.lemmas, false));
  }

  bool has_absences() const { return parsed_.value().rows.has_value(); }

  // This is the only question that a history with absences may be asked.
  nb::object serial_schedule(int ordering, std::int64_t steps_max, nb::handle limits) {
    if (!parsed_.value().anomalies.empty()) return nb::none();
    std::optional<std::vector<Id>> replayed;
    watched(limits, [&](const Poll& poll) {
      const Inferred& known = inferred(/*is_dirty=*/false, poll);
      Attempt found = search(*parsed_, times_, known, {known.graph, kData | kOrderingKinds[ordering]}, steps_max, poll);
      if (found.order && replays(*parsed_, times_, *found.order, Reads::serial, ordering, poll))
        replayed = std::move(found.order);
    });
    return as_bytes(replayed);
  }

  std::optional<std::vector<Id>> declined;

 private:
  static nb::object as_bytes(const std::optional<std::vector<Id>>& order) {
    return order ? nb::object(nb::bytes(order->data(), order->size() * sizeof(Id))) : nb::none();
  }

  Inferred& inferred(bool is_dirty, const Poll& poll) {
    if (!inferred_[is_dirty]) inferred_[is_dirty].emplace(parsed_.value(), times_, is_dirty, poll);
    return *inferred_[is_dirty];
  }

  nb::list listed(const std::vector<std::vector<Edge>>& cycles, bool is_dirty) const {
    nb::list result;
    for (const auto& cycle : cycles) {
      nb::list edges;
      for (const Edge& edge : cycle) {
        const Id reader =
            edge.kind == kWw && edge.assumes == kNobody ? inferred_[is_dirty]->readers[edge.key] : kNobody;
        edges.append(nb::make_tuple(edge.source, edge.target, edge.kind, key_text(edge.key), reader, edge.assumes));
      }
      result.append(edges);
    }
    return result;
  }

  nb::bytes key_text(Id key) const {
    const std::string_view text = key == kNobody ? "null" : parsed_->keys[key].text;
    return nb::bytes(text.data(), text.size());
  }

  Times times_;
  std::optional<Parsed> parsed_;
  std::optional<Inferred> inferred_[2];
};

}  // namespace

void bind(nb::module_& m) {
  nb::class_<Analysis>(m, "TransactionAnalysis")
      .def(nb::init<const Columns&, const Analysis::Points&, const Analysis::Points&, bool, bool, nb::handle>())
      .def_ro("declined", &Analysis::declined)
      .def("counts", &Analysis::counts)
      .def("anomalies", &Analysis::anomalies)
      .def("cycles", &Analysis::cycles)
      .def("contradictory", &Analysis::contradictory)
      .def("unordered", &Analysis::unordered)
      .def("has_absences", &Analysis::has_absences)
      .def("serial_schedule", &Analysis::serial_schedule)
      .def("attempt", &Analysis::attempt, nb::arg(), nb::arg().none(), nb::arg(), nb::arg(), nb::arg());
}

}  // namespace gong::transactions
