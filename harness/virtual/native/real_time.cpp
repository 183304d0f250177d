// Runs a command in the namespaces of a run, but in real time. Containers need those; see network_hub.hpp.
#include <sys/wait.h>

#include <cstdio>

#include "world.hpp"

namespace gong {

// This process is the init of the run, so the kernel kills all other processes when it returns.
int run_in_real_time(char** command) {
  static pid_t root;
  root = check(fork(), "start a process");
  if (root == 0) {
    execvp(command[0], command);
    std::fprintf(stderr, "cannot start %s: %s\n", command[0], std::strerror(errno));
    _exit(127);
  }
  struct sigaction action{};
  action.sa_handler = [](int signal) { kill(root, signal); };
  action.sa_flags = SA_RESTART;
  for (int signal : {SIGINT, SIGTERM, SIGHUP}) sigaction(signal, &action, nullptr);
  int status = 0;
  while (check(wait(&status), "wait for a process") != root) {
  }
  return status;
}

}  // namespace gong
