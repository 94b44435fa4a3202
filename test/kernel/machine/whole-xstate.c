// Preloaded into User-mode Linux on a host with AMX.
//
// Before 6.13, it saves 2,696 bytes of a process's vector registers, which covers AVX-512. With AMX the host's XSAVE area is
// larger, and ptrace(2) restores only a whole one, so the guest's init dies at once. This pads the area. No guest uses AMX,
// which a process would have to ask the host for.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <string.h>
#include <sys/uio.h>

enum { GETREGSET = 0x4204, SETREGSET = 0x4205 };

static long (*real_ptrace)(int request, int pid, void *address, void *data);
// The guest kernel has one CPU, and stacks that are too small for this.
static char area[64 * 1024];
static size_t area_bytes;

__attribute__((constructor)) static void find_ptrace(void) { real_ptrace = dlsym(RTLD_NEXT, "ptrace"); }

long ptrace(int request, int pid, void *address, void *data) {
  if (request != SETREGSET || address != (void *)NT_X86_XSTATE) return real_ptrace(request, pid, address, data);
  struct iovec *given = data, whole = {area, area_bytes ? area_bytes : sizeof area};
  if (area_bytes == 0) {
    if (real_ptrace(GETREGSET, pid, address, &whole) != 0) return -1;
    area_bytes = whole.iov_len;
  }
  memcpy(area, given->iov_base, given->iov_len < area_bytes ? given->iov_len : area_bytes);
  return real_ptrace(request, pid, address, &whole);
}
