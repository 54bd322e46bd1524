#include "mux/io/heap.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/memory_watch.h"

enum {
	TRIM_BYTES = 16 << 20,
	STEP_BYTES = 14 << 20, // the kernel gives a hugepage only where 2 MB are mapped and still untouched
};

static uintptr_t small_end;
static _Atomic uintptr_t advised_end;

// Several threads take turns at the state. With a heap for each, one could not use what another has freed.
void heap_configure(void)
{
	(void)mallopt(M_ARENA_MAX, 1);
	(void)mallopt(M_MXFAST, 0); // or one call pays for merging a million freed blocks
	(void)mallopt(M_MMAP_THRESHOLD, HEAP_SMALL_BYTES); // large tables go back to the system
	(void)mallopt(M_TRIM_THRESHOLD, TRIM_BYTES);
}

// Only a hint, so it does no harm if another thread has just moved the heap's end.
static void advise(uintptr_t begin, uintptr_t end)
{
	begin -= begin % (uintptr_t)getpagesize();
	(void)madvise((void *)begin, end - begin, MADV_HUGEPAGE);
}

static void on_block(void *block, size_t bytes)
{
	if (bytes >= HEAP_SMALL_BYTES) // it may have a mapping of its own
		advise((uintptr_t)block, (uintptr_t)block + bytes);
	const uintptr_t end = (uintptr_t)sbrk(0); // no system call
	if (end <= small_end || end == advised_end)
		return;
	advised_end = end;
	(void)mallopt(M_TOP_PAD, STEP_BYTES);
	advise(small_end, end);
}

void heap_use_hugepages(void)
{
	small_end = (uintptr_t)sbrk(0) + HEAP_SMALL_BYTES;
	memory_watch(on_block);
}
