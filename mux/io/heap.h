// The heap of a mux, which holds its tables.
//
// Packets read large tables at random, and with pages of 4 KiB most reads would miss the TLB. So the heap grows in transparent hugepages, if the
// kernel's mode is `madvise` or `always`. A small site never gets that far, and so pays for no page that it does not fill.
// Threads: the main thread calls both functions, once.
#pragma once

#include <stddef.h>

#define HEAP_SMALL_BYTES ((size_t)4 << 20)

// Sets malloc's options for the mux. Call it before any other thread starts.
void heap_configure(void);

// Asks for hugepages once the heap has grown by HEAP_SMALL_BYTES from now, and for each new block of that size.
// Allocate sparse arrays before this call.
void heap_use_hugepages(void);
