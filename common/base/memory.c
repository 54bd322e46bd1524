#include "common/base/memory.h"

#include "common/base/memory_meter.h"
#include "common/base/memory_watch.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

// A test's order to fail. Production never sets it.
static _Thread_local uint64_t fail_after = UINT64_MAX;

static memory_watcher *_Atomic watcher;

void memory_watch(memory_watcher *w)
{
	watcher = w;
}

// ---- meters ----

static _Thread_local struct memory_meter *meter;
static _Thread_local bool is_tolerant;

struct memory_meter *memory_meter_swap(struct memory_meter *next)
{
	struct memory_meter *previous = meter;
	meter = next;
	return previous;
}

bool memory_meter_tolerate(bool tolerates)
{
	const bool previous = is_tolerant;
	is_tolerant = tolerates;
	return previous;
}

static int64_t metered_size(void *block)
{
	return meter != NULL && block != NULL ? (int64_t)(malloc_usable_size(block) + sizeof(size_t)) : 0;
}

static void *count_block(void *block, int64_t n_old_bytes)
{
	if (meter != NULL && block != NULL)
		meter->n_bytes += metered_size(block) - n_old_bytes;
	return block;
}

static bool meter_allows(size_t bytes, int64_t n_old_bytes)
{
	int64_t n_wanted;
	if (__builtin_expect(meter == NULL, 1))
		return true;
	if (__builtin_add_overflow(meter->n_bytes - n_old_bytes, bytes, &n_wanted))
		return false;
	if (n_wanted <= meter->n_granted_bytes && meter->n_granted_bytes - n_wanted < MEMORY_METER_SURPLUS_BYTES)
		return true;
	n_wanted = (n_wanted > 0 ? n_wanted : 0) | (MEMORY_METER_STEP_BYTES - 1);
	if (!meter->may_take(meter, (size_t)n_wanted))
		return is_tolerant;
	meter->n_granted_bytes = n_wanted;
	return true;
}

void *memory_tolerated(size_t n_bytes)
{
	(void)meter_allows(n_bytes, 0);
	return count_block(malloc(n_bytes), 0);
}

void *memory_ring(size_t n, size_t size)
{
	struct memory_meter *own = memory_meter_swap(NULL);
	void *ring = memory_resize(NULL, n, size);
	meter = own;
	return ring;
}

void memory_ring_free(void *ring)
{
	free(ring);
}

// ---- allocating ----

static void *report(void *block, size_t bytes)
{
	memory_watcher *const w = watcher;
	if (w != NULL && block != NULL)
		w(block, bytes);
	return count_block(block, 0);
}

static bool fails_now(size_t bytes, int64_t n_old_bytes)
{
	if (!meter_allows(bytes, n_old_bytes))
		return true;
	if (__builtin_expect(fail_after == UINT64_MAX, 1))
		return false;
	return fail_after-- == 0;
}

void *memory_array(size_t n, size_t size)
{
	if (fails_now(n * size, 0))
		return NULL;
	return report(calloc(n == 0 ? 1 : n, size), n * size);
}

void *memory_aligned(size_t align, size_t bytes)
{
	void *p;
	if (fails_now(bytes, 0) || posix_memalign(&p, align, bytes == 0 ? align : bytes) != 0)
		return NULL;
	memset(report(p, bytes), 0, bytes);
	return p;
}

void *memory_resize(void *old, size_t n, size_t size)
{
	size_t bytes;
	const int64_t n_old_bytes = metered_size(old);
	if (__builtin_mul_overflow(n == 0 ? 1 : n, size, &bytes) || fails_now(bytes, n_old_bytes))
		return NULL;
	return count_block(realloc(old, bytes), n_old_bytes);
}

void *memory_grow(void *items, uint32_t n, uint32_t *capacity, size_t size)
{
	if (n < *capacity)
		return items;
	uint32_t twice = *capacity == 0 ? 8 : *capacity * 2;
	void *grown = memory_resize(items, twice, size);
	if (grown != NULL)
		*capacity = twice;
	return grown;
}

void *memory_copy(const void *src, size_t n)
{
	void *copy = memory_array(n, 1);
	if (copy != NULL && n > 0)
		memcpy(copy, src, n);
	return copy;
}

void memory_free(void *p)
{
	if (meter != NULL)
		meter->n_bytes -= metered_size(p);
	free(p);
}

void memory_fail_after(uint64_t n)
{
	fail_after = n;
}
