// The workloads of a race, and its observers. They are in C because they must cost the node next to nothing themselves.
//
//   loads container KIND HELD_MIB MIB_PER_SECOND GOAL_MIB [FILE FILE_MIB]
//       Takes HELD_MIB, prints "ready" and waits for a line. Then works in steps of 2 MiB, and prints "started" after the
//       first and "done" at the goal. KIND is hold, leak, deaf, read or swing. A leak stops at its goal, if it has one.
//       The kind swing waits for no line: it grows to its goal, frees all of that, and starts over.
//       All kinds but deaf print "SIGTERM" when it comes, and exit.
//   loads trace GO_FIFO PODS_CGROUP TIMEOUT_MS [CGROUP...]
//       Writes a line into the FIFO for each container. Then prints "MS left MIB" whenever that changes, and "MS frozen|thawed|ended
//       INDEX", until just after the last has ended. What is left is MemAvailable, or the room in the pods' cgroup if less.
//   loads pipes MIB      Holds kernel memory, which the kubelet counts as available.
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
#include <time.h>
#include <unistd.h>

#define MIB (1L << 20)
#define STEP_MIB 2
#define SAMPLE_MS 10
#define AFTERMATH_MS 500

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

// One call for many pages: a fault for each is ten times as slow in these machines.
static void *take(long bytes) {
  int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE;
  return (void *)checked((long)mmap(NULL, bytes, PROT_READ | PROT_WRITE, flags, -1, 0), "mmap");
}

static void hold(void) {
  for (;;) pause();
}

static void step(const char *kind, int file, off_t offset) {
  static int sink;
  if (strcmp(kind, "read") == 0) {
    if (sink == 0) sink = checked(open("/dev/null", O_WRONLY), "/dev/null");
    checked(sendfile(sink, file, &offset, STEP_MIB * MIB), "sendfile");
  } else {
    // In small parts, because memory.high throttles when a system call returns.
    for (int part = 0; part < 8; part++) take(STEP_MIB * MIB / 8);
  }
}

static void swing(long steps, double step_ms) {
  for (void *parts[steps];;) {
    for (long i = 0; i < steps; i++) {
      parts[i] = take(STEP_MIB * MIB);
      usleep(step_ms * 1e3);
    }
    for (long i = 0; i < steps; i++) checked(munmap(parts[i], STEP_MIB * MIB), "munmap");
  }
}

static void work(int count, char **args) {
  const char *kind = args[0];
  long held_mib = atol(args[1]), goal_mib = atol(args[3]), file_mib = count > 4 ? atol(args[5]) : 1;
  double step_ms = STEP_MIB * 1e3 / atof(args[2]);
  if (strcmp(kind, "deaf") == 0) signal(SIGTERM, SIG_IGN);
  int file = count > 4 ? checked(open(args[4], O_RDWR | O_CREAT, 0600), args[4]) : -1;
  if (file != -1) checked(ftruncate(file, file_mib * MIB), args[4]);
  if (held_mib > 0) take(held_mib * MIB);
  puts("ready");
  if (strcmp(kind, "swing") == 0) swing(goal_mib / STEP_MIB, step_ms);
  // Unbuffered, since containers share their input.
  char line;
  if (strcmp(kind, "hold") == 0 || read(STDIN_FILENO, &line, 1) != 1) hold();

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

static void terminate(int number) {
  checked(write(STDOUT_FILENO, "SIGTERM\n", 8), "write");
  _exit(128 + number);
}

static void container(int count, char **args) {
  signal(SIGTERM, terminate);
  work(count, args);
}

static long available_kib(int meminfo) {
  char text[256] = "";
  checked(pread(meminfo, text, sizeof text - 1, 0), "/proc/meminfo");
  return atol(strstr(text, "MemAvailable:") + strlen("MemAvailable:"));
}

static int open_in(const char *cgroup, const char *name) {
  return checked(openat(checked(open(cgroup, O_PATH), cgroup), name, O_RDONLY), name);
}

// Empty once the cgroup has been removed.
static const char *text_of(int file) {
  static char text[64];
  long length = pread(file, text, sizeof text - 1, 0);
  text[length < 0 ? 0 : length] = 0;
  return text;
}

static void trace(int count, char **args) {
  int meminfo = checked(open("/proc/meminfo", O_RDONLY), "/proc/meminfo");
  int current = open_in(args[1], "memory.current"), total = count - 3, running = total;
  long limit = atol(text_of(open_in(args[1], "memory.max"))), printed_mib = -1;
  struct pollfd events[total + 1];
  int was_frozen[total + 1];
  for (int i = 0; i < total; i++) {
    events[i] = (struct pollfd){.fd = open_in(args[3 + i], "cgroup.events"), .events = POLLPRI};
    was_frozen[i] = 0;
  }
  checked(setpriority(PRIO_PROCESS, 0, -20), "setpriority");
  checked(mlockall(MCL_CURRENT), "mlockall");
  int go = checked(open(args[0], O_RDWR), args[0]);
  for (int i = 0; i < total; i++) checked(write(go, "\n", 1), args[0]);

  for (double start_ms = now_ms(), at_ms = 0, end_ms = atof(args[2]); at_ms < end_ms;) {
    poll(events, total, SAMPLE_MS);
    at_ms = now_ms() - start_ms;
    long node_mib = available_kib(meminfo) / 1024, pods_mib = (limit - atol(text_of(current))) / MIB;
    long left_mib = node_mib < pods_mib ? node_mib : pods_mib;
    if (left_mib != printed_mib) printf("%.0f left %ld\n", at_ms, printed_mib = left_mib);
    for (int i = 0; i < total; i++) {
      if (events[i].revents == 0) continue;
      const char *state = text_of(events[i].fd);
      int is_frozen = strstr(state, "frozen 1") != NULL;
      if (strstr(state, "populated 1") == NULL) {
        printf("%.0f ended %d\n", at_ms, i);
        events[i].fd = -1;
        if (--running == 0) end_ms = at_ms + AFTERMATH_MS;
      } else if (is_frozen != was_frozen[i]) printf("%.0f %s %d\n", at_ms, is_frozen ? "frozen" : "thawed", i);
      was_frozen[i] = is_frozen;
    }
  }
}

static void pipes(long mib) {
  static char block[MIB];
  for (int ends[2]; mib > 0; mib--) {
    checked(pipe(ends), "pipe");
    checked(fcntl(ends[1], F_SETPIPE_SZ, sizeof block), "F_SETPIPE_SZ");
    checked(write(ends[1], block, sizeof block), "write");
  }
  puts("ready");
  hold();
}

int main(int count, char **args) {
  setlinebuf(stdout);
  if ((count == 6 || count == 8) && strcmp(args[1], "container") == 0) container(count - 2, args + 2);
  else if (count > 4 && strcmp(args[1], "trace") == 0) trace(count - 2, args + 2);
  else if (count == 3 && strcmp(args[1], "pipes") == 0) pipes(atol(args[2]));
  else return 64;
}
