// Where in its program a stopped thread is.
#pragma once

#include "symbols/binary.hpp"
#include "world.hpp"

namespace gong {

// The code of a program or a library, as a process has mapped it.
struct Module {
  uint64_t start, end;
  uint64_t shift;  // is added to the addresses of the file
  const Binary* binary;
  std::string name;
  bool is_c_library;
};

// The variables of a CPython whose frames the supervisor can read.
struct Interpreter {
  const Binary* binary;
  uint64_t runtime, code_type;
  int minor_version;
};

struct Program {
  std::vector<Module> modules;
  std::optional<Interpreter> interpreter;
  bool has_global_lock = false;  // it includes some version of CPython
  uint64_t mutex_lock = 0;       // the address of `pthread_mutex_lock`

  const Module* module_at(uint64_t address) const;
};

// Returns the code that the process of a thread has mapped from files.
Program read_program(World& world, const Thread& thread);

struct NativeFrame {
  const Module* module;
  uint64_t address;  // in the file, and within the current instruction
};

struct PythonFrame {
  uint64_t code;  // the address of the code object
  int32_t first_line;
  int64_t offset;  // of the current instruction
};

// The innermost calls of a thread, without those of the C library and of the interpreter. A lock that is taken from two
// lines is therefore taken at two places.
struct Place {
  std::vector<NativeFrame> native;
  std::vector<PythonFrame> python;

  // Returns a hash that does not depend on where files and objects are in memory.
  uint64_t digest() const;
};

// Returns nothing if the thread is in an allocator, in the scheduler of Go or CPython, or only in the C library.
std::optional<Place> place_of(const Program& program, const Thread& thread, const Registers& registers);
// Returns words such as `commit (db.py:12), called from put (db.py:40)`.
std::string describe_place(const Program& program, const Thread& thread, const Place& place);

// symbols/python_frames.cpp
std::optional<Interpreter> find_interpreter(const Module& module);
std::vector<PythonFrame> python_frames(const Interpreter& interpreter, const Thread& thread, uint64_t thread_pointer);
std::string describe_frame(const Interpreter& interpreter, const Thread& thread, const PythonFrame& frame);

}  // namespace gong
