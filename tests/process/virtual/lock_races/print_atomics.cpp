// Prints the addresses of the atomic instructions that the supervisor finds in a file.
#include <cinttypes>
#include <cstdio>

#include "symbols/binary.cpp"
#include "symbols/call_frames.cpp"
#include "processor/x86_64_instructions.cpp"

int main(int, char** words) {
  const gong::Binary binary{gong::Descriptor(open(words[1], O_RDONLY))};
  for (const uint64_t address : binary.atomic_instructions()) std::printf("%" PRIx64 "\n", address);
}
