// Programs that spin, execute trapped instructions, or draw random numbers. `virtual_processor NAME` runs one.
#define _GNU_SOURCE
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#ifdef __aarch64__
#define READ(name)                               \
  ({                                             \
    long value;                                  \
    asm volatile("mrs %0, " name : "=r"(value)); \
    value;                                       \
  })
static long read_ticks(void) { return READ("cntvct_el0"); }
static long ticks_per_second(void) { return READ("cntfrq_el0"); }
#else
static long read_ticks(void) { return __builtin_ia32_rdtsc(); }
static long ticks_per_second(void) { return 1000000000; }
#endif

static volatile long is_done, counter;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static long now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1000000000 + time.tv_nsec;
}

static void* finish_later(void* unused) {
  usleep(50000);
  pthread_mutex_lock(&mutex);
  is_done = 1;
  pthread_mutex_unlock(&mutex);
  return unused;
}

static void handle(int signal) {}

static void set_and_block(int number, sighandler_t handler) {
  signal(number, handler);
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  if (handler != SIG_IGN) sigprocmask(SIG_BLOCK, &set, NULL);
}

static void show_action(int number) {
  struct sigaction action;
  sigset_t mask;
  sigaction(number, NULL, &action);
  sigprocmask(SIG_BLOCK, NULL, &mask);
  const char* name = action.sa_handler == handle ? "handled" : action.sa_handler == SIG_IGN ? "ignored" : "default";
  printf("%s %s\n", name, sigismember(&mask, number) ? "blocked" : "unblocked");
}

// On aarch64, the optimizer keeps `number` in a register during the call.
__attribute__((optimize("O1"))) static void stop_and_print(double number) {
  static volatile __thread int own;
  own = 7;
  kill(getpid(), SIGSTOP);
  printf("%g %d\n", number, own);
}

#define CASE(name) if (strcmp(words[1], name) == 0)

int main(int count, char** words) {
  CASE("instructions") {
    set_and_block(SIGSEGV, SIG_IGN);
    counter = read_ticks();
    show_action(SIGSEGV);
    set_and_block(SIGSEGV, handle);
    for (int round = 0; round < 2; ++round) counter = read_ticks();
    show_action(SIGSEGV);
    return 0;
  }
  CASE("hour") {
    const long began = read_ticks();
    sleep(3600);
    return printf("%ld %ld\n", (read_ticks() - began) / ticks_per_second(), began) < 0;
  }
  CASE("snapshot") return stop_and_print(count + 0.5), 0;
#ifdef __aarch64__
  CASE("has_rndr") return printf("%ld\n", getauxval(AT_HWCAP2) >> 16 & 1) < 0;
  CASE("exclusive") {
    while (counter < 100000000)
      asm volatile("1: ldxr x0, %0; add x0, x0, 1; stxr w1, x0, %0; cbnz w1, 1b" : "+Q"(counter) : : "x0", "x1");
    return 0;
  }
#endif
  CASE("calibrate") {
    for (int round = 0; round < 20; ++round) {
      for (long work = 8, took = 0; took <= 1000; work *= 2) {
        if (work > 1000000) return 1;
        const long began = now();
        for (long done = 0; done < work; ++done) counter = round % 2 ? done : sched_getcpu();
        took = now() - began;
      }
    }
    return puts("calibrated") < 0;
  }
  CASE("draw") {
    long number, began = now();
    getrandom(&number, sizeof number, 0);
    for (int round = 0; round < 10; ++round) usleep(1000);
    printf("%ld %ld\n", number, now() - began);
    return 0;
  }
  set_and_block(SIGTRAP, handle);
  pthread_create(&(pthread_t){0}, NULL, finish_later, NULL);
  CASE("flag") while (!is_done) continue;
  CASE("mutex") while (!is_done) pthread_mutex_lock(&mutex), pthread_mutex_unlock(&mutex);
  CASE("counter") while (!is_done)++ counter;
  CASE("unwatched_call") while (!is_done) getppid();
  CASE("computation") for (long round = 0; round < 200000000; ++round) counter = (counter * 31 + round) % 1000003;
  show_action(SIGTRAP);
}
