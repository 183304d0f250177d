// The same as counter.c, with std::mutex.
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <mutex>
#include <thread>

std::mutex inner, outer;
long counter;

long load_counter() {
  const std::lock_guard guard(inner);
  return counter;
}

bool store_counter(long value) {
  const std::lock_guard guard(inner);
  const bool is_lost = counter != value - 1;
  counter = value;
  return is_lost;
}

void increment(bool is_safe) {
  for (bool is_lost = false; !is_lost; usleep(3000)) {
    std::unique_lock guard(outer, std::defer_lock);
    if (is_safe) guard.lock();
    is_lost = store_counter(load_counter() + 1);
  }
  std::fputs("an update was lost\n", stderr);
  _exit(1);
}

int main(int, char** words) {
  const bool is_safe = std::strcmp(words[1], "racy") != 0;
  const std::thread other(increment, is_safe);
  increment(is_safe);
}
