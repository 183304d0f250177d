#include "objects.hpp"

#include <structmember.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

namespace nb = nanobind;

namespace gong {

namespace {

constexpr std::int64_t kNumberEnd = 1'000'000'000'000'000'000;  // the 18-digit limit of json.cpp
[[maybe_unused]] constexpr std::size_t kAhead = 4;              // the prefetch distance, in operations
[[maybe_unused]] constexpr std::size_t kOperationBytes = 192;
constexpr Word kMisfit = 16;  // an unused word that marks a value without an encoding

// Converts a Python int, or returns kNoNumber if it exceeds 64 bits. This does not return std::optional: an operation
// has nine integers, and passing optionals took a third of the time.
inline std::int64_t time_of(nb::handle object) {
  [[maybe_unused]] auto* const number = reinterpret_cast<PyLongObject*>(object.ptr());
#ifndef Py_LIMITED_API  // the stable ABI hides the layout of objects, here and below
  if (PyUnstable_Long_IsCompact(number)) return PyUnstable_Long_CompactValue(number);
#endif
  int overflow = 0;
  const long long value = PyLong_AsLongLongAndOverflow(object.ptr(), &overflow);
  return overflow != 0 ? kNoNumber : value;
}

// Converts an index, rank or line number, or returns kNowhere if the object is not a valid one.
inline std::int32_t place_of(nb::handle object) {
  const std::int64_t number = PyLong_CheckExact(object.ptr()) ? time_of(object) : kNowhere;
  const bool fits = number >= 0 && number < std::numeric_limits<std::int32_t>::max();
  return fits ? static_cast<std::int32_t>(number) : kNowhere;
}

std::string_view utf8_of(nb::handle object) {
#ifndef Py_LIMITED_API
  if (PyUnicode_IS_COMPACT_ASCII(object.ptr()))
    return {static_cast<const char*>(PyUnicode_DATA(object.ptr())),
            static_cast<std::size_t>(PyUnicode_GET_LENGTH(object.ptr()))};
#endif
  Py_ssize_t size = 0;
  const char* bytes = PyUnicode_AsUTF8AndSize(object.ptr(), &size);
  if (bytes == nullptr) {  // a lone surrogate, which no UTF-8 file holds
    PyErr_Clear();
    return {};
  }
  return {bytes, static_cast<std::size_t>(size)};
}

bool needs_escape(std::string_view text) {
  bool needs = false;
  for (const unsigned char c : text) needs |= (c < 0x20) | (c == '"') | (c == '\\') | (c == 0x7f);
  return needs;
}

// Returns the items of a list or a tuple.
#ifdef Py_LIMITED_API
std::vector<PyObject*> items_of(nb::handle object) {
  const auto item = PyList_Check(object.ptr()) ? PyList_GetItem : PyTuple_GetItem;
  std::vector<PyObject*> items(Py_SIZE(object.ptr()));
  for (std::size_t i = 0; i < items.size(); ++i) items[i] = item(object.ptr(), static_cast<Py_ssize_t>(i));
  return items;
}
#else
std::span<PyObject*> items_of(nb::handle object) {
  return {PySequence_Fast_ITEMS(object.ptr()), static_cast<std::size_t>(PySequence_Fast_GET_SIZE(object.ptr()))};
}
#endif

// Returns a list whose items may be borrowed. Without the GIL, that is a copy, which no other thread can change.
#ifdef Py_GIL_DISABLED
nb::object stable(nb::handle list) {
  PyObject* copy = PyList_GetSlice(list.ptr(), 0, PY_SSIZE_T_MAX);
  if (copy == nullptr) throw nb::python_error();
  return nb::steal(copy);
}
#else
nb::handle stable(nb::handle list) { return list; }
#endif

// The offset of a field in an Operation. Looking fields up by name would take longer than all other work.
class Field {
 public:
  Field(nb::handle type, const char* name) {
    auto* member =
        static_cast<const PyMemberDef*>(PyType_GetSlot(reinterpret_cast<PyTypeObject*>(type.ptr()), Py_tp_members));
    while (member != nullptr && member->name != nullptr && std::string_view(member->name) != name) ++member;
    if (member == nullptr || member->name == nullptr)
      throw nb::type_error("the fields of an Operation are expected in slots");
    if (member->type != T_OBJECT_EX) throw nb::type_error("the slots of an Operation are expected to hold objects");
    offset_ = member->offset;
  }
  // Returns a borrowed reference, which the operation keeps alive.
  nb::handle operator()(nb::handle operation) const {
    PyObject* value = *reinterpret_cast<PyObject**>(reinterpret_cast<char*>(operation.ptr()) + offset_);
    if (value == nullptr) throw nb::attribute_error("an Operation lacks a field");
    return value;
  }

 private:
  Py_ssize_t offset_;
};

struct Fields {
  nb::object module = nb::module_::import_("gong.history.operation");
  nb::object type = module.attr("Operation"), outcomes = module.attr("Outcome");
  nb::object ok = outcomes.attr("OK"), failed = outcomes.attr("FAILED");
  nb::object unknown = outcomes.attr("UNKNOWN");
  Field index{type, "index"}, process{type, "process"}, f{type, "f"}, key{type, "key"};
  Field value{type, "value"}, output{type, "output"}, outcome{type, "outcome"};
  Field call{type, "call"}, return_{type, "return_"};
  Field call_time{type, "call_time"}, return_time{type, "return_time"};
  Field session{type, "session"}, seq{type, "seq"}, node{type, "node"}, error{type, "error"};
  Field stamp{type, "stamp"}, line{type, "line"};
};

class Builder {
 public:
  Builder(const nb::callable& encode, std::size_t size) : encode_(encode), found_(new Columns) {
    found_->reserve(size);
  }

  bool add(nb::handle operation) {
    Columns& c = *found_;
    const std::size_t i = c.size();
    if (!operation.type().is(fields_.type)) return false;
    const std::int32_t call = place_of(fields_.call(operation));
    if (place_of(fields_.index(operation)) != static_cast<std::int32_t>(i) || call == kNowhere) return false;
    const int name = name_of(fields_.f(operation));
    const Word process = word_of(fields_.process(operation));
    if (name < 0 || process == kMisfit) return false;
    c.process.push(process);
    c.f.push(static_cast<std::uint8_t>(name));
    c.call_position.push(call);
    end_ = std::max<std::int64_t>(end_, call + 1);
    return values(operation, i) && outcome(operation) && times(operation) && rare(operation, i);
  }
#if !defined(Py_LIMITED_API) && !defined(Py_GIL_DISABLED)
  // Python objects are scattered in memory, so cache misses dominate. Prefetch in three stages: an operation, then its
  // fields, then the items of its output list.
  void prefetch(std::span<PyObject*> coming) const {
    if (coming.size() <= 3 * kAhead) return;
    gong::prefetch(coming[3 * kAhead], kOperationBytes);
    if (!fields_.type.is(nb::handle(coming[2 * kAhead]).type()) || !fields_.type.is(nb::handle(coming[kAhead]).type()))
      return;
    const Fields& f = fields_;
    for (const Field* field :
         {&f.index, &f.key, &f.value, &f.output, &f.call, &f.return_, &f.call_time, &f.return_time})
      __builtin_prefetch((*field)(coming[2 * kAhead]).ptr());
    if (const nb::handle output = fields_.output(coming[kAhead]); PyList_CheckExact(output.ptr()))
      gong::prefetch(items_of(output).data(), items_of(output).size_bytes());
  }
#endif
  Columns* take() {
    // Arrays are indexed by rank, so the caller must renumber sparse ranks first (`with_distinct_ranks`).
    if (end_ > 8 * static_cast<std::int64_t>(found_->size()) + 1024) return nullptr;
    if (!has_distinct_ranks()) return nullptr;
    found_->position_count = end_;
    found_->is_ranked = true;
    found_->close();
    return found_.release();
  }

 private:
  bool has_distinct_ranks() const {
    std::vector<std::uint64_t> taken(static_cast<std::size_t>(end_) / 64 + 1);
    std::uint64_t twice = 0;
    for (const auto* ranks : {&found_->call_position, &found_->return_position})
      for (const std::int32_t rank : std::span(ranks->data(), ranks->size())) {
        if (rank == kNowhere) continue;
        const auto point = static_cast<std::uint32_t>(rank);
        const std::uint64_t bit = std::uint64_t{1} << point % 64;
        twice |= std::exchange(taken[point / 64], taken[point / 64] | bit) & bit;
      }
    return twice == 0;
  }
  // Caches names by object identity, because most operations share the same few string objects.
  int name_of(nb::handle f) {
    auto& [known, number] = names_[mixed(reinterpret_cast<std::uintptr_t>(f.ptr())) % names_.size()];
    if (known.is(f)) return number;
    if (!PyUnicode_CheckExact(f.ptr())) return -1;
    known = nb::borrow(f);
    return number = found_->name_number(utf8_of(f));
  }
  [[gnu::always_inline]] Word word_of(nb::handle object) {
    if (object.is_none()) return kNull;
    if (!PyLong_CheckExact(object.ptr())) return other_word_of(object);
    const std::int64_t number = time_of(object);
    return number > -kNumberEnd && number < kNumberEnd ? tagged(number, Tag::number) : kMisfit;
  }
  [[gnu::noinline]] Word other_word_of(nb::handle object) {
    PyObject* p = object.ptr();
    if (PyBool_Check(p)) return p == Py_True ? kTrue : kFalse;
    if (PyUnicode_CheckExact(p)) return text_of(object);
    if (PyList_CheckExact(p)) return list_of(stable(object));
    return kMisfit;  // objects and fractions have more than one spelling
  }
  Word text_of(nb::handle object) {
    const std::string_view text = utf8_of(object);
    if (text.data() == nullptr) return kMisfit;
    if (needs_escape(text)) return encoded(object, TextKind::string);
    scratch_.assign(1, '"').append(text).push_back('"');
    return found_->values.text(scratch_, TextKind::string);
  }
  Word list_of(nb::handle list) {
    const auto items = items_of(list);
    if (items.size() == 2 && !PyList_CheckExact(items[0]) && !PyList_CheckExact(items[1]))
      return pair_of(items[0], items[1]);
    if (const Word word = numbers_of(list); word != kMisfit) return word;
    return is_plain(list) ? encoded(list, TextKind::list) : kMisfit;
  }
  // Encodes a list of integers. Usually it extends the previous list of the same key, whose JSON is then reused.
  Word numbers_of(nb::handle list) {
    auto& [last, word] = lists_.at(key_, {});
    auto all = items_of(list);
    std::span<PyObject*> items = all;
    const auto known = last ? items_of(last) : decltype(all){};
    std::string_view begun = "[";
    if (!known.empty() && known.size() <= items.size() && std::equal(known.begin(), known.end(), items.begin())) {
      if (known.size() == items.size()) return word;
      begun = found_->values.content(payload_of(word));
      items = items.subspan(known.size());
    }
    const std::string_view json = spelled(begun, items);
    if (json.empty()) return kMisfit;
    last = nb::borrow(list);
    return word = found_->values.text(json, TextKind::list);
  }
  // Appends `items` to the JSON list `begun`, as `encode` would spell them. Returns nothing unless all are integers.
  std::string_view spelled(std::string_view begun, std::span<PyObject*> items) {
    constexpr std::size_t kWidth = 21;  // the longest number, with its sign and comma
    const std::size_t most = begun.size() + kWidth * items.size() + 1;
    if (digits_.size() < most) digits_.resize(2 * most);
    char* at = std::copy(begun.begin(), begun.end(), digits_.data());
    if (at[-1] == ']') at[-1] = ',';
    for (PyObject* item : items) {
      const std::int64_t number = PyLong_CheckExact(item) ? time_of(item) : kNoNumber;
      if (number == kNoNumber) return {};
      at = std::to_chars(at, at + kWidth, number).ptr;
      *at++ = ',';
    }
    at -= !items.empty();
    *at++ = ']';
    return {digits_.data(), at};
  }
  Word pair_of(nb::handle one, nb::handle other) {
    const nb::object kept = nb::borrow(other);  // keep it alive while `encode` runs
    const Word first = word_of(one), second = word_of(kept);
    return first == kMisfit || second == kMisfit ? kMisfit : found_->values.pair(first, second);
  }
  // Whether the list contains only values that have a single JSON spelling.
  static bool is_plain(nb::handle list, int depth = 0) {
    if (depth > kDepthMax) return false;
    for (PyObject* p : items_of(list)) {
      if (PyLong_CheckExact(p) || p == Py_None || PyBool_Check(p)) continue;
      if (PyUnicode_CheckExact(p) && utf8_of(p).data() != nullptr) continue;
      if (!PyList_CheckExact(p) || !is_plain(stable(p), depth + 1)) return false;
    }
    return true;
  }
  Word encoded(nb::handle object, TextKind kind) {
    const auto bytes = nb::cast<nb::bytes>(encode_(object));
    return found_->values.text({bytes.c_str(), bytes.size()}, kind);
  }

  Word stamp_of(nb::handle object) {
    if (object.is_none()) return kNull;
    if (!PyTuple_CheckExact(object.ptr()) || items_of(object).size() != 2) return kMisfit;
    const Word word = pair_of(items_of(object)[0], items_of(object)[1]);
    return found_->values.is_stamp(word) ? word : kMisfit;
  }

  bool values(nb::handle operation, std::size_t i) {
    Columns& c = *found_;
    const Word key = key_ = word_of(fields_.key(operation));
    const Word value = word_of(fields_.value(operation)), output = word_of(fields_.output(operation));
    if (value == kMisfit || output == kMisfit || key == kMisfit || tag_of(key) == Tag::pair) return false;
    c.value.push(value);
    c.output.push(output);
    c.key.set(i, key == kNull ? kAbsent : key);
    return true;
  }
  bool outcome(nb::handle operation) {
    Columns& c = *found_;
    const nb::handle return_ = fields_.return_(operation), said = fields_.outcome(operation);
    const bool is_ok = said.is(fields_.ok), is_unknown = said.is(fields_.unknown);
    if (!is_ok && !is_unknown && !said.is(fields_.failed)) return false;
    if (is_unknown != return_.is_none()) return false;
    const std::int32_t rank = place_of(return_);
    if (!is_unknown && rank < c.call_position[c.size()]) return false;
    const auto known = is_ok ? Outcome::ok : Outcome::failed;
    c.outcome.push(static_cast<std::uint8_t>(is_unknown ? Outcome::unknown : known));
    c.return_position.push(rank);
    end_ = std::max<std::int64_t>(end_, rank + 1);
    return true;
  }
  bool times(nb::handle operation) {
    Columns& c = *found_;
    const nb::handle call = fields_.call_time(operation), back = fields_.return_time(operation);
    const std::int64_t called = PyLong_CheckExact(call.ptr()) ? time_of(call) : kNoNumber;
    const std::int64_t returned = PyLong_CheckExact(back.ptr()) ? time_of(back) : kNoNumber;
    if (called == kNoNumber || (returned == kNoNumber && !back.is_none())) return false;
    c.call_time.push(called);
    c.return_time.push(returned);
    return true;
  }
  bool rare(nb::handle operation, std::size_t i) {
    Columns& c = *found_;
    const Word session = word_of(fields_.session(operation)), stamp = stamp_of(fields_.stamp(operation));
    const Word node = word_of(fields_.node(operation)), error = word_of(fields_.error(operation));
    if (session == kMisfit || node == kMisfit || error == kMisfit || stamp == kMisfit) return false;
    const nb::handle line = fields_.line(operation), seq = fields_.seq(operation);
    const std::int32_t number = place_of(seq);
    std::int32_t place = place_of(line);
    if (place == kNowhere && PyLong_Check(line.ptr()) && nb::hasattr(line, "column")) {  // a `Position`
      place = place_of(nb::steal(PyNumber_Long(line.ptr())));
      c.column.set(i, std::max(place_of(line.attr("column")), 0));
    }
    if ((place == kNowhere && !line.is_none()) || (number == kNowhere && !seq.is_none())) return false;
    if (number != kNowhere) c.seq.set(i, number);
    c.line.push(place);
    c.session.set(i, session);
    c.node.set(i, node);
    c.error.set(i, error);
    c.stamp.set(i, stamp);
    return true;
  }

  const Fields fields_{};
  const nb::callable& encode_;
  std::unique_ptr<Columns> found_;
  std::string scratch_, digits_;
  Word key_ = kNull;                                            // the key of the current operation
  HashMap<Word, std::pair<nb::object, Word>, HashWord> lists_;  // by key: the latest list of integers
  std::array<std::pair<nb::object, int>, 64> names_;
  std::int64_t end_ = 0;
};

}  // namespace

Columns* columns_of(const nb::list& given, const nb::callable& encode, const nb::callable& is_over) {
  constexpr std::size_t kBetweenLooks = 1 << 14;  // about 5 ms
  const auto operations = nb::borrow<nb::list>(stable(given));
  Builder builder(encode, operations.size());
  std::size_t count = 0;
  for (const nb::handle operation : operations) {
    if (count++ % kBetweenLooks == 0 && nb::cast<bool>(is_over())) return nullptr;
#if !defined(Py_LIMITED_API) && !defined(Py_GIL_DISABLED)
    builder.prefetch(items_of(operations).subspan(std::min(count, operations.size())));
#endif
    if (!builder.add(operation)) return nullptr;
  }
  return builder.take();
}

}  // namespace gong
