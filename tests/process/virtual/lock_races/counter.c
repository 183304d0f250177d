// Two threads increment a counter, and the program exits if an update is lost. With the argument "racy", an increment
// releases its lock between the read and the write. -DRWLOCK uses another lock, and -DNO_LOCK none but that of "safe".
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#if defined(RWLOCK)
static pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
#define LOCK(mode) pthread_rwlock_##mode##lock(&lock)
#define UNLOCK() pthread_rwlock_unlock(&lock)
#elif defined(NO_LOCK)
#define LOCK(mode)
#define UNLOCK()
#else
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
#define LOCK(mode) pthread_mutex_lock(&lock)
#define UNLOCK() pthread_mutex_unlock(&lock)
#endif

static pthread_mutex_t outer = PTHREAD_MUTEX_INITIALIZER;
static int is_safe;
static volatile long counter;

__attribute__((noipa)) long load_counter(void) {
  LOCK(rd);
  const long value = counter;
  UNLOCK();
  return value;
}

__attribute__((noipa)) int store_counter(long value) {
  LOCK(wr);
  const int is_lost = counter != value - 1;
  counter = value;
  UNLOCK();
  return is_lost;
}

static void* increment(void* unused) {
  for (int is_lost = 0; !is_lost; usleep(3000)) {
    if (is_safe) pthread_mutex_lock(&outer);
    is_lost = store_counter(load_counter() + 1);
    if (is_safe) pthread_mutex_unlock(&outer);
  }
  fputs("an update was lost\n", stderr);
  _exit(1);
  return unused;
}

int main(int count, char** words) {
  is_safe = strcmp(words[count - 1], "racy") != 0;
  pthread_t other;
  pthread_create(&other, NULL, increment, NULL);
  increment(NULL);
}
