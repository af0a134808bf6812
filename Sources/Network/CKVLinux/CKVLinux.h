// System calls that the Glibc module does not show.
#pragma once
#include <linux/stat.h>
#include <malloc.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>

// glibc declares accept4 only with _GNU_SOURCE, which must not be defined here, and then with other
// parameter types; so it gets a name of our own.
extern int linux_accept4(int descriptor, void *address, unsigned int *length, int flags)
  __asm__("accept4");
extern int linux_statx(int folder, const char *name, int flags, unsigned int mask,
                       struct statx *status) __asm__("statx");
extern int linux_sync_file_range(int descriptor, long long offset, long long count,
                                 unsigned int flags) __asm__("sync_file_range");

// Glibc marks fork as unavailable. It is safe in a process with one thread.
extern int linux_fork(void) __asm__("fork");

// The rest is for `shardkv-cli lock` and `shardkv-server start`: Swift can call neither fork nor
// prctl.
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

extern int linux_execvpe(const char *file, char *const *arguments, char *const *environment)
  __asm__("execvpe");

// Starts a program with this mask of signals. It is killed when the calling thread ends, and the
// orphans among its descendants become children of this process. Returns its id, or -errno.
static inline pid_t linux_start_child(const char *file, char *const *arguments,
                                      char *const *environment, const sigset_t *mask) {
  int ends[2], error = 0;
  if (prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 || pipe(ends) != 0) return -errno;
  fcntl(ends[1], F_SETFD, FD_CLOEXEC);
  pid_t parent = getpid(), child = fork();
  if (child == 0) {
    close(ends[0]);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGPIPE, SIG_DFL);
    sigprocmask(SIG_SETMASK, mask, 0);
    if (getppid() == parent) linux_execvpe(file, arguments, environment);
    error = errno;
    _exit(write(ends[1], &error, sizeof error) < 0 ? 126 : 127);
  }
  if (child < 0) error = errno;
  close(ends[1]);
  while (child > 0 && read(ends[0], &error, sizeof error) < 0 && errno == EINTR) {}
  close(ends[0]);
  return error == 0 ? child : -error;
}
