/*
 * Shuts down mounted ext4 file systems as a power failure would, discarding all cached writes.
 * Use it only on loop devices that the test created.
 *
 *   power-cut drop|keep MOUNT_POINT…     drop the journal, or flush it first
 */
#include <fcntl.h>
#include <linux/types.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>

/* From the kernel's fs/ext4/ext4.h. No user-space header defines these. */
#define SHUT_DOWN _IOR('X', 125, __u32)
enum { JOURNAL_FLUSHED = 1, JOURNAL_DROPPED = 2 };

int main(int count, char *arguments[]) {
  if (count < 3) {
    fputs("usage: power-cut drop|keep MOUNT_POINT...\n", stderr);
    return 2;
  }
  __u32 journal = strcmp(arguments[1], "keep") == 0 ? JOURNAL_FLUSHED : JOURNAL_DROPPED;
  int roots[count];
  for (int disk = 2; disk < count; disk++) {
    roots[disk] = open(arguments[disk], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (roots[disk] == -1) {
      perror(arguments[disk]);
      return 1;
    }
  }
  for (int disk = 2; disk < count; disk++) {
    if (ioctl(roots[disk], SHUT_DOWN, &journal) == -1) {
      perror(arguments[disk]);
      return 1;
    }
  }
  return 0;
}
