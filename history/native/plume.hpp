// Reads Plume's text format into columns. history/formats/plume.py defines the rules.
#pragma once

#include <memory>
#include <string_view>

#include "columns.hpp"

namespace gong {

// `text` has no blanks and ends with a newline. The result is null if the Python reader is needed: for a malformed
// line, a very long number, a file without transactions, or a committed write of 0 that is not an initial write.
std::unique_ptr<Columns> read_plume(std::string_view text);

}  // namespace gong
