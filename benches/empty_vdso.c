/* Preloaded under Valgrind, which unmaps the vDSO but leaves its address in what PR_GET_AUXV returns. rustix reads
 * that address and would crash. With an empty page there, it makes system calls instead. */
#include <elf.h>
#include <sys/mman.h>
#include <sys/prctl.h>

#ifndef PR_GET_AUXV
#define PR_GET_AUXV 0x41555856
#endif

__attribute__((constructor)) static void map_empty_vdso(void) {
  Elf64_auxv_t entries[64] = {0};
  if (prctl(PR_GET_AUXV, entries, sizeof entries - sizeof entries[0], 0UL, 0UL) < 0) return;
  for (const Elf64_auxv_t *entry = entries; entry->a_type != AT_NULL; entry++) {
    /* Without MAP_FIXED, a vDSO that is still mapped stays as it is. */
    if (entry->a_type == AT_SYSINFO_EHDR) {
      mmap((void *)entry->a_un.a_val, sizeof(Elf64_Ehdr), PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    }
  }
}
