// The keeper of one server. It does what keeper.py describes, without the cost of starting Python.
//
//     gong-keeper LOG STREAMS COMMAND...
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <bitset>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>

namespace {

constexpr pid_t kAll = -1;
constexpr pid_t kProcessIdsMax = 1 << 22;  // Linux's PID_MAX_LIMIT
constexpr int kToAll = 0x80;
constexpr int kRunning = -1;     // this is not a wait status
constexpr int kExitTimeout = 5;  // in seconds; a killed process cannot exit while it waits for a disk that hangs

int check(int result, const char* what) {
  if (result >= 0) return result;
  std::fprintf(stderr, "gong-keeper: %s: %s\n", what, std::strerror(errno));
  _exit(1);
}

// Reads the beginning of a process's file in /proc. The text stays empty if the process has gone.
void read_about(pid_t process, const char* name, char (&text)[256]) {
  char path[64];
  std::snprintf(path, sizeof path, "/proc/%d/%s", process, name);
  const int file = open(path, O_RDONLY);
  if (file < 0) return;
  if (read(file, text, sizeof text - 1) < 0) text[0] = '\0';
  close(file);
}

// Returns the parent of a process, or 0 if it has gone.
pid_t parent_of(pid_t process) {
  char text[256] = "";
  read_about(process, "stat", text);
  pid_t parent = 0;
  if (const char* rest = std::strrchr(text, ')')) std::sscanf(rest, ") %*c %d", &parent);
  return parent;
}

// Returns whether a process is `sh -c` or the like, which passes no signal on to its command.
bool is_wrapper(pid_t process) {
  char words[256] = "";
  read_about(process, "cmdline", words);
  const size_t length = std::strlen(words);
  return length >= 2 && length + 3 <= sizeof words && std::memcmp(words + length - 2, "sh\0-c", 5) == 0;
}

template <typename Visit>
void for_each_process(Visit visit) {
  DIR* processes = opendir("/proc");
  check(processes == nullptr ? -1 : 0, "/proc");
  while (const dirent* entry = readdir(processes)) {
    if (const pid_t process = std::atoi(entry->d_name); process > 0) visit(process);
  }
  closedir(processes);
}

void signal_descendants(int signal) {
  const pid_t self = getpid();
  for_each_process([&](pid_t process) {
    pid_t ancestor = process;
    while (ancestor > 1 && ancestor != self) ancestor = parent_of(ancestor);
    if (ancestor == self && process != self) kill(process, signal);
  });
}

// Signals the children, and the commands of those that are wrappers. Each gets the signal only once, because many
// servers take a second one as the order to stop immediately.
void signal_new_children(int signal) {
  static std::bitset<kProcessIdsMax> signalled;
  const pid_t self = getpid();
  for_each_process([&](pid_t process) {
    if (signalled[process]) return;
    pid_t parent = parent_of(process);
    while (parent > 1 && parent != self && is_wrapper(parent)) parent = parent_of(parent);
    if (parent != self) return;
    signalled[process] = true;
    kill(process, signal);
  });
}

// Reaps the children that have exited. Returns a wait status if the awaited process, or `kAll`, has exited.
int reap(pid_t awaited) {
  while (true) {
    int status;
    const pid_t child = waitpid(-1, &status, WNOHANG);
    if (child <= 0) return child < 0 ? 0 : kRunning;
    if (child == awaited) return status;
  }
}

// Returns the error if the command cannot be executed. Unlike `execvp`, this does not give a script without `#!` to a
// shell, whose complaints would hide the mistake.
int execute(char** command) {
  if (std::strchr(command[0], '/') != nullptr) {
    execv(command[0], command);
    return errno;
  }
  int error = ENOENT;
  const char* given = std::getenv("PATH");
  char* rest = strdup(given != nullptr ? given : "/bin:/usr/bin");
  while (const char* directory = strsep(&rest, ":")) {
    char file[PATH_MAX];
    if (std::snprintf(file, sizeof file, "%s/%s", *directory ? directory : ".", command[0]) >= PATH_MAX) continue;
    execv(file, command);
    if (error == ENOENT && errno != ENOTDIR) error = errno;
  }
  return error;
}

[[noreturn]] void become_server(const int (&streams)[3], const sigset_t& none, char** command) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  setsid();
  for (int each = 1; each < NSIG; ++each) std::signal(each, SIG_DFL);  // an ignored signal stays ignored after exec
  sigprocmask(SIG_SETMASK, &none, nullptr);
  for (int number = 0; number < 3; ++number) check(dup2(streams[number], number), "dup2");
  std::fprintf(stderr, "%s: %s\n", command[0], std::strerror(execute(command)));
  _exit(127);
}

// Returns the server's wait status, or 0 if the standard input closes first.
int wait_server(pid_t server, const sigset_t& none) {
  int stop_signal = 0;
  for (pid_t awaited = server;;) {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    if (ppoll(&input, 1, nullptr, &none) > 0) {  // SIGCHLD interrupts this
      unsigned char request;
      if (read(STDIN_FILENO, &request, 1) <= 0) return 0;
      if (request == SIGKILL) {
        kill(server, SIGKILL);
      } else if (request & kToAll) {
        signal_descendants(request & ~kToAll);
      } else {
        stop_signal = request;
      }
      awaited = kAll;
    }
    if (const int status = reap(awaited); status != kRunning) return status;
    if (stop_signal != 0) signal_new_children(stop_signal);
  }
}

time_t seconds() {
  timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec;
}

}  // namespace

int main(int count, char** arguments) {
  if (count < 4) {
    std::fputs("usage: gong-keeper LOG STREAMS COMMAND...\n", stderr);
    return 2;
  }
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  sigset_t none, children;
  sigemptyset(&none);
  sigemptyset(&children);
  sigaddset(&children, SIGCHLD);
  sigprocmask(SIG_SETMASK, &children, nullptr);
  std::signal(SIGCHLD, [](int) {});

  const int log = check(open(arguments[1], O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644), arguments[1]);
  int streams[] = {-1, log, log};
  if (std::sscanf(arguments[2], "%d,%d", &streams[0], &streams[1]) != 2) {
    streams[0] = check(open("/dev/null", O_RDONLY), "/dev/null");
  }
  for (const int stream : streams) fcntl(stream, F_SETFD, FD_CLOEXEC);  // the server gets them under other numbers
  const pid_t server = check(fork(), "fork");
  if (server == 0) become_server(streams, none, arguments + 3);
  for (const int stream : streams) close(stream);  // so that gong sees EOF when the server closes them

  const int status = wait_server(server, none);
  // A zombie that is left to init may linger, and look alive to a server that checks its PID file.
  for (const time_t deadline = seconds() + kExitTimeout; reap(kAll) == kRunning && seconds() <= deadline;) {
    signal_descendants(SIGKILL);
    const timespec pause{0, 50'000'000};
    ppoll(nullptr, 0, &pause, &none);
  }
  if (!WIFSIGNALED(status)) return WEXITSTATUS(status);
  prctl(PR_SET_DUMPABLE, 0);  // so that the server's core file is the only one
  std::signal(WTERMSIG(status), SIG_DFL);
  kill(getpid(), WTERMSIG(status));
  return 128 + WTERMSIG(status);
}
