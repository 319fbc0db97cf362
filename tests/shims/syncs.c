/* Appends a line "SIZE PATH" to the file named by CAMBIUM_SYNCS for each sync of a regular file: so many of its bytes would
   survive a power cut. While the file named by CAMBIUM_HOLD exists, syncs of write-ahead logs wait, and show
   that by giving it a byte. For LD_PRELOAD. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static int record(int file, int (*sync_file)(int)) {
  const char *journal = getenv("CAMBIUM_SYNCS"), *flag = getenv("CAMBIUM_HOLD");
  char link[32], path[PATH_MAX] = "", line[PATH_MAX + 32];
  struct stat before;
  struct timespec pause = {0, 1000000};
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  if (!journal || fstat(file, &before) != 0 || !S_ISREG(before.st_mode)) return sync_file(file);
  ssize_t length = readlink(link, path, sizeof path - 1);
  int is_wal = length > 4 && strcmp(path + length - 4, ".log") == 0;
  while (is_wal && flag && truncate(flag, 1) == 0) nanosleep(&pause, NULL);
  if (sync_file(file) != 0) return -1;
  int output = open(journal, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  int size = snprintf(line, sizeof line, "%lld %s\n", (long long)before.st_size, path);
  if (output < 0 || write(output, line, size) != size) abort();
  close(output);
  return 0;
}

int fsync(int file) { return record(file, (int (*)(int))dlsym(RTLD_NEXT, "fsync")); }

int fdatasync(int file) { return record(file, (int (*)(int))dlsym(RTLD_NEXT, "fdatasync")); }
