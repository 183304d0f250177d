#include "edn.hpp"

#include <algorithm>
#include <array>
#include <vector>

namespace gong {

namespace {

constexpr int kDigitsMax = 18;  // as in json.hpp: any such number fits into a word

enum Kind : char { kNoWord = 0, kDigit = 1, kLetter = 2, kMark = 4 };

// The characters of atoms. EDN allows others, but they are rare, and both readers agree on these.
constexpr std::array<char, 256> kinds() {
  std::array<char, 256> found{};
  for (char c = '0'; c <= '9'; ++c) found[static_cast<unsigned char>(c)] = kDigit;
  for (char c = 'a'; c <= 'z'; ++c) found[static_cast<unsigned char>(c)] = kLetter;
  for (char c = 'A'; c <= 'Z'; ++c) found[static_cast<unsigned char>(c)] = kLetter;
  for (const char c : std::string_view("-_./?!*+<>=$")) found[static_cast<unsigned char>(c)] = kMark;
  return found;
}
constexpr auto kKinds = kinds();

char kind_of(char c) { return kKinds[static_cast<unsigned char>(c)]; }

// Whether `c` ends an atom.
bool is_end(char c) {
  switch (c) {
    case ' ':
    case ',':
    case '\t':
    case '\r':
    case '\n':
    case ';':
    case '"':
    case '\\':
    case '[':
    case ']':
    case '(':
    case ')':
    case '{':
    case '}': return true;
    default: return false;
  }
}

}  // namespace

bool Edn::word(std::string_view& word) {
  const char* begin = p_;
  while (kind_of(*p_) != kNoWord) ++p_;
  word = {begin, static_cast<std::size_t>(p_ - begin)};
  return is_end(*p_);
}

bool Edn::keyword(std::string_view& name) {
  if (*p_ != ':' || kind_of(p_[1]) != kLetter) return false;
  ++p_;
  return word(name);
}

bool Edn::number(std::int64_t& number) {
  const bool negative = *p_ == '-';
  const char* begin = p_ += negative;
  std::int64_t found = 0;
  while (kind_of(*p_) == kDigit) {
    if (p_ - begin >= kDigitsMax) return false;
    found = found * 10 + (*p_++ - '0');
  }
  if (p_ == begin || !is_end(*p_)) return false;
  if (*begin == '0' && (p_ - begin > 1 || negative)) return false;
  number = negative ? -found : found;
  return true;
}

bool Edn::tag() {
  if (*p_ != '#' || kind_of(p_[1]) != kLetter) return false;
  ++p_;
  std::string_view ignored;
  return word(ignored);
}

// Advances from the opening quote to just after the closing quote.
bool Edn::string() {
  for (++p_; *p_ != '"'; ++p_) {
    if (*p_ == '\n') return false;
    if (*p_ == '\\' && *++p_ == '\n') return false;
  }
  ++p_;
  return true;
}

bool Edn::value(std::string& json, int depth) {
  skip_blanks();
  const char* begin = p_;
  switch (*p_) {
    case '[': return list(json, ']', depth);
    case '(': return list(json, ')', depth);
    case '{': return map(json, depth);
    case '#': return p_[1] == '{' && set(json);
    case '"':
      if (!string()) return false;
      has_look_alikes_ |= begin[1] == ':';
      json.append(begin, p_);  // the escapes match JSON's; json.cpp validates them
      break;
    case ':': {
      std::string_view name;
      if (!keyword(name)) return false;
      json.append("\":").append(name).push_back('"');
      break;
    }
    default: {
      std::string_view found;
      if (!word(found)) return false;
      if (found == "nil") {
        json.append("null");
      } else if (found == "true" || found == "false" || kind_of(*begin) == kDigit ||
                 (*begin == '-' && kind_of(begin[1]) == kDigit)) {
        json.append(found);
      } else if (kind_of(*begin) == kLetter) {
        has_look_alikes_ = true;
        json.append("\"").append(found).push_back('"');
      } else {
        return false;
      }
    }
  }
  return true;
}

bool Edn::list(std::string& json, char close, int depth) {
  if (depth > kDepthMax) return false;
  ++p_;
  json += '[';
  if (!take(close)) {
    // Long lists of integers are common, so the leading ones are copied together.
    const char* begin = p_;
    for (const char* at = p_; kind_of(*at) == kDigit; ++at)
      if (at[1] == ' ' && kind_of(at[2]) == kDigit) p_ = ++at + 1;
    json.append(begin, p_);
    std::replace(json.end() - (p_ - begin), json.end(), ' ', ',');
    for (;;) {
      if (!value(json, depth + 1)) return false;
      if (take(close)) break;
      json += ',';
    }
  }
  json += ']';
  return true;
}

bool Edn::map(std::string& json, int depth) {
  if (depth > kDepthMax) return false;
  std::vector<std::pair<std::size_t, std::size_t>> keys;  // their offsets and sizes in `json`
  ++p_;
  json += '{';
  while (!take('}')) {
    if (!keys.empty()) json += ',';
    const std::size_t begin = json.size();
    if (!key(json, depth + 1)) return false;
    keys.emplace_back(begin, json.size() - begin);
    json += ':';
    if (!value(json, depth + 1)) return false;
  }
  json += '}';
  const auto text_of = [&json](const auto& key) { return std::string_view(json).substr(key.first, key.second); };
  std::ranges::sort(keys, {}, text_of);
  return std::ranges::adjacent_find(keys, {}, text_of) == keys.end();
}

bool Edn::key(std::string& json, int depth) {
  const char* begin = p_;
  if (*p_ != '-' && kind_of(*p_) != kDigit) {
    const std::size_t at = json.size();
    return value(json, depth) && json[at] == '"' && json[at + 1] != kIntegerKey;
  }
  std::int64_t ignored = 0;
  if (!number(ignored)) return false;
  json.append({'"', kIntegerKey}).append(begin, p_).push_back('"');
  has_integer_keys_ = true;
  return true;
}

// Converts a set to a sorted list, as the Python reader does.
bool Edn::set(std::string& json) {
  std::vector<std::int64_t> numbers;
  p_ += 2;
  while (!take('}')) {
    skip_blanks();
    numbers.push_back(0);
    if (!number(numbers.back())) return false;
  }
  std::sort(numbers.begin(), numbers.end());
  json += '[';
  for (const std::int64_t number : numbers) json.append(std::to_string(number)).push_back(',');
  if (numbers.empty())
    json += ']';
  else
    json.back() = ']';
  return true;
}

bool Edn::skip() {
  int depth = 0;
  do {
    skip_blanks();
    switch (*p_) {
      case '\n':
      case ';':
      case '^': return false;
      case '[':
      case '(':
      case '{':
        ++depth;
        ++p_;
        break;
      case ']':
      case ')':
      case '}':
        if (--depth < 0) return false;
        ++p_;
        break;
      case '"':
        if (!string()) return false;
        break;
      case '\\':
        if (*++p_ == '\n') return false;
        ++p_;
        break;
      case '#':
        if (p_[1] == '{') {
          ++p_;
        } else if (!tag()) {
          return false;
        }
        continue;  // the value is still to come, even at depth 0
      default:
        while (!is_end(*p_)) ++p_;
    }
    if (depth == 0) return true;
  } while (true);
}

}  // namespace gong
