// Runs a command in the namespaces of a run, but in real time. Containers need those; see network/hub.hpp.
#include "namespaces/real_time.hpp"

#include <sys/wait.h>

#include <cstdio>

namespace gong {

// This process is the init of the run, so the kernel kills all other processes when it returns.
int run_in_real_time(char** command) {
  int ends[2];
  check(pipe2(ends, O_CLOEXEC), "create a pipe");
  const Descriptor decision(ends[0]), announce(ends[1]);
  static pid_t root;
  root = check(fork(), "start a process");
  if (root == 0) {
    char is_traced = 'n';
    if (read(*decision, &is_traced, 1) == 1 && is_traced == 'y') FreeRunningThreads::prepare_root();
    execvp(command[0], command);
    std::fprintf(stderr, "cannot start %s: %s\n", command[0], std::strerror(errno));
    _exit(127);
  }
  struct sigaction action{};
  action.sa_handler = [](int signal) { kill(root, signal); };
  action.sa_flags = SA_RESTART;
  for (int signal : {SIGINT, SIGTERM, SIGHUP}) sigaction(signal, &action, nullptr);
  FreeRunningThreads threads;
  write_all(announce, geteuid() != 0 && threads.follow(root) ? "y" : "n", "to a pipe");
  for (int status = 0;;) {
    const pid_t id = check(waitpid(-1, &status, __WALL), "wait for a process");
    if (id == root && !WIFSTOPPED(status)) return status;
    threads.notice(id, status);
  }
}

}  // namespace gong
