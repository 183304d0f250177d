// Builds the native view of a history from Python's columns, and exposes the replay.
#include "common/bindings.hpp"

#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include <algorithm>
#include <stdexcept>

#include "common/replay.hpp"

namespace nb = nanobind;

namespace gong {

namespace {

// The names are those of `checker/models`.
constexpr std::pair<std::string_view, Model> MODELS[] = {
    {"fifo-queue", Model::queue}, {"stack", Model::stack},        {"priority-queue", Model::heap},
    {"set", Model::set},          {"mutex", Model::mutex},        {"counter", Model::counter},
    {"append-list", Model::list}, {"register", Model::register_}, {"cas-register", Model::register_},
    {"kv", Model::register_},
};
constexpr std::pair<std::string_view, Verb> VERBS[] = {
    {"enqueue", Verb::insert}, {"push", Verb::insert},  {"insert", Verb::insert}, {"add", Verb::insert},
    {"acquire", Verb::insert}, {"dequeue", Verb::take}, {"pop", Verb::take},      {"poll", Verb::take},
    {"remove", Verb::take},    {"release", Verb::take}, {"peek", Verb::peek},     {"contains", Verb::contains},
    {"read", Verb::read},      {"get", Verb::read},     {"append", Verb::append}, {"write", Verb::write},
    {"put", Verb::write},      {"delete", Verb::erase}, {"cas", Verb::cas},       {"set", Verb::write},
};

template <typename Code, std::size_t N>
Code look_up(const std::pair<std::string_view, Code> (&table)[N], std::string_view name) {
  for (const auto& [known, code] : table)
    if (known == name) return code;
  return Code::unknown;
}

template <typename T>
std::span<const T> span_of(const Column<T>& column) {
  return {column.data(), column.size()};
}

template <typename T>
std::span<const T> span_of(nb::handle buffer, std::size_t size) {
  const auto array = nb::cast<nb::ndarray<const T, nb::ndim<1>, nb::c_contig>>(buffer, false);
  if (array.size() != size) throw std::invalid_argument("columns differ in length");
  return {array.data(), size};
}

}  // namespace

History history_of(nb::handle view) {
  const nb::object columns = view.attr("columns"), model = view.attr("model"), outcomes = view.attr("outcomes");
  const nb::object points = columns.attr("points");  // `columns` caches them, which keeps them alive
  auto& native = nb::cast<Columns&>(columns.attr("native"));
  History history;
  history.model = look_up(MODELS, nb::cast<std::string>(model.attr("name")));
  history.initial = nb::cast<Word>(view.attr("initial"));
  const auto operations = nb::cast<std::vector<std::string>>(model.attr("operations"));
  for (std::size_t f = 0; f < native.names.size(); ++f) {
    if (std::ranges::count(operations, native.names[f]) == 0) continue;
    history.verbs[f] = look_up(VERBS, native.names[f]);
    if (history.verbs[f] == Verb::append && history.model == Model::register_) history.model = Model::text;
  }
  history.calls = span_of<std::int32_t>(points[0], native.size());
  history.returns = span_of<std::int32_t>(points[1], native.size());
  history.points = nb::cast<std::size_t>(points[2]);
  history.outcomes = outcomes.is_none() ? span_of(native.outcome) : span_of<std::uint8_t>(outcomes, native.size());
  history.names = span_of(native.f);
  history.keys = span_of(native.key.column());
  history.sessions = span_of(native.session.column());
  history.values = span_of(native.value);
  history.outputs = span_of(native.output);
  history.pairs = span_of(native.values.pairs);
  history.text_kinds = span_of(native.values.kinds);
  history.text_ends = span_of(native.values.ends);
  history.text_bytes = {native.values.bytes.data(), native.values.bytes.size()};
  return history;
}

void bind_replay(nb::module_& m) {
  m.def("replay", [](nb::handle view, const std::vector<std::int32_t>& order) {
    const History history = history_of(view);
    const nb::gil_scoped_release released;
    return replay(history, order);
  });
}

}  // namespace gong
