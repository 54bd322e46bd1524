#include "common/io/os/pages.h"

#include <errno.h>
#include <linux/futex.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25 // Linux 6.1 has it, but glibc only from 2.37 on
#endif

static size_t round_up(size_t bytes)
{
	return (bytes + PAGES_HUGE_BYTES - 1) / PAGES_HUGE_BYTES * PAGES_HUGE_BYTES;
}

static void unmap(uint8_t *from, const uint8_t *to)
{
	if (from < to)
		(void)munmap(from, (size_t)(to - from));
}

void *pages_reserve(size_t bytes)
{
	if (bytes > SIZE_MAX / 2)
		return NULL;
	size_t n_bytes = round_up(bytes);
	size_t n_mapped = n_bytes + PAGES_HUGE_BYTES; // somewhere in it there is a multiple
	uint8_t *map = mmap(NULL, n_mapped, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (map == MAP_FAILED)
		return NULL;
	uint8_t *pages = map + (round_up((uintptr_t)map) - (uintptr_t)map);
	unmap(map, pages);
	unmap(pages + n_bytes, map + n_mapped);
	(void)madvise(pages, n_bytes, MADV_HUGEPAGE);
	return pages;
}

void *pages_create(size_t bytes)
{
	void *pages = pages_reserve(bytes);
	return pages == NULL ? NULL : memset(pages, 0, round_up(bytes));
}

static uint8_t *page_of(void *at)
{
	return (uint8_t *)at - (uintptr_t)at % (uintptr_t)getpagesize();
}

static uint8_t *page_from(void *at)
{
	return page_of((uint8_t *)at + getpagesize() - 1);
}

static int advise(uint8_t *from, const uint8_t *to, int advice)
{
	return from < to ? madvise(from, (size_t)(to - from), advice) : 0;
}

// MADV_POPULATE_WRITE needs Linux 5.14. An older kernel is asked to add 0 to a word of each page. That is atomic, and
// returns an error where a write of our own would raise SIGBUS.
static int populate(uint8_t *from, const uint8_t *to)
{
	if (advise(from, to, MADV_POPULATE_WRITE) == 0)
		return 0;
	if (errno != EINVAL)
		return ERR_NO_MEMORY;
	for (uint8_t *page = from; page < to; page += getpagesize())
		if (syscall(SYS_futex, page, FUTEX_WAKE_OP_PRIVATE, 0, NULL, page, FUTEX_OP(FUTEX_OP_ADD, 0, 0, 0)) < 0)
			return ERR_NO_MEMORY;
	return 0;
}

int pages_populate(void *at, size_t bytes)
{
	if (bytes > 0 && populate(page_of(at), (uint8_t *)at + bytes) != 0)
		return ERR_NO_MEMORY;
	if (bytes >= PAGES_HUGE_BYTES)
		(void)madvise(at, bytes, MADV_COLLAPSE); // unlike MADV_HUGEPAGE, it needs no mount option
	return 0;
}

void pages_trim(void *at, size_t bytes)
{
	const size_t page_bytes = (size_t)getpagesize();
	uint8_t *const end = page_of((uint8_t *)at + bytes);
	uint8_t *zeroes = page_from(at); // where the present run of them begins
	(void)advise(zeroes, end, MADV_NOHUGEPAGE); // else one write would bring 2 MB back
	for (uint8_t *page = zeroes; page < end; page += page_bytes) {
		if (page[0] == 0 && memcmp(page, page + 1, page_bytes - 1) == 0)
			continue;
		(void)advise(zeroes, page, MADV_DONTNEED);
		zeroes = page + page_bytes;
	}
	(void)advise(zeroes, end, MADV_DONTNEED);
}

void pages_punch(void *at, size_t bytes)
{
	(void)advise(page_from(at), page_of((uint8_t *)at + bytes), MADV_REMOVE);
}

void pages_destroy(void *pages, size_t bytes)
{
	if (pages != NULL)
		(void)munmap(pages, round_up(bytes));
}
