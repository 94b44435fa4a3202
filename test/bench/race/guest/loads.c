// The workloads of a race, and its observer. They are in C because they must cost the node next to nothing themselves.
//
//   loads pod CGROUP OOM_SCORE_ADJ KIND HELD_MIB MIB_PER_SECOND GOAL_MIB [FILE FILE_MIB]
//       Takes HELD_MIB, prints "ready" and waits for a line. Then works in steps of 2 MiB, and prints "started" after the
//       first and "done" at the goal. KIND is hold, leak, deaf, fork, read or write. A leak stops at its goal, if it has one.
//   loads watch PID...   Samples the node until it reads a line, then prints what it saw as JSON.
//   loads pin FILE...    Keeps files in memory.
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define MIB (1L << 20)
#define STEP_MIB 2
#define SAMPLE_MS 10

static long checked(long result, const char *what) {
  if (result != -1) return result;
  perror(what);
  exit(1);
}

static double now_ms(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1e3 + time.tv_nsec / 1e6;
}

static void write_file(const char *path, const char *text) {
  int file = checked(open(path, O_WRONLY), path);
  checked(write(file, text, strlen(text)), path);
  close(file);
}

// One call for many pages: a fault for each is ten times as slow in these machines.
static void take(long bytes) {
  int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE;
  void *memory = (void *)checked((long)mmap(NULL, bytes, PROT_READ | PROT_WRITE, flags, -1, 0), "mmap");
  madvise(memory, bytes, MADV_DONTFORK);
}

static void hold(void) {
  for (;;) pause();
}

static void step(const char *kind, int file, off_t offset) {
  static char block[STEP_MIB * MIB];
  static int sink;
  if (strcmp(kind, "read") == 0) {
    if (sink == 0) sink = checked(open("/dev/null", O_WRONLY), "/dev/null");
    checked(sendfile(sink, file, &offset, sizeof block), "sendfile");
  } else if (strcmp(kind, "write") == 0) {
    checked(pwrite(file, block, sizeof block, offset), "pwrite");
  } else if (strcmp(kind, "fork") == 0) {
    if (fork() != 0) return;
    take(sizeof block);
    hold();
  } else {
    // In small parts, because memory.high throttles when a system call returns.
    for (int part = 0; part < 8; part++) take(sizeof block / 8);
  }
}

static void pod(int count, char **args) {
  const char *kind = args[2];
  long held_mib = atol(args[3]), goal_mib = atol(args[5]), file_mib = count > 6 ? atol(args[7]) : 1;
  double step_ms = STEP_MIB * 1e3 / atof(args[4]);
  checked(chdir(args[0]), args[0]);
  write_file("cgroup.procs", "0");
  write_file("/proc/self/oom_score_adj", args[1]);
  if (strcmp(kind, "deaf") == 0) signal(SIGTERM, SIG_IGN);
  int file = count > 6 ? checked(open(args[6], O_RDWR | O_CREAT, 0600), args[6]) : -1;
  if (file != -1) checked(ftruncate(file, file_mib * MIB), args[6]);
  if (held_mib > 0) take(held_mib * MIB);
  puts("ready");
  if (getchar() == EOF || strcmp(kind, "hold") == 0) hold();

  double due_ms = now_ms();
  for (long mib = STEP_MIB;; mib += STEP_MIB) {
    step(kind, file, (mib % file_mib) * MIB);
    if (mib == STEP_MIB) puts("started");
    if (mib >= goal_mib && mib < goal_mib + STEP_MIB) {
      puts("done");
      if (file == -1) hold();
    }
    // Time that was lost is not made up for: that would turn a pause of the machine into a burst.
    double at_ms = now_ms();
    due_ms = (due_ms < at_ms - 2 * SAMPLE_MS ? at_ms : due_ms) + step_ms;
    if (due_ms > at_ms) usleep((due_ms - at_ms) * 1e3);
  }
}

static long available_kib(int meminfo) {
  char text[256] = "";
  checked(pread(meminfo, text, sizeof text - 1, 0), "/proc/meminfo");
  return atol(strstr(text, "MemAvailable:") + strlen("MemAvailable:"));
}

static void watch(int count, char **pids) {
  struct pollfd waits[count + 1];
  double ended_ms[count];
  for (int i = 0; i < count; i++) {
    waits[i] = (struct pollfd){.fd = syscall(SYS_pidfd_open, atoi(pids[i]), 0), .events = POLLIN};
    ended_ms[i] = 0;
  }
  waits[count] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
  int meminfo = checked(open("/proc/meminfo", O_RDONLY), "/proc/meminfo");
  checked(setpriority(PRIO_PROCESS, 0, -20), "setpriority");
  puts("ready");

  long lowest_kib = available_kib(meminfo);
  double start_ms = now_ms(), last_ms = 0, longest_gap_ms = 0;
  while (waits[count].revents == 0) {
    poll(waits, count + 1, SAMPLE_MS);
    double at_ms = now_ms() - start_ms;
    long kib = available_kib(meminfo);
    if (kib < lowest_kib) lowest_kib = kib;
    if (at_ms - last_ms > longest_gap_ms) longest_gap_ms = at_ms - last_ms;
    last_ms = at_ms;
    for (int i = 0; i < count; i++) {
      if (waits[i].revents == 0) continue;
      ended_ms[i] = at_ms;
      waits[i].fd = -1;
    }
  }
  printf("{\"lowestMib\":%ld,\"longestGapMs\":%.0f,\"endedMs\":[", lowest_kib / 1024, longest_gap_ms);
  for (int i = 0; i < count; i++) {
    if (i > 0) printf(",");
    if (waits[i].fd == -1) printf("%.0f", ended_ms[i]);
    else printf("null");
  }
  puts("]}");
}

static void pin(int count, char **paths) {
  for (int i = 0; i < count; i++) {
    int file = checked(open(paths[i], O_RDONLY), paths[i]);
    checked((long)mmap(NULL, lseek(file, 0, SEEK_END), PROT_READ, MAP_SHARED | MAP_LOCKED, file, 0), paths[i]);
  }
  puts("ready");
  hold();
}

int main(int count, char **args) {
  setlinebuf(stdout);
  if ((count == 8 || count == 10) && strcmp(args[1], "pod") == 0) pod(count - 2, args + 2);
  else if (count > 2 && strcmp(args[1], "watch") == 0) watch(count - 2, args + 2);
  else if (count > 2 && strcmp(args[1], "pin") == 0) pin(count - 2, args + 2);
  else return 64;
}
