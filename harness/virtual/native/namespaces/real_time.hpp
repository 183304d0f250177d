// A run in real time, which gets only the namespaces of a run and, without root, pretended users.
#pragma once

#include "world.hpp"

namespace gong {

// Returns the wait status of the command.
int run_in_real_time(char** command);

// Follows the threads of a run in order to pretend their users.
class FreeRunningThreads {
 public:
  // Must be called in the first process, once `follow` has succeeded.
  static void prepare_root();
  // Returns false if the machine forbids ptrace.
  bool follow(pid_t root);
  // Acts on a result of `waitpid`.
  void notice(pid_t id, int status);

 private:
  void add(pid_t id, const Thread* parent);
  Thread* find(pid_t id);
  void forget(pid_t id);
  void resume(Thread& thread, int status);

  World world_;
  std::map<pid_t, int> early_;  // the stops of new threads whose parents have not reported them yet
};

}  // namespace gong
