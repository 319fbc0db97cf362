// Threads and devices that stand still. For LD_PRELOAD; CAMBIUM_STALL names a folder of flag files.
//
//   session, statement   a thread of that name blocks when it asks for the free space of the disk
//   .sst, .log           a sync of a file with that ending blocks
//
// A call blocks while its flag exists, and first creates the file FLAG.blocked. Of the statements only the first one blocks.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <unistd.h>

static void stall(const char *name) {
    const char *folder = getenv("CAMBIUM_STALL");
    char flag[PATH_MAX], mark[PATH_MAX];
    if (!folder || !name) return;
    snprintf(flag, sizeof flag, "%s/%s", folder, name);
    if (access(flag, F_OK) != 0) return;
    snprintf(mark, sizeof mark, "%s/%s.blocked", folder, name);
    if (strcmp(name, "statement") == 0 && access(mark, F_OK) == 0) return;
    close(open(mark, O_CREAT | O_WRONLY, 0600));
    while (access(flag, F_OK) == 0) usleep(20000);
}

int statvfs(const char *path, struct statvfs *result) {
    int (*real)(const char *, struct statvfs *) = dlsym(RTLD_NEXT, "statvfs");
    char thread[16] = "";
    prctl(PR_GET_NAME, thread);
    stall(thread);
    return real(path, result);
}

int fdatasync(int file) {
    int (*real)(int) = dlsym(RTLD_NEXT, "fdatasync");
    char link[64], path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (readlink(link, path, sizeof path - 1) > 0) stall(strrchr(path, '.'));
    return real(file);
}
