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

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>

namespace {

constexpr pid_t kAll = -1;
constexpr int kRunning = -1;     // this is not a wait status
constexpr int kExitTimeout = 5;  // in seconds; a killed process cannot exit while it waits for a disk that hangs

int check(int result, const char* what) {
  if (result >= 0) return result;
  std::fprintf(stderr, "gong-keeper: %s: %s\n", what, std::strerror(errno));
  _exit(1);
}

// Returns the parent of a process, or 0 if it has gone.
pid_t parent_of(pid_t process) {
  char text[256];
  std::snprintf(text, sizeof text, "/proc/%d/stat", process);
  const int file = open(text, O_RDONLY);
  if (file < 0) return 0;
  const ssize_t size = read(file, text, sizeof text - 1);
  close(file);
  text[size > 0 ? size : 0] = '\0';
  pid_t parent = 0;
  if (const char* rest = std::strrchr(text, ')')) std::sscanf(rest, ") %*c %d", &parent);
  return parent;
}

void kill_descendants() {
  DIR* processes = opendir("/proc");
  check(processes == nullptr ? -1 : 0, "/proc");
  const pid_t self = getpid();
  while (const dirent* entry = readdir(processes)) {
    const pid_t process = std::atoi(entry->d_name);
    pid_t ancestor = process;
    while (ancestor > 1 && ancestor != self) ancestor = parent_of(ancestor);
    if (ancestor == self && process != self) kill(process, SIGKILL);
  }
  closedir(processes);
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
  for (pid_t awaited = server;;) {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    if (ppoll(&input, 1, nullptr, &none) > 0) {  // SIGCHLD interrupts this
      char byte;
      if (read(STDIN_FILENO, &byte, 1) <= 0) return 0;
      if (awaited == server) kill(server, SIGKILL);
      awaited = kAll;
    }
    if (const int status = reap(awaited); status != kRunning) return status;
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
    kill_descendants();
    const timespec pause{0, 50'000'000};
    ppoll(nullptr, 0, &pause, &none);
  }
  if (!WIFSIGNALED(status)) return WEXITSTATUS(status);
  prctl(PR_SET_DUMPABLE, 0);  // so that the server's core file is the only one
  std::signal(WTERMSIG(status), SIG_DFL);
  kill(getpid(), WTERMSIG(status));
  return 128 + WTERMSIG(status);
}
