// Preloaded into a broker, makes its syncs behave like those of a cloud volume: a flush takes 2 ms, and the volume allows
// 3,000 operations a second. A sync counts as a write and a flush. That flatters appends, whose metadata costs further writes.
#define _GNU_SOURCE
#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000LL
#define FLUSH_NS 2000000LL
#define SYNC_INTERVAL_NS (2 * SECOND_NS / 3000)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int64_t next_slot_ns;

static int slow_sync(long call, int descriptor) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  int64_t slot_ns = now.tv_sec * SECOND_NS + now.tv_nsec;
  pthread_mutex_lock(&lock);
  if (slot_ns < next_slot_ns) slot_ns = next_slot_ns;
  next_slot_ns = slot_ns + SYNC_INTERVAL_NS;
  pthread_mutex_unlock(&lock);

  int result = syscall(call, descriptor);
  struct timespec due = {(slot_ns + FLUSH_NS) / SECOND_NS, (slot_ns + FLUSH_NS) % SECOND_NS};
  while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL) == EINTR) continue;
  return result;
}

int fsync(int descriptor) { return slow_sync(SYS_fsync, descriptor); }

int fdatasync(int descriptor) { return slow_sync(SYS_fdatasync, descriptor); }
