#include "objects.hpp"

#include <structmember.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <optional>
#include <string_view>

namespace nb = nanobind;

namespace gong {

namespace {

constexpr int kDepthMax = 32;  // as in json.cpp
constexpr std::int64_t kNumberEnd = 1'000'000'000'000'000'000;  // 18 digits, as json.cpp takes them

std::optional<std::int64_t> time_of(nb::handle object) {
    int overflow = 0;
    const long long number = PyLong_AsLongLongAndOverflow(object.ptr(), &overflow);
    return overflow != 0 || number == kNoNumber ? std::nullopt : std::optional<std::int64_t>(number);
}

std::optional<std::int64_t> number_of(nb::handle object) {
    const auto number = time_of(object);
    return number && *number > -kNumberEnd && *number < kNumberEnd ? number : std::nullopt;
}

std::optional<std::int32_t> small_number_of(nb::handle object) {
    if (!PyLong_CheckExact(object.ptr())) return std::nullopt;
    const auto number = number_of(object);
    if (!number || *number < 0 || *number >= std::numeric_limits<std::int32_t>::max())
        return std::nullopt;
    return static_cast<std::int32_t>(*number);
}

std::string_view utf8_of(nb::handle object) {
    Py_ssize_t size = 0;
    const char *bytes = PyUnicode_AsUTF8AndSize(object.ptr(), &size);
    if (bytes == nullptr) {  // a lone surrogate, which no UTF-8 file holds
        PyErr_Clear();
        return {};
    }
    return {bytes, static_cast<std::size_t>(size)};
}

bool needs_escape(std::string_view text) {
    for (const char c : text)
        if (static_cast<unsigned char>(c) < 0x20 || c == '"' || c == '\\' || c == 0x7f) return true;
    return false;
}

// Where an Operation keeps a field. To ask each one by name takes longer than all the rest.
class Field {
public:
    Field(nb::handle type, const char *name) {
        const nb::object descriptor = type.attr(name);
        if (!Py_IS_TYPE(descriptor.ptr(), &PyMemberDescr_Type))
            throw nb::type_error("the fields of an Operation are expected in slots");
        member_ = reinterpret_cast<PyMemberDescrObject *>(descriptor.ptr())->d_member;
    }
    nb::object operator()(nb::handle operation) const {
        PyObject *value = PyMember_GetOne(reinterpret_cast<const char *>(operation.ptr()), member_);
        if (value == nullptr) throw nb::python_error();
        return nb::steal(value);
    }

private:
    PyMemberDef *member_;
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
    explicit Builder(const nb::callable &encode) : encode_(encode), found_(new Columns) {}

    bool add(nb::handle operation) {
        Columns &c = *found_;
        const std::size_t i = c.size();
        if (!operation.type().is(fields_.type)) return false;
        const auto index = small_number_of(fields_.index(operation));
        const auto call = small_number_of(fields_.call(operation));
        const nb::object process = fields_.process(operation), f = fields_.f(operation);
        if (index != static_cast<std::int32_t>(i) || !call || !PyUnicode_CheckExact(f.ptr()))
            return false;
        const int name = c.name_number(utf8_of(f));
        std::optional<Word> word = word_of(process);
        if (name < 0 || !word) return false;
        c.process.push(*word);
        c.f.push(static_cast<std::uint8_t>(name));
        c.call_position.push(*call);
        end_ = std::max<std::int64_t>(end_, *call + 1);
        return values(operation, i) && outcome(operation) && times(operation) && rare(operation, i);
    }
    Columns *take() {
        if (!has_distinct_ranks()) return nullptr;
        found_->position_count = end_;
        found_->is_ranked = true;
        found_->close();
        return found_.release();
    }

private:
    bool has_distinct_ranks() const {
        std::vector<bool> is_taken(static_cast<std::size_t>(end_));
        for (const auto *ranks : {&found_->call_position, &found_->return_position})
            for (std::size_t i = 0; i < ranks->size(); ++i) {
                if ((*ranks)[i] == kNowhere) continue;
                auto taken = is_taken[static_cast<std::size_t>((*ranks)[i])];
                if (taken) return false;
                taken = true;
            }
        return true;
    }
    std::optional<Word> word_of(nb::handle object) {
        if (object.is_none()) return kNull;
        PyObject *p = object.ptr();
        if (PyLong_CheckExact(p)) {
            const auto number = number_of(object);
            return number ? std::optional(tagged(*number, Tag::number)) : std::nullopt;
        }
        if (PyBool_Check(p)) return p == Py_True ? kTrue : kFalse;
        if (PyUnicode_CheckExact(p)) return text_of(object);
        if (PyList_CheckExact(p)) return list_of(nb::cast<nb::list>(object));
        return std::nullopt;  // objects and fractions have more than one spelling
    }
    std::optional<Word> text_of(nb::handle object) {
        const std::string_view text = utf8_of(object);
        if (text.data() == nullptr) return std::nullopt;
        if (needs_escape(text)) return encoded(object, TextKind::string);
        scratch_.assign(1, '"').append(text).push_back('"');
        return found_->values.text(scratch_, TextKind::string);
    }
    std::optional<Word> list_of(const nb::list &list) {
        if (list.size() == 2 && !PyList_CheckExact(list[0].ptr()) &&
            !PyList_CheckExact(list[1].ptr())) {
            const auto first = word_of(list[0]), second = word_of(list[1]);
            if (!first || !second) return std::nullopt;
            return found_->values.pair(*first, *second);
        }
        return is_plain(list) ? encoded(list, TextKind::list) : std::nullopt;
    }
    // Whether equal lists have one spelling.
    static bool is_plain(const nb::list &list, int depth = 0) {
        if (depth > kDepthMax) return false;
        for (const nb::handle item : list) {
            PyObject *p = item.ptr();
            if (item.is_none() || PyLong_CheckExact(p) || PyBool_Check(p)) continue;
            if (PyUnicode_CheckExact(p) && utf8_of(item).data() != nullptr) continue;
            if (!PyList_CheckExact(p) || !is_plain(nb::cast<nb::list>(item), depth + 1)) return false;
        }
        return true;
    }
    std::optional<Word> encoded(nb::handle object, TextKind kind) {
        const auto bytes = nb::cast<nb::bytes>(encode_(object));
        return found_->values.text({bytes.c_str(), bytes.size()}, kind);
    }

    std::optional<Word> stamp_of(nb::handle object) {
        if (object.is_none()) return kNull;
        if (!PyTuple_CheckExact(object.ptr())) return std::nullopt;
        const auto stamp = nb::cast<nb::tuple>(object);
        if (stamp.size() != 2) return std::nullopt;
        const auto shard = word_of(stamp[0]), number = word_of(stamp[1]);
        if (!shard || !number) return std::nullopt;
        const Word word = found_->values.pair(*shard, *number);
        return found_->values.is_stamp(word) ? std::optional(word) : std::nullopt;
    }

    bool values(nb::handle operation, std::size_t i) {
        Columns &c = *found_;
        const auto value = word_of(fields_.value(operation));
        const auto output = word_of(fields_.output(operation));
        const auto key = word_of(fields_.key(operation));
        if (!value || !output || !key || tag_of(*key) == Tag::pair) return false;
        c.value.push(*value);
        c.output.push(*output);
        c.key.set(i, *key == kNull ? kAbsent : *key);
        return true;
    }
    bool outcome(nb::handle operation) {
        Columns &c = *found_;
        const nb::object return_ = fields_.return_(operation);
        const nb::object said = fields_.outcome(operation);
        const bool is_ok = said.is(fields_.ok), is_unknown = said.is(fields_.unknown);
        if (!is_ok && !is_unknown && !said.is(fields_.failed)) return false;
        if (is_unknown != return_.is_none()) return false;
        const auto rank = is_unknown ? std::optional(kNowhere) : small_number_of(return_);
        if (!rank || (!is_unknown && *rank < c.call_position[c.size()])) return false;
        const auto known = is_ok ? Outcome::ok : Outcome::failed;
        c.outcome.push(static_cast<std::uint8_t>(is_unknown ? Outcome::unknown : known));
        c.return_position.push(*rank);
        end_ = std::max<std::int64_t>(end_, *rank + 1);
        return true;
    }
    bool times(nb::handle operation) {
        Columns &c = *found_;
        const nb::object call = fields_.call_time(operation), back = fields_.return_time(operation);
        if (!PyLong_CheckExact(call.ptr())) return false;
        if (!back.is_none() && !PyLong_CheckExact(back.ptr())) return false;
        const auto called = time_of(call);
        const auto returned = back.is_none() ? std::optional(kNoNumber) : time_of(back);
        if (!called || !returned) return false;
        c.call_time.push(*called);
        c.return_time.push(*returned);
        return true;
    }
    bool rare(nb::handle operation, std::size_t i) {
        Columns &c = *found_;
        const nb::object line = fields_.line(operation), seq = fields_.seq(operation);
        const auto session = word_of(fields_.session(operation));
        const auto node = word_of(fields_.node(operation)), error = word_of(fields_.error(operation));
        const auto stamp = stamp_of(fields_.stamp(operation));
        const auto place = line.is_none() ? std::optional(kNowhere) : small_number_of(line);
        if (!place || !session || !node || !error || !stamp) return false;
        if (!seq.is_none()) {
            const auto number = small_number_of(seq);
            if (!number) return false;
            c.seq.set(i, *number);
        }
        c.line.push(*place);
        c.session.set(i, *session);
        c.node.set(i, *node);
        c.error.set(i, *error);
        c.stamp.set(i, *stamp);
        return true;
    }

    const Fields fields_{};
    const nb::callable &encode_;
    std::unique_ptr<Columns> found_;
    std::string scratch_;
    std::int64_t end_ = 0;
};

}  // namespace

Columns *columns_of(const nb::list &operations, const nb::callable &encode,
                    const nb::callable &is_over) {
    constexpr std::size_t kBetweenLooks = 1 << 14;  // some 5 ms
    Builder builder(encode);
    std::size_t count = 0;
    for (const nb::handle operation : operations) {
        if (count++ % kBetweenLooks == 0 && nb::cast<bool>(is_over())) return nullptr;
        if (!builder.add(operation)) return nullptr;
    }
    return builder.take();
}

}  // namespace gong
