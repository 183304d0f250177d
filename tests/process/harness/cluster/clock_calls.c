/* Try the clock, timer and wait functions of Linux and glibc, and print one line for each.
 *
 *     clock_calls read              print the time that each function returns, in seconds
 *     clock_calls wall MS           wait until MS milliseconds from now on the wall clock
 *     clock_calls monotonic MS      the same on the monotonic clock
 *     clock_calls relative MS       wait for MS milliseconds
 *
 * Each wait has a process of its own. After the line "waiting", each prints its name and its length in milliseconds. */
#define _GNU_SOURCE
#include <aio.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <mqueue.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/sem.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timeb.h>
#include <sys/timerfd.h>
#include <sys/timex.h>
#include <sys/wait.h>
#include <threads.h>
#include <unistd.h>

static long began_ms;
static sigset_t alarms;
static pthread_mutex_t held = PTHREAD_MUTEX_INITIALIZER;
static pthread_rwlock_t written = PTHREAD_RWLOCK_INITIALIZER;
static char buffer[8];

static long now_ms(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

#define WAIT(...)                                                         \
  if (fork() == 0) {                                                      \
    assert((__VA_ARGS__));                                                \
    printf("%s %ld\n", #__VA_ARGS__, now_ms(CLOCK_MONOTONIC) - began_ms); \
    _exit(0);                                                             \
  }
#define FAILS(call, error) ((call) == -1 && errno == (error))
#define UNTIL_NONZERO(call) ({ int result; while ((result = (call)) == 0) {} result; })
#define READ(call, seconds) (call, printf("%s %ld\n", #call, (long)(seconds)))

static void *sleep_forever(void *unused) {
  for (;;) pause();
}

static pthread_t sleeper(void) {
  pthread_t thread;
  pthread_create(&thread, NULL, sleep_forever, NULL);
  return thread;
}

static mqd_t queue(int is_full) {
  char name[40];
  sprintf(name, "/gong-clock-calls-%d", getpid());
  mqd_t queue = mq_open(name, O_CREAT | O_RDWR, 0600, &(struct mq_attr){.mq_maxmsg = 1, .mq_msgsize = 1});
  mq_unlink(name);
  if (is_full) mq_send(queue, buffer, 1, 0);
  return queue;
}

static int timerfd(clockid_t clock, int flags, struct timespec time) {
  int timer = dup(timerfd_create(clock, 0));
  return timerfd_settime(timer, flags, &(struct itimerspec){.it_value = time}, NULL) == 0 && read(timer, buffer, 8) == 8;
}

static int posix_timer(clockid_t clock, int flags, struct timespec time) {
  timer_t timer;
  return timer_create(clock, NULL, &timer) == 0 && timer_settime(timer, flags, &(struct itimerspec){.it_value = time}, NULL) == 0 &&
         sigwaitinfo(&alarms, NULL) == SIGALRM && timer_delete(timer) == 0;
}

static int system_v_semaphore(struct timespec length) {
  int set = semget(IPC_PRIVATE, 1, 0600), timed_out = FAILS(semtimedop(set, &(struct sembuf){0, -1, 0}, 1, &length), EAGAIN);
  return semctl(set, 0, IPC_RMID) == 0 && timed_out;
}

static void read_clocks(void) {
  struct timespec spec;
  struct timeval value;
  struct timeb old;
  struct timex state = {0};
  struct ntptimeval ntp;
  READ(clock_gettime(CLOCK_REALTIME, &spec), spec.tv_sec);
  READ(clock_gettime(CLOCK_REALTIME_COARSE, &spec), spec.tv_sec);
  READ(clock_gettime(CLOCK_TAI, &spec), spec.tv_sec);
  READ(syscall(SYS_clock_gettime, CLOCK_REALTIME, &spec), spec.tv_sec);
  READ(timespec_get(&spec, TIME_UTC), spec.tv_sec);
  READ(gettimeofday(&value, NULL), value.tv_sec);
  READ(time(&value.tv_sec), value.tv_sec);
  READ(ftime(&old), old.time);
  READ(adjtimex(&state), state.time.tv_sec);
  READ(ntp_adjtime(&state), state.time.tv_sec);
  READ(clock_adjtime(CLOCK_REALTIME, &state), state.time.tv_sec);
  READ(ntp_gettime(&ntp), ntp.time.tv_sec);
}

static void wait_until(clockid_t clock, long ms) {
  ms += now_ms(clock);
  struct timespec end = {ms / 1000, ms % 1000 * 1000000};
  int word = 0, futex_wait = FUTEX_WAIT_BITSET_PRIVATE | (clock == CLOCK_REALTIME ? FUTEX_CLOCK_REALTIME : 0);
  pthread_condattr_t attributes;
  pthread_condattr_init(&attributes);
  pthread_condattr_setclock(&attributes, clock);
  pthread_cond_t condition;
  pthread_cond_init(&condition, &attributes);
  sem_t empty;
  sem_init(&empty, 0, 0);
  WAIT(clock_nanosleep(clock, TIMER_ABSTIME, &end, NULL) == 0)
  WAIT(UNTIL_NONZERO(pthread_cond_timedwait(&condition, &held, &end)) == ETIMEDOUT)
  WAIT(UNTIL_NONZERO(pthread_cond_clockwait(&condition, &held, clock, &end)) == ETIMEDOUT)
  WAIT(pthread_mutex_clocklock(&held, clock, &end) == ETIMEDOUT)
  WAIT(pthread_rwlock_clockrdlock(&written, clock, &end) == ETIMEDOUT)
  WAIT(pthread_rwlock_clockwrlock(&written, clock, &end) == ETIMEDOUT)
  WAIT(pthread_clockjoin_np(sleeper(), NULL, clock, &end) == ETIMEDOUT)
  WAIT(FAILS(sem_clockwait(&empty, clock, &end), ETIMEDOUT))
  WAIT(FAILS(syscall(SYS_futex, &word, futex_wait, 0, &end, NULL, FUTEX_BITSET_MATCH_ANY), ETIMEDOUT))
  WAIT(timerfd(clock, TFD_TIMER_ABSTIME, end))
  WAIT(posix_timer(clock, TIMER_ABSTIME, end))
  if (clock != CLOCK_REALTIME) return;
  cnd_t c11_condition;
  cnd_init(&c11_condition);
  mtx_t c11_mutex;
  mtx_init(&c11_mutex, mtx_timed);
  mtx_lock(&c11_mutex);
  WAIT(pthread_mutex_timedlock(&held, &end) == ETIMEDOUT)
  WAIT(pthread_rwlock_timedrdlock(&written, &end) == ETIMEDOUT)
  WAIT(pthread_rwlock_timedwrlock(&written, &end) == ETIMEDOUT)
  WAIT(pthread_timedjoin_np(sleeper(), NULL, &end) == ETIMEDOUT)
  WAIT(FAILS(sem_timedwait(&empty, &end), ETIMEDOUT))
  WAIT(UNTIL_NONZERO(cnd_timedwait(&c11_condition, &c11_mutex, &end)) == thrd_timedout)
  WAIT(mtx_timedlock(&c11_mutex, &end) == thrd_timedout)
  WAIT(FAILS(mq_timedsend(queue(1), buffer, 1, 0, &end), ETIMEDOUT))
  WAIT(FAILS(mq_timedreceive(queue(0), buffer, 1, NULL, &end), ETIMEDOUT))
}

static void wait_for(long ms) {
  struct timespec length = {ms / 1000, ms % 1000 * 1000000};
  struct timeval value = {ms / 1000, ms % 1000 * 1000};
  struct epoll_event event;
  int word = 0, pair[2], ends[2];
  socketpair(AF_UNIX, SOCK_DGRAM, 0, pair);
  pipe(ends);
  struct aiocb request = {.aio_fildes = ends[0], .aio_buf = buffer, .aio_nbytes = 1};
  WAIT(sleep((ms + 999) / 1000) == 0)
  WAIT(usleep(ms * 1000) == 0)
  WAIT(nanosleep(&length, NULL) == 0)
  WAIT(thrd_sleep(&length, NULL) == 0)
  WAIT(clock_nanosleep(CLOCK_REALTIME, 0, &length, NULL) == 0)
  WAIT(select(0, NULL, NULL, NULL, &value) == 0)
  WAIT(pselect(0, NULL, NULL, NULL, &length, NULL) == 0)
  WAIT(poll(NULL, 0, ms) == 0)
  WAIT(ppoll(NULL, 0, &length, NULL) == 0)
  WAIT(epoll_wait(epoll_create1(0), &event, 1, ms) == 0)
  WAIT(epoll_pwait(epoll_create1(0), &event, 1, ms, NULL) == 0)
#if __GLIBC_PREREQ(2, 35)
  WAIT(epoll_pwait2(epoll_create1(0), &event, 1, &length, NULL) == 0)
#endif
  WAIT(FAILS(sigtimedwait(&alarms, NULL, &length), EAGAIN))
  WAIT(alarm((ms + 999) / 1000), sigwaitinfo(&alarms, NULL) == SIGALRM)
  WAIT(setitimer(ITIMER_REAL, &(struct itimerval){.it_value = value}, NULL), sigwaitinfo(&alarms, NULL) == SIGALRM)
  WAIT(setsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &value, sizeof value), FAILS(recv(pair[0], buffer, 1, 0), EAGAIN))
  WAIT(aio_read(&request), FAILS(aio_suspend(&(const struct aiocb *){&request}, 1, &length), EAGAIN))
  WAIT(FAILS(syscall(SYS_futex, &word, FUTEX_WAIT_PRIVATE, 0, &length), ETIMEDOUT))
  WAIT(system_v_semaphore(length))
  WAIT(timerfd(CLOCK_REALTIME, 0, length))
  WAIT(posix_timer(CLOCK_REALTIME, 0, length))
}

int main(int count, char **arguments) {
  setlinebuf(stdout);
  if (strcmp(arguments[1], "read") == 0) {
    read_clocks();
    return 0;
  }
  sigaddset(&alarms, SIGALRM);
  sigprocmask(SIG_BLOCK, &alarms, NULL);
  pthread_mutex_lock(&held);
  pthread_rwlock_wrlock(&written);
  began_ms = now_ms(CLOCK_MONOTONIC);
  if (strcmp(arguments[1], "relative") == 0) {
    wait_for(atol(arguments[2]));
  } else {
    wait_until(strcmp(arguments[1], "wall") == 0 ? CLOCK_REALTIME : CLOCK_MONOTONIC, atol(arguments[2]));
  }
  usleep(100000); /* let the waits begin */
  fputs("waiting\n", stderr);
  int status, failed = 0;
  while (wait(&status) > 0) failed |= status != 0;
  return failed;
}
