// For LD_PRELOAD: puts the wall clock of the C library ahead by the seconds in the file TEST_WALL_CLOCK.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *ahead;
static int (*real)(clockid_t, struct timespec *);

__attribute__((constructor)) static void start(void) {
  int fd = open(getenv("TEST_WALL_CLOCK"), O_RDONLY);
  ahead = mmap(NULL, sizeof *ahead, PROT_READ, MAP_SHARED, fd, 0);
  real = dlsym(RTLD_NEXT, "clock_gettime");
  if (ahead == MAP_FAILED || real == NULL) abort();
  close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *t) {
  if (real == NULL) start(); // another library's constructor may run first
  int result = real(clock, t);
  if (result == 0 && clock == CLOCK_REALTIME) t->tv_sec += *ahead;
  return result;
}
