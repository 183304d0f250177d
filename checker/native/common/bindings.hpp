// Conversions that the bindings of several folders share.
#pragma once

#include <nanobind/nanobind.h>
#include <nanobind/ndarray.h>

#include "common/history.hpp"

namespace gong {

// Reads a `NativeHistory` of `checker/linearizability/columnar/operations.py`. The result borrows its memory, so `view`
// must outlive it.
History history_of(nanobind::handle view);

// The `order` of an engine's result, as a memoryview that keeps the result alive.
template <typename Result>
nanobind::ndarray<nanobind::memview, std::int32_t, nanobind::ndim<1>> order_of(nanobind::handle_t<Result> self) {
  static std::int32_t nothing = 0;
  auto& order = nanobind::cast<Result&>(self).order;
  return {order.empty() ? &nothing : order.data(), {order.size()}, self};
}

}  // namespace gong
