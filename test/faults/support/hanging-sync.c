// Preloaded into a broker, makes every sync block its thread for as long as the file $HANG_WHILE_EXISTS exists.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void wait_for_disk(void) {
  const char *path = getenv("HANG_WHILE_EXISTS");
  while (path != NULL && access(path, F_OK) == 0) usleep(20000);
}

int fsync(int descriptor) {
  wait_for_disk();
  return syscall(SYS_fsync, descriptor);
}

int fdatasync(int descriptor) {
  wait_for_disk();
  return syscall(SYS_fdatasync, descriptor);
}
