// Disk faults for LD_PRELOAD. A file in the working directory of the node turns on the fault of its name:
//   write: the next write of data pages fails with EIO.
//   sync:  the next sync fails with EIO.
//   full:  while the file exists, pages are written only in part, and a new file has no room.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static int fires_once(const char *fault) { return unlink(fault) == 0; }

static int is_full(void) { return access("full", F_OK) == 0; }

static int fail(int code) {
    errno = code;
    return -1;
}

int fsync(int fd) { return fires_once("sync") ? fail(EIO) : REAL(fsync)(fd); }

int fdatasync(int fd) { return fires_once("sync") ? fail(EIO) : REAL(fdatasync)(fd); }

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset) {
    // MDBX never syncs on tmpfs. A failed write of one of its three meta pages has the same effect.
    int is_meta = offset < 3 * getpagesize();
    if (fires_once(is_meta ? "sync" : "write")) return fail(EIO);
    if (!is_meta && is_full()) {
        // MDBX turns a partial write into EIO. A single page gives that result too, so that the layout does not matter.
        return count > 1 ? REAL(pwritev)(fd, parts, 1, offset) : fail(EIO);
    }
    return REAL(pwritev)(fd, parts, count, offset);
}

ssize_t pwrite(int fd, const void *bytes, size_t length, off_t offset) {
    return pwritev(fd, &(struct iovec){(void *)bytes, length}, 1, offset);
}

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t offset) {
    return pwritev(fd, parts, count, offset);
}

ssize_t pwrite64(int fd, const void *bytes, size_t length, off64_t offset) {
    return pwrite(fd, bytes, length, offset);
}

ssize_t write(int fd, const void *bytes, size_t length) {
    struct stat file;
    if (fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && is_full()) return fail(ENOSPC);
    // Signal handlers call write, and must not call dlsym.
    return writev(fd, &(struct iovec){(void *)bytes, length}, 1);
}
