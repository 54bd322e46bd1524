// Memory for large tables that are read at random: in hugepages where the kernel gives them (transparent ones, by madvise), since
// with 4 KiB pages each read would need a translation that no TLB holds. Without them it is slower, no more.
// All of it is touched at once, so that no packet waits for a page. Threads: any.
#pragma once

#include <stddef.h>

#include "common/base/error.h"

#define PAGES_HUGE_BYTES ((size_t)2 << 20)

// Zeroed memory at a multiple of PAGES_HUGE_BYTES, and of that size; NULL when there is none.
void *pages_create(size_t bytes);

// The same, but its pages get their memory when they are touched.
void *pages_reserve(size_t bytes);

// Gives all pages of a mapping their memory now, whatever is in them; of a file on tmpfs that has holes, too. ERR_NO_MEMORY: there is not
// enough, and who touches them might get a SIGBUS. A file on tmpfs gets hugepages if its mapping begins at a multiple of PAGES_HUGE_BYTES.
NODISCARD int pages_populate(void *at, size_t bytes);

// Gives back the pages of private memory that lie wholly in the range and hold only zeroes. They return one by one when they
// are written to. No other thread may use the range meanwhile.
void pages_trim(void *at, size_t bytes);

// Makes a hole of the pages of a mapped file that lie wholly in the range, if its file system can.
void pages_punch(void *at, size_t bytes);

// The same bytes; NULL is fine.
void pages_destroy(void *pages, size_t bytes);
