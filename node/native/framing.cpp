#include "framing.hpp"

#include <algorithm>

#include "bytes_view.hpp"

namespace nb = nanobind;

namespace gong {
namespace {

constexpr std::size_t kHeaderBytes = 4;

[[noreturn]] void refuse(const std::string& why) {
  PyErr_SetString(nb::module_::import_("gong.node.errors").attr("FrameTooLarge").ptr(), why.c_str());
  nb::raise_python_error();
}

// Returns the payload length from the frame header at the start of `bytes`.
std::size_t announced(std::string_view bytes) {
  std::size_t length = 0;
  for (const char byte : bytes.substr(0, kHeaderBytes)) {
    length = length << 8 | static_cast<unsigned char>(byte);
  }
  return length;
}

nb::bytes copy_of(std::string_view bytes) { return nb::bytes(bytes.data(), bytes.size()); }

}  // namespace

nb::bytes frame(nb::handle payload, std::int64_t limit) {
  const BytesView view(payload);
  const std::size_t length = (*view).size();
  limit = std::min<std::int64_t>(limit, UINT32_MAX);
  if (static_cast<std::int64_t>(length) > limit) {
    refuse("a payload of " + std::to_string(length) + " bytes; a frame may hold " + std::to_string(limit));
  }
  nb::bytes framed(nullptr, kHeaderBytes + length);
  char* next = PyBytes_AsString(framed.ptr());
  for (const int shift : {24, 16, 8, 0}) {
    *next++ = static_cast<char>(length >> shift);
  }
  std::ranges::copy(*view, next);
  return framed;
}

void FrameDecoder::clear() {
  std::string().swap(buffer_);  // also releases the memory
  start_ = 0;
}

std::size_t FrameDecoder::receive_data(nb::handle data) {
  if (!refusal_.empty()) {
    refuse(refusal_);
  }
  const BytesView view(data);
  if (start_ > 0) {
    // Copy the remainder to release the space of consumed frames: a connection's limit counts only
    // the remainder.
    buffer_.substr(start_).swap(buffer_);
    start_ = 0;
  }
  buffer_ += *view;
  return incomplete_bytes();
}

nb::object FrameDecoder::frames(nb::handle data) {
  if (nb::object payload = lone_frame(data); !payload.is_none()) {
    return nb::make_tuple(payload);
  }
  receive_data(data);
  return nb::builtins()["iter"](nb::find(this).attr("next_frame"), nb::none());
}

nb::object FrameDecoder::lone_frame(nb::handle data) const {
  const BytesView view(data);
  const std::string_view chunk = *view;
  if (incomplete_bytes() > 0 || !refusal_.empty() || chunk.size() < kHeaderBytes) {
    return nb::none();
  }
  const std::string_view payload = chunk.substr(kHeaderBytes);
  if (payload.size() > frame_bytes_max_ || payload.size() != announced(chunk)) {
    return nb::none();
  }
  return copy_of(payload);
}

nb::object FrameDecoder::next_frame() {
  if (!refusal_.empty()) {
    refuse(refusal_);
  }
  const std::string_view rest = std::string_view(buffer_).substr(start_);
  if (rest.size() < kHeaderBytes) {
    return nb::none();
  }
  const std::size_t length = announced(rest);
  if (length > frame_bytes_max_) {
    refusal_ =
        "a frame announces " + std::to_string(length) + " bytes; the limit is " + std::to_string(frame_bytes_max_);
    clear();
    refuse(refusal_);
  }
  if (rest.size() - kHeaderBytes < length) {
    return nb::none();
  }
  nb::bytes payload = copy_of(rest.substr(kHeaderBytes, length));
  start_ += kHeaderBytes + length;
  if (incomplete_bytes() == 0) {
    clear();
  }
  return payload;
}

}  // namespace gong
