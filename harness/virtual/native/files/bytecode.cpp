// Bytecode for the Python modules that have none, which a node would otherwise compile at each of its starts.
//
// When a node opens a missing file in __pycache__, the supervisor asks gong to compile the source outside the run, and
// turns the call into one that creates a file in memory. No thread runs in the meantime, so the run cannot tell whether
// gong had the result in its cache. harness/virtual/bytecode.py is the other end.
#include <fnmatch.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "network/sockets.hpp"

namespace gong {
namespace {

// Each text on the socket follows its length.
void send_text(const Descriptor& socket, const std::string& text) {
  const uint64_t size = text.size();
  const std::string message = std::string(bytes_of(size)) + text;
  for (std::string_view rest = message; !rest.empty();) {
    rest.remove_prefix(
        check(TEMP_FAILURE_RETRY(send(*socket, rest.data(), rest.size(), MSG_NOSIGNAL)), "ask for bytecode"));
  }
}

void receive_exactly(const Descriptor& socket, char* place, size_t size) {
  for (const char* end = place + size; place < end;) {
    const long received = check(TEMP_FAILURE_RETRY(read(*socket, place, end - place)), "receive bytecode");
    if (received == 0) throw Refusal{"gong's compiler of Python modules has ended"};
    place += received;
  }
}

std::string receive_text(const Descriptor& socket) {
  uint64_t size;
  receive_exactly(socket, reinterpret_cast<char*>(&size), sizeof size);
  std::string text(size, '\0');
  receive_exactly(socket, text.data(), size);
  return text;
}

// Returns the contents that a file of bytecode should have, or "".
std::string bytecode_for(Files& files, const Thread& thread, const FileName& name) {
  const std::string file = name.last_part(), link = "/proc/" + std::to_string(thread.id) + "/exe";
  const FileName source{name.directory, name.parent().parent().path + file.substr(0, file.rfind(".cpython-")) + ".py"};
  const std::optional<FileStatus> status = look_up(files, thread, source), program = status_of(files, AT_FDCWD, link);
  if (!program || !status || status->is_on_disk || status->type() != S_IFREG) return "";
  // The supervisor may be allowed to read more than the thread, whose import must then fail.
  struct stat process;
  if (stat(("/proc/" + std::to_string(thread.id)).c_str(), &process) < 0) return "";
  const bool is_owner = process.st_uid == status->real.stx_uid;
  if (!(status->real.stx_mode & (is_owner ? S_IRUSR : S_IROTH))) return "";
  const std::string text = read_file(path_of(open_named_file(files, thread, source)));
  if (text.empty() || text.size() != status->real.stx_size) return "";

  const auto& modified = program->real.stx_mtime;
  send_text(files.compiler, read_link(link));
  send_text(files.compiler, std::to_string(program->real.stx_size) + " " +
                                std::to_string(modified.tv_sec * kSecond + modified.tv_nsec));
  send_text(files.compiler, name.path);
  send_text(files.compiler, text);
  return receive_text(files.compiler);
}

}  // namespace

Action open_missing_file(World& world, Thread& thread) {
  const Call& call = thread.call;
  const FileName& name = call.names[0];
  if (!world.files.compiler || thread.process->node.empty() || !is_cache(name.parent().last_part())) return proceed();
  if (fnmatch("*.cpython-*.pyc", name.last_part().c_str(), 0) != 0) return proceed();
  std::string bytecode = bytecode_for(world.files, thread, name);
  if (bytecode.empty()) return proceed();
  Registers registers = call.registers;
  registers.set_number(SYS_memfd_create);
  registers.set_argument(arg::memfd_create::kName, call[call.type->files[0].path] + name.path.size());  // this is ""
  registers.set_argument(arg::memfd_create::kFlags, MFD_CLOEXEC);
  return attempt(registers, [&thread, bytecode = std::move(bytecode)](long result) {
    if (result < 0) return result;
    const Descriptor file = thread.process->copy_descriptor(result);
    write_all(file, bytecode, "bytecode");
    check(lseek(*file, 0, SEEK_SET), "rewind a file");
    return result;
  });
}

}  // namespace gong
