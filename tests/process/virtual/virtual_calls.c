// Small programs for each kind of wait and signal. `virtual_calls NAME` runs one.
//
// A case in `kCompared` prints only what does not depend on timing, so that it prints the same on the real kernel,
// however busy the machine is, as under the supervisor. The cases in `kVirtual` are only run under the supervisor.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/futex.h>
#include <linux/seccomp.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/sem.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

enum { kShortMs = 20, kLongMs = 100000, kLargeBytes = 5 << 20 };
static const struct timespec kShort = {0, kShortMs * 1000000}, kLong = {kLongMs / 1000, 0};
static char** arguments;
static volatile sig_atomic_t handled;
static int ends[2];  // a pipe or a connection
static char large[kLargeBytes];

static double seconds(clockid_t clock) {
  struct timespec now;
  clock_gettime(clock, &now);
  return now.tv_sec + now.tv_nsec / 1e9;
}

static void show(const char* call, long result) {
  result < 0 ? printf("%s: %s\n", call, strerror(errno)) : printf("%s = %ld\n", call, result);
}

#define SHOW(call) show(#call, (long)(call))
// Also shows that the call has waited.
#define TIMED(call)                                                                   \
  do {                                                                                \
    double began = seconds(CLOCK_MONOTONIC);                                          \
    SHOW(call);                                                                       \
    printf("  waited: %d\n", seconds(CLOCK_MONOTONIC) - began >= kShortMs * 0.00099); \
  } while (0)

static void nap(void) { usleep(kShortMs * 1000); }

static struct timespec soon(clockid_t clock) {
  double time = seconds(clock) + 3 * kShortMs / 1e3;
  return (struct timespec){(time_t)time, (time - (time_t)time) * 1e9};
}

static void count_signal(int signal) { handled += signal > 0; }

static void handle(int signal, int flags) {
  sigaction(signal, &(struct sigaction){.sa_handler = count_signal, .sa_flags = flags}, NULL);
}

static sigset_t block(int signal) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, signal);
  sigprocmask(SIG_BLOCK, &set, NULL);
  return set;
}

// Runs statements in a child process, after a short time.
#define LATER(statements)  \
  ({                       \
    pid_t child_ = fork(); \
    if (child_ == 0) {     \
      nap();               \
      statements;          \
      _exit(0);            \
    }                      \
    child_;                \
  })

static pid_t keep_signalling(int signal) { return LATER(for (;; nap()) kill(getppid(), signal)); }

static void finish(pid_t child) {
  kill(child, SIGKILL);
  while (waitpid(child, NULL, 0) < 0 && errno == EINTR) continue;
}

static int status_of(pid_t child, int flags) {
  int status = -1;
  waitpid(child, &status, flags);
  return status;
}

static pthread_t start(void* (*function)(void*), void* value) {
  pthread_t thread;
  pthread_create(&thread, NULL, function, value);
  return thread;
}

static void* shared_memory(void) { return mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0); }

static int epoll_of(int descriptor) {
  int epoll = epoll_create1(0);
  epoll_ctl(epoll, EPOLL_CTL_ADD, descriptor, &(struct epoll_event){.events = EPOLLIN});
  return epoll;
}

static long futex(int* word, int operation, int value, const void* timeout, int* other, int third) {
  return syscall(SYS_futex, word, operation, value, timeout, other, third);
}

static struct sockaddr_in address;

static int listener(void) {
  int server = socket(AF_INET, SOCK_STREAM, 0);
  address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  bind(server, (struct sockaddr*)&address, sizeof address);
  listen(server, 8);
  getsockname(server, (struct sockaddr*)&address, &(socklen_t){sizeof address});
  return server;
}

static int dial(void) {
  int client = socket(AF_INET, SOCK_STREAM, 0);
  return connect(client, (struct sockaddr*)&address, sizeof address) < 0 ? -1 : client;
}

static void connect_ends(void) {
  int server = listener();
  ends[1] = dial();
  ends[0] = accept(server, NULL, NULL);
}

static void sleeps(void) {
  TIMED(nanosleep(&kShort, NULL));
  TIMED(syscall(SYS_nanosleep, &kShort, NULL));
  for (clockid_t clock = CLOCK_REALTIME; clock <= CLOCK_MONOTONIC; ++clock) {
    struct timespec end = soon(clock);
    SHOW(clock_nanosleep(clock, TIMER_ABSTIME, &end, NULL));
    SHOW(seconds(clock) >= end.tv_sec + end.tv_nsec / 1e9);
  }
  SHOW(nanosleep(&(struct timespec){0, 2000000000}, NULL));
  SHOW(nanosleep(&(struct timespec){-1, 0}, NULL));
  SHOW(syscall(SYS_nanosleep, 8, NULL));
}

static void clocks(void) {
  struct timeval now;
  struct timespec direct;
  gettimeofday(&now, NULL);
  syscall(SYS_clock_gettime, CLOCK_REALTIME, &direct);
  SHOW(labs(time(NULL) - now.tv_sec) < 60 && labs(direct.tv_sec - now.tv_sec) < 60 && now.tv_usec < 1000000);
  SHOW(clock_getres(CLOCK_MONOTONIC, &direct));
  SHOW(clock_gettime(99, &direct));
  for (double end = seconds(CLOCK_MONOTONIC) + 0.05; seconds(CLOCK_MONOTONIC) < end;) continue;
  SHOW(seconds(CLOCK_PROCESS_CPUTIME_ID) > 0);
}

static void timeouts(void) {
  struct pollfd entry = {ends[0], POLLIN, POLLIN};
  TIMED(poll(&entry, 1, kShortMs));
  SHOW(entry.revents);
  TIMED(ppoll(&entry, 1, &kShort, NULL));
  TIMED(poll(NULL, 0, kShortMs));
  fd_set set;
  FD_ZERO(&set);
  FD_SET(ends[0], &set);
  struct timeval timeout = {0, kShortMs * 1000};
  TIMED(select(ends[0] + 1, &set, NULL, NULL, &timeout));
  SHOW(FD_ISSET(ends[0], &set) + timeout.tv_sec + timeout.tv_usec);
  struct epoll_event event;
  TIMED(epoll_wait(epoll_of(ends[0]), &event, 1, kShortMs));
  TIMED(futex(&(int){1}, FUTEX_WAIT_PRIVATE, 1, &kShort, NULL, 0));
  sigset_t signals = block(SIGUSR1);
  TIMED(sigtimedwait(&signals, NULL, &kShort));
}

static void invalid_calls(void) {
  char byte;
  struct pollfd entry = {999, POLLIN, 0};
  SHOW(poll(&entry, 1, -1));
  SHOW(entry.revents);
  SHOW(poll((struct pollfd*)8, 1, -1));
  SHOW(epoll_wait(999, &(struct epoll_event){0}, 1, -1));
  SHOW(epoll_wait(ends[0], &(struct epoll_event){0}, 1, -1));
  SHOW(read(999, &byte, 1));
  SHOW(read(ends[1], &byte, 1));
  SHOW(read(ends[0], &byte, 0));
  SHOW(recv(listener(), &byte, 1, 0));
  SHOW(futex(&(int){1}, FUTEX_WAIT_PRIVATE, 2, NULL, NULL, 0));
  SHOW(futex(NULL, FUTEX_WAIT_PRIVATE, 2, NULL, NULL, 0));
  SHOW(waitpid(-1, NULL, 0));
  SHOW(fsync(ends[0]));
}

static void readiness(void) {
  char byte;
  int counter = eventfd(0, 0);
  LATER(for (int count = 0; count < 4; ++count, nap()) write(ends[1], "x", 1); eventfd_write(counter, 7));
  close(ends[1]);
  SHOW(read(ends[0], &byte, 1));
  SHOW(poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, kLongMs) + read(ends[0], &byte, 1));
  SHOW(epoll_wait(epoll_of(ends[0]), &(struct epoll_event){0}, 1, -1) + read(ends[0], &byte, 1));
  fd_set set;
  FD_ZERO(&set);
  FD_SET(ends[0], &set);
  struct timeval timeout = {100, 0};
  SHOW(select(ends[0] + 1, &set, NULL, NULL, &timeout) + read(ends[0], &byte, 1));
  SHOW(timeout.tv_sec > 50);
  eventfd_t value;
  SHOW(eventfd_read(counter, &value) + value);
  SHOW(read(ends[0], &byte, 1));
  timeout = (struct timeval){0, kShortMs * 1000};
  TIMED(select(ends[0] + 1, NULL, NULL, &set, &timeout));  // a hang-up is not an exceptional condition
}

static void show_states(const int* numbers, int count) {
  struct pollfd entries[count + 1];
  fd_set sets[3] = {0};
  entries[count] = (struct pollfd){-1, POLLIN, POLLIN};
  for (int index = 0; index < count; ++index) {
    entries[index] = (struct pollfd){numbers[index], POLLIN | POLLOUT | POLLPRI | POLLRDHUP, -1};
    for (int set = 0; set < 3; ++set) FD_SET(numbers[index], sets + set);
  }
  SHOW(poll(entries, count + 1, kShortMs));
  SHOW(entries[count].revents);
  SHOW(select(100, sets, sets + 1, sets + 2, &(struct timeval){0, kShortMs * 1000}));
  for (int index = 0; index < count; ++index) {
    printf("  %#x ", entries[index].revents);
    for (int set = 0; set < 3; ++set) printf("%d", FD_ISSET(numbers[index], sets + set));
  }
  puts("");
}

static void states_of_descriptors(void) {
  int without_writer[2], without_reader[2], server = listener();
  pipe(without_writer), close(without_writer[1]);
  pipe(without_reader), close(without_reader[0]);
  show_states((int[]){ends[0], ends[1], without_writer[0], without_reader[1], server, open("/dev/null", O_RDONLY)}, 6);
  connect_ends();
  send(ends[1], "x", 1, MSG_OOB), nap();
  show_states(ends, 2);
  shutdown(ends[1], SHUT_WR), nap();
  show_states((int[]){ends[0], ends[1], ends[0]}, 3);
  setsockopt(ends[1], SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
  close(ends[1]), nap();
  show_states(ends, 1);
  show_states(&server, 1);
}

// Lets the supervisor remember a socket at `ends[0]`. Its peer is at `ends[1]`.
static void use_socket(void) {
  socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
  write(ends[1], "x", 1);
  SHOW(poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, kLongMs) + read(ends[0], &(char){0}, 1));
}

// Shows whether that socket has really been closed, and what its number is now.
static void show_replacement(void) {
  struct pollfd peer = {ends[1], POLLIN, 0};
  poll(&peer, 1, kShortMs);
  SHOW(peer.revents);
  show_states(ends, 1);
}

static void* close_first_end(void* unused) { return close(ends[0]), unused; }

static void pass_descriptor(int from, int to, int number) {
  struct {
    struct cmsghdr header;
    int number;
  } control = {{CMSG_LEN(sizeof number), SOL_SOCKET, SCM_RIGHTS}, number};
  struct msghdr message = {NULL, 0, &(struct iovec){&(char){0}, 1}, 1, &control, sizeof control, 0};
  sendmsg(from, &message, 0);
  close(ends[0]);
  recvmsg(to, &message, 0);
  SHOW(control.number == ends[0]);
}

static void replaced_descriptors(void) {
  if (arguments[0]) {  // this is the new program
    ends[0] = atoi(arguments[0]), ends[1] = atoi(arguments[1]);
    show_replacement();  // `main` has opened a pipe under a number that was closed
    return;
  }
  int other[2];
  socketpair(AF_UNIX, SOCK_STREAM, 0, other);
  use_socket(), close(ends[0]), show_replacement();
  SHOW(eventfd(1, 0) == ends[0]), show_replacement();
  use_socket(), dup2(other[0], ends[0]), show_replacement();
  use_socket(), dup3(other[0], ends[0], 0), show_replacement();
  use_socket(), dup2(999, ends[0]), show_replacement();
  use_socket(), pthread_join(start(close_first_end, NULL), NULL), show_replacement();
  use_socket(), pass_descriptor(other[0], other[1], eventfd(1, 0)), show_replacement();
  use_socket(), status_of(LATER(close(ends[0]); show_replacement()), 0), show_replacement();
  socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
  for (int number = 254; number < 258; ++number) {  // the supervisor sees the closing only of small numbers
    dup2(ends[0], number);
    SHOW(poll(&(struct pollfd){number, POLLOUT, 0}, 1, kLongMs));
    close(number);
  }
  pid_t holder = LATER(poll(&(struct pollfd){ends[0], POLLOUT, 0}, 1, kLongMs); pause());
  close(ends[0]), nap(), nap(), finish(holder), show_replacement();

  use_socket(), fcntl(ends[0], F_SETFD, FD_CLOEXEC);
  char numbers[2][12];
  for (int index = 0; index < 2; ++index) sprintf(numbers[index], "%d", ends[index]);
  execl("/proc/self/exe", "calls", "replaced_descriptors", numbers[0], numbers[1], NULL);
}

static int close_as_process(void* unused) { return close_first_end(unused) != NULL; }

static void shared_descriptors(void) {
  enum { kCloseRange = 436 };
  static char stack[1 << 16];
  status_of(LATER(use_socket(); syscall(kCloseRange, ends[0], ends[0], 0); show_replacement()), 0);
  use_socket();
  status_of(clone(close_as_process, stack + sizeof stack, CLONE_FILES | SIGCHLD, NULL), 0);
  show_replacement();
}

static void transfer_large(void) {
  for (int index = 0; index < kLargeBytes; ++index) large[index] = index % 251;
  struct iovec parts[] = {{large, 1000}, {large, 0}, {large + 1000, kLargeBytes - 1000}};
  pid_t reader = LATER({
    static char got[2 * kLargeBytes];
    for (long size = 0; size < 2 * kLargeBytes;) size += read(ends[0], got + size, sizeof got - size);
    _exit(memcmp(got, large, kLargeBytes) || memcmp(got + kLargeBytes, large, kLargeBytes));
  });
  SHOW(write(ends[1], large, kLargeBytes));
  SHOW(writev(ends[1], parts, 3));
  SHOW(status_of(reader, 0));
}

static void blocking_writes(void) {
  transfer_large();
  handle(SIGUSR1, SA_RESTART);
  pid_t sender = keep_signalling(SIGUSR1);
  SHOW(write(ends[1], large, kLargeBytes) == fcntl(ends[1], F_GETPIPE_SZ));
  finish(sender);
  connect_ends();
  transfer_large();
}

static void sockets(void) {
  char bytes[8];
  int server = listener();
  LATER(int client = dial(); send(client, "abc", 3, 0); nap(); send(client, "defgh", 5, 0));
  SHOW(recv(accept(server, NULL, NULL), bytes, 8, MSG_WAITALL));
  wait(NULL);
  close(server);
  SHOW(dial());
  connect_ends();
  SHOW(recv(ends[0], bytes, 1, MSG_DONTWAIT));
  setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 2 * kShortMs * 1000}, sizeof(struct timeval));
  TIMED(recv(ends[0], bytes, 1, 0));
  for (int count = 0; count < 100; ++count) send(ends[1], "x", 1, 0);  // more than a new connection's window
  setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){100, 0}, sizeof(struct timeval));
  SHOW(recv(ends[0], large, 100, MSG_WAITALL));
}

static void interruptions(void) {
  char byte;
  struct timespec rest;
  sigset_t other = block(SIGUSR2);
  handle(SIGUSR1, 0);
  pid_t sender = keep_signalling(SIGUSR1);
  SHOW(read(ends[0], &byte, 1));
  SHOW(futex(&(int){1}, FUTEX_WAIT_PRIVATE, 1, NULL, NULL, 0));
  SHOW(waitpid(sender, NULL, 0));
  SHOW(accept(listener(), NULL, NULL));
  handle(SIGUSR1, SA_RESTART);  // signal(7) lists these calls as never restarted
  SHOW(nanosleep(&kLong, &rest));
  SHOW(rest.tv_sec > 50 && rest.tv_sec <= 100);
  SHOW(poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, kLongMs));
  SHOW(select(0, NULL, NULL, NULL, NULL));
  SHOW(epoll_wait(epoll_of(ends[0]), &(struct epoll_event){0}, 1, -1));
  SHOW(sigtimedwait(&other, NULL, &kLong));
  SHOW(futex(&(int){1}, FUTEX_WAIT_PRIVATE, 1, &kLong, NULL, 0));
  SHOW(pause());
  finish(sender);
}

static void restarts(void) {
  char byte;
  handle(SIGUSR1, SA_RESTART);
  pid_t child = LATER(kill(getppid(), SIGUSR1); nap(); write(ends[1], "x", 1); nap(); kill(getppid(), SIGUSR1); nap());
  SHOW(read(ends[0], &byte, 1));
  SHOW(status_of(child, 0));
  SHOW(handled > 0);
  child = keep_signalling(SIGWINCH);  // an ignored signal neither ends a wait nor starts its timeout again
  TIMED(usleep(5 * kShortMs * 1000));
  TIMED(poll(NULL, 0, 5 * kShortMs));
  finish(child);
}

static void signal_masks(void) {
  sigset_t none;
  sigemptyset(&none);
  handle(SIGUSR1, 0);
  block(SIGUSR1);
  raise(SIGUSR1);
  TIMED(poll(NULL, 0, kShortMs));
  SHOW(handled);
  SHOW(ppoll(NULL, 0, &kLong, &none));
  raise(SIGUSR1);
  SHOW(pselect(0, NULL, NULL, NULL, &kLong, &none));
  raise(SIGUSR1);
  SHOW(epoll_pwait(epoll_of(ends[0]), &(struct epoll_event){0}, 1, -1, &none));
  LATER(kill(getppid(), SIGUSR1));
  SHOW(sigsuspend(&none));
  SHOW(handled);
  sigprocmask(SIG_BLOCK, NULL, &none);
  SHOW(sigismember(&none, SIGUSR1));
}

static void signal_descriptors(void) {
  sigset_t set = block(SIGUSR1);
  int descriptor = signalfd(-1, &set, 0), epoll = epoll_of(descriptor);
  struct signalfd_siginfo signal;
  LATER(kill(getppid(), SIGUSR1));
  SHOW(read(descriptor, &signal, sizeof signal));
  LATER(kill(getppid(), SIGUSR1));
  SHOW(epoll_wait(epoll, &(struct epoll_event){0}, 1, kLongMs));
  SHOW(epoll_wait(epoll, &(struct epoll_event){0}, 1, kLongMs));
  SHOW(poll(&(struct pollfd){descriptor, POLLIN, 0}, 1, kLongMs));
  SHOW(sigwaitinfo(&set, NULL));
  LATER(kill(getppid(), SIGUSR1));
  SHOW(sigwaitinfo(&set, NULL));
}

static void* sleep_forever(void* unused) {
  for (;;) pause();
  return unused;
}

static void main_thread_gets_signals(void) {
  handle(SIGUSR1, 0);
  for (int count = 0; count < 3; ++count) start(sleep_forever, NULL);
  pid_t sender = keep_signalling(SIGUSR1);
  SHOW(nanosleep(&kLong, NULL));
  finish(sender);
}

static void* keep_counting(void* counter) {
  for (;; usleep(1000)) ++*(volatile int*)counter;
  return NULL;
}

static void stop_and_continue(void) {
  volatile int* counter = shared_memory();
  pid_t child = LATER(keep_counting((void*)counter));
  while (*counter == 0) nap();
  kill(child, SIGSTOP);
  SHOW(WIFSTOPPED(status_of(child, WUNTRACED)));
  int before = *counter;
  nap();
  SHOW(*counter == before);
  kill(child, SIGCONT);
  while (*counter == before) nap();
  kill(child, SIGSTOP);
  nap();
  kill(child, SIGKILL);
  SHOW(status_of(child, 0));
}

static void stop_of_threads(void) {
  volatile int* counter = shared_memory();
  pid_t child = LATER(start(keep_counting, (void*)counter); pause());
  for (int round = 0; round < 2; ++round) {
    for (int before = *counter; *counter == before;) nap();
    kill(child, SIGSTOP);
    siginfo_t stop;
    SHOW(waitid(P_PID, child, &stop, WSTOPPED | WNOWAIT));
    SHOW(stop.si_pid == child && stop.si_code == CLD_STOPPED);
    SHOW(status_of(round == 0 ? child : -getpgrp(), WUNTRACED));
    SHOW(waitpid(child, NULL, WUNTRACED | WNOHANG));
    kill(child, SIGCONT);
    SHOW(WIFCONTINUED(status_of(child, WCONTINUED)));
  }
  finish(child);
}

static void* exit_process(void* unused) { exit(unused == NULL ? 5 : 0); }
static void* replace_process(void* unused) { return execlp("sh", "sh", "-c", "exit 6", NULL) ? unused : NULL; }

static void* outlive_main_thread(void* unused) {
  nap();
  exit(poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, kShortMs) == 0 && unused == NULL ? 7 : 0);
}

static void ends_of_processes(void) {
  setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
  SHOW(status_of(LATER(_exit(3)), 0));
  SHOW(WTERMSIG(status_of(LATER(start(sleep_forever, NULL); abort()), 0)));
  SHOW(WTERMSIG(status_of(LATER(*(volatile int*)8 = 0), 0)));
  SHOW(status_of(LATER(start(sleep_forever, NULL); raise(SIGKILL)), 0));
  SHOW(status_of(LATER(start(sleep_forever, NULL); start(exit_process, NULL); pause()), 0));
  SHOW(status_of(LATER(start(sleep_forever, NULL); start(replace_process, NULL); pause()), 0));
  SHOW(status_of(LATER(start(outlive_main_thread, NULL); pthread_exit(NULL)), 0));
  pid_t child = LATER(start(sleep_forever, NULL); pause());
  nap(), nap();
  kill(child, SIGTERM);
  SHOW(status_of(child, 0));
  SHOW(posix_spawnp(&child, "true", NULL, NULL, (char*[]){"true", NULL}, environ) + status_of(child, 0));
  SHOW(posix_spawnp(&child, "no such program", NULL, NULL, (char*[]){"x", NULL}, environ));
  int handle = syscall(SYS_pidfd_open, LATER(_exit(4)), 0);
  siginfo_t end;
  SHOW(poll(&(struct pollfd){handle, POLLIN, 0}, 1, -1));
  SHOW(waitid(P_ALL, 0, &end, WEXITED) + end.si_status);
}

static void death_of_a_parent(void) {
  char byte;
  pid_t parent = LATER(LATER(prctl(PR_SET_PDEATHSIG, SIGKILL); write(ends[1], "x", 1); pause()); pause());
  close(ends[1]);
  SHOW(read(ends[0], &byte, 1));
  finish(parent);
  SHOW(read(ends[0], &byte, 1));
  SHOW(status_of(LATER(LATER(prctl(PR_SET_PDEATHSIG, SIGKILL); kill(getppid(), SIGKILL); pause()); pause()), 0));
}

static void signal_timers(void) {
  handle(SIGALRM, 0);
  SHOW(alarm(100));
  SHOW(alarm(0) > 50);
  struct itimerval every = {{0, kShortMs * 1000}, {0, kShortMs * 1000}};
  setitimer(ITIMER_REAL, &every, NULL);
  while (handled < 3) pause();
  SHOW(setitimer(ITIMER_REAL, &(struct itimerval){0}, &every) + every.it_interval.tv_usec);
  sigset_t set = block(SIGUSR1);
  timer_t timer;
  struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR1, .sigev_value.sival_int = 42};
  timer_create(CLOCK_REALTIME, &event, &timer);
  siginfo_t signal;
  TIMED(timer_settime(timer, 0, &(struct itimerspec){.it_value = kShort}, NULL) + sigwaitinfo(&set, &signal));
  SHOW(signal.si_code == SI_TIMER && signal.si_value.sival_int == 42);
  SHOW(timer_delete(timer));
  SHOW(status_of(LATER(sigaction(SIGALRM, &(struct sigaction){0}, NULL); ualarm(1000, 0); pause()), 0));
}

static void timer_descriptors(void) {
  int timer = timerfd_create(CLOCK_MONOTONIC, 0);
  uint64_t ticks;
  TIMED(timerfd_settime(timer, 0, &(struct itimerspec){.it_value = kShort}, NULL) + read(timer, &ticks, 8) + ticks);
  timerfd_settime(timer, 0, &(struct itimerspec){kShort, kShort}, NULL);
  usleep(3500 * kShortMs);
  SHOW(read(timer, &ticks, 8) == 8 && ticks >= 3);
  struct itimerspec setting;
  SHOW(timerfd_gettime(timer, &setting) + setting.it_interval.tv_nsec);
  nap(), nap();
  timerfd_settime(timer, 0, &(struct itimerspec){0}, NULL);
  SHOW(poll(&(struct pollfd){timer, POLLIN, 0}, 1, kShortMs));
  timer = timerfd_create(CLOCK_REALTIME, 0);
  timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = soon(CLOCK_REALTIME)}, NULL);
  int copy = dup(timer);
  close(timer);
  SHOW(epoll_wait(epoll_of(copy), &(struct epoll_event){0}, 1, kLongMs));
}

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static int turn;

static void* take_turns(void* own) {
  pthread_mutex_lock(&mutex);
  for (int round = 0; round < 50; ++round, ++turn, pthread_cond_broadcast(&changed)) {
    while (turn % 4 != (long)own) pthread_cond_wait(&changed, &mutex);
  }
  pthread_mutex_unlock(&mutex);
  return NULL;
}

static void* wait_for_word(void* word) { return (void*)futex(word, FUTEX_WAIT_PRIVATE, 0, NULL, NULL, 0); }

static void futexes(void) {
  pthread_t threads[4];
  for (long index = 0; index < 4; ++index) threads[index] = start(take_turns, (void*)index);
  for (int index = 0; index < 4; ++index) pthread_join(threads[index], NULL);
  SHOW(turn);
  struct timespec end = soon(CLOCK_REALTIME);
  pthread_mutex_lock(&mutex);
  SHOW(pthread_cond_timedwait(&changed, &mutex, &end));
  static int first, second;
  pthread_t waiter = start(wait_for_word, &first);
  while (futex(&first, FUTEX_CMP_REQUEUE_PRIVATE, 0, (void*)1, &second, 0) == 0) nap();
  SHOW(futex(&first, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0));
  SHOW(futex(&second, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0));
  SHOW(pthread_join(waiter, NULL));
}

static void shared_futexes(void) {
  int file = memfd_create("semaphore", 0);
  ftruncate(file, 4096);
  sem_t* semaphore = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  sem_init(semaphore, 1, 0);
  LATER(sem_post(mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0)); nap());  // at another address
  SHOW(sem_wait(semaphore));
  pthread_mutex_t* robust = shared_memory();
  pthread_mutexattr_t attributes;
  pthread_mutexattr_init(&attributes);
  pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
  pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
  pthread_mutex_init(robust, &attributes);
  LATER(pthread_mutex_lock(robust); sem_post(semaphore); nap());
  SHOW(sem_wait(semaphore) + pthread_mutex_lock(robust));
}

static pthread_mutex_t* inheriting_mutex(int robustness) {
  pthread_mutexattr_t attributes;
  pthread_mutexattr_init(&attributes);
  pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
  pthread_mutexattr_setprotocol(&attributes, PTHREAD_PRIO_INHERIT);
  pthread_mutexattr_setrobust(&attributes, robustness);
  pthread_mutex_t* mutex = shared_memory();
  pthread_mutex_init(mutex, &attributes);
  return mutex;
}

static void* count_under_lock(void* mutex) {
  for (int round = 0; round < 100; ++round) {
    pthread_mutex_lock(mutex);
    const int seen = handled;
    sched_yield();
    handled = seen + 1;
    pthread_mutex_unlock(mutex);
  }
  return NULL;
}

static void inheriting_mutexes(void) {
  pthread_mutex_t* mutex = inheriting_mutex(PTHREAD_MUTEX_STALLED);
  const pthread_t first = start(count_under_lock, mutex), second = start(count_under_lock, mutex);
  count_under_lock(mutex);
  SHOW(pthread_join(first, NULL) + pthread_join(second, NULL) + handled);

  char byte;
  mutex = inheriting_mutex(PTHREAD_MUTEX_ROBUST);
  const pid_t owner = LATER(pthread_mutex_lock(mutex); write(ends[1], "x", 1); pause());
  SHOW(read(ends[0], &byte, 1) + pthread_mutex_trylock(mutex));
  struct timespec deadline = soon(CLOCK_REALTIME);
  TIMED(pthread_mutex_timedlock(mutex, &deadline));
  handle(SIGUSR1, 0);  // a signal does not end the wait
  const pid_t signaller = keep_signalling(SIGUSR1), waiter = LATER(pthread_mutex_lock(mutex));
  LATER(nap(); nap(); kill(waiter, SIGKILL); kill(owner, SIGKILL));
  SHOW(pthread_mutex_lock(mutex));
  finish(signaller);
  SHOW(pthread_mutex_consistent(mutex) + pthread_mutex_unlock(mutex));
  status_of(LATER(pthread_mutex_lock(mutex)), 0);
  SHOW(pthread_mutex_trylock(mutex));

  int word = 0;
  SHOW(futex(&word, FUTEX_UNLOCK_PI_PRIVATE, 0, NULL, NULL, 0));
  SHOW(futex(&word, FUTEX_LOCK_PI_PRIVATE, 0, NULL, NULL, 0) + (word == getpid()));
  SHOW(futex(&word, FUTEX_LOCK_PI_PRIVATE, 0, NULL, NULL, 0));
  word = FUTEX_TID_MASK;
  SHOW(futex(&word, FUTEX_LOCK_PI_PRIVATE, 0, NULL, NULL, 0));
}

static void signal_driven_io(void) {
  char byte;
  int pair[2], on = 1, own = getpid();
  socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
  handle(SIGIO, 0);
  const sigset_t set = block(SIGIO);
  ioctl(pair[0], FIOSETOWN, &own), ioctl(pair[0], FIOASYNC, &on);
  pid_t writer = LATER(write(pair[1], "x", 1); pause());
  SHOW(sigsuspend(&(sigset_t){0}));
  SHOW(handled + read(pair[0], &byte, 1));
  finish(writer);
  fcntl(ends[0], F_SETOWN, own), fcntl(ends[0], F_SETFL, O_ASYNC);
  writer = LATER(write(ends[1], "x", 1); pause());
  SHOW(sigtimedwait(&set, NULL, &kLong));
  write(ends[1], "x", 1);
  TIMED(nanosleep(&kShort, NULL));  // the signal stays pending
  finish(writer);
}

static void* switch_mode(void* unused) {
  for (int round = 0; round < 200; ++round) {
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    read(ends[0], &(char){0}, 1);
    fcntl(ends[0], F_SETFL, 0);
  }
  return unused;
}

static void changing_blocking_mode(void) {
  const pid_t writer = LATER(for (;; usleep(1000)) write(ends[1], "x", 1));
  const pthread_t other = start(switch_mode, NULL);
  switch_mode(NULL);
  SHOW(pthread_join(other, NULL));
  finish(writer);
}

static void locks(void) {
  char byte;
  int file = memfd_create("lock", 0);
  struct flock whole = {.l_type = F_WRLCK};
  char path[32];
  sprintf(path, "/proc/self/fd/%d", file);
  LATER(flock(open(path, O_RDWR), LOCK_EX); write(ends[1], "x", 1); nap());
  SHOW(read(ends[0], &byte, 1) + flock(file, LOCK_EX));
  LATER(fcntl(file, F_SETLK, &whole); write(ends[1], "x", 1); nap());
  SHOW(read(ends[0], &byte, 1) + fcntl(file, F_SETLKW, &whole));
  int set = semget(IPC_PRIVATE, 1, 0600);
  TIMED(semtimedop(set, &(struct sembuf){0, -1, 0}, 1, &kShort));
  LATER(semop(set, &(struct sembuf){0, 1, 0}, 1));
  SHOW(semop(set, &(struct sembuf){0, -1, 0}, 1));
  semctl(set, 0, IPC_RMID);
}

static void* print_in_turns(void* name) {
  for (int round = 0; round < 10; ++round, sched_yield()) fputs(name, stdout);
  return NULL;
}

static void print_file(const char* path) {
  char text[8192] = "";
  read(open(path, O_RDONLY), text, sizeof text - 1);
  puts(text);
}

// Prints what differs between two runs on a real machine.
static void entropy(void) {
  uint64_t words[2];
  getrandom(&words[0], 8, 0);
  read(open("/dev/urandom", O_RDONLY), &words[1], 4);
  readv(open("/dev/random", O_RDONLY), &(struct iovec){(char*)&words[1] + 4, 4}, 1);
  printf("random %lx %lx %lx\n", words[0], words[1], *(uint64_t*)getauxval(AT_RANDOM));
  pthread_t first = start(print_in_turns, "a"), second = start(print_in_turns, "b");
  pthread_join(first, NULL), pthread_join(second, NULL);
  connect_ends();
  getsockname(ends[1], (struct sockaddr*)&address, &(socklen_t){sizeof address});
  struct rusage usage;
  getrusage(RUSAGE_SELF, &usage);
  printf("\n%d %d %p %.9f %ld %d\n", getpid(), address.sin_port, malloc(1), seconds(CLOCK_REALTIME),
         usage.ru_utime.tv_usec, sched_getcpu());
  const char* files[] = {"self/stat", "self/status", "self/mountinfo", "meminfo",
                         "loadavg",   "stat",        "uptime",         "sys/kernel/random/uuid"};
  chdir("/proc");
  for (size_t index = 0; index < sizeof files / sizeof *files; ++index) print_file(files[index]);
}

static void one_year(void) {
  double began = seconds(CLOCK_MONOTONIC);
  sleep(365 * 86400);
  printf("%.0f\n", (seconds(CLOCK_MONOTONIC) - began) / 86400);
}

// Sets its own clock, as a fault does, while a thread waits until an hour later.
static void clock_jump(void) {
  int64_t* offset = mmap(0, 16, PROT_READ | PROT_WRITE, MAP_SHARED, open(getenv("GONG_CLOCK"), O_RDWR), 0);
  double began = seconds(CLOCK_MONOTONIC), wall = seconds(CLOCK_REALTIME);
  LATER(sleep(2); *offset = 7200e9);
  clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &(struct timespec){wall + 3600, 0}, NULL);
  printf("%.0f %.0f\n", seconds(CLOCK_MONOTONIC) - began, seconds(CLOCK_REALTIME) - wall);
}

static void busy_loop(void) {
  while (!handled) continue;
}

static void unknown_wait(void) {
  int empty[2], other[2];
  pipe(empty), pipe(other);
  tee(empty[0], other[1], 1, 0);
}

static void deadlock(void) { sigsuspend(&(sigset_t){0}); }

static void requeue_to_mutex(void) { futex(&(int){0}, FUTEX_WAIT_REQUEUE_PI_PRIVATE, 0, NULL, &(int){0}, 0); }

static void message_queue(void) { syscall(SYS_mq_timedreceive, -1, NULL, 0, NULL, NULL); }

static void outside_socket(void) {
  struct sockaddr_un target = {.sun_family = AF_UNIX};
  strncpy(target.sun_path, arguments[0], sizeof target.sun_path - 1);
  connect(socket(AF_UNIX, SOCK_STREAM, 0), (struct sockaddr*)&target, sizeof target);
}

// Runs a command for which one system call fails, as it does in a container.
static void forbid(void) {
  struct sock_filter program[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, atoi(arguments[0]), 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){4, program});
  execv(arguments[1], arguments + 1);
}

struct Case {
  const char* name;
  void (*run)(void);
};
#define CASE(name) {#name, name}
// clang-format off
static const struct Case kCompared[] = {
    CASE(sleeps), CASE(clocks), CASE(timeouts), CASE(invalid_calls), CASE(readiness), CASE(blocking_writes),
    CASE(sockets), CASE(interruptions), CASE(restarts), CASE(signal_masks), CASE(signal_descriptors),
    CASE(main_thread_gets_signals), CASE(stop_and_continue), CASE(ends_of_processes), CASE(death_of_a_parent),
    CASE(signal_timers), CASE(timer_descriptors), CASE(futexes), CASE(shared_futexes), CASE(locks),
    CASE(inheriting_mutexes), CASE(signal_driven_io), CASE(changing_blocking_mode), CASE(stop_of_threads),
    CASE(states_of_descriptors), CASE(replaced_descriptors), CASE(shared_descriptors), {0}};
static const struct Case kVirtual[] = {
    CASE(entropy), CASE(one_year), CASE(clock_jump), CASE(busy_loop), CASE(unknown_wait), CASE(deadlock),
    CASE(requeue_to_mutex), CASE(message_queue), CASE(outside_socket), CASE(forbid), {0}};
// clang-format on

int main(int count, char** words) {
  setvbuf(stdout, NULL, _IONBF, 0);
  pipe(ends);
  arguments = words + 2;
  const struct Case* lists[] = {kCompared, kVirtual};
  for (int list = 0; list < 2; ++list) {
    for (const struct Case* each = lists[list]; each->name; ++each) {
      if (count > 1 && strcmp(each->name, words[1]) == 0) return each->run(), 0;
    }
  }
  return 1;
}
