// Memory as it was: a fixture is set up once, and after each input it is put back byte for byte, which costs microseconds where setting it up
// costs milliseconds. What is saved is everything that was allocated since saved_begin and still is at saved_end. The sanitizer tells what that is.
#pragma once

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"

// This comes from <sanitizer/allocator_interface.h>, which only Clang installs.
// NOLINTNEXTLINE(bugprone-reserved-identifier)
int __sanitizer_install_malloc_and_free_hooks(void (*on_malloc)(const volatile void *, size_t),
                                              void (*on_free)(const volatile void *));

enum { SAVED_BLOCKS_MAX = 4096 };

struct saved_block {
	void *at;
	void *copy;
	size_t size;
};

static struct {
	struct saved_block blocks[SAVED_BLOCKS_MAX];
	uint32_t n;
	bool is_recording;
} saved;

static void saved_on_malloc(const volatile void *at, size_t size)
{
	if (!saved.is_recording)
		return;
	CHECK(saved.n < SAVED_BLOCKS_MAX);
	saved.blocks[saved.n++] = (struct saved_block){ .at = (void *)at, .size = size };
}

static void saved_on_free(const volatile void *at)
{
	for (uint32_t i = saved.is_recording ? saved.n : 0; i-- > 0;) {
		if (saved.blocks[i].at != at)
			continue;
		saved.blocks[i] = saved.blocks[--saved.n];
		return;
	}
}

static inline void saved_begin(void)
{
	CHECK(__sanitizer_install_malloc_and_free_hooks(saved_on_malloc, saved_on_free) != 0);
	saved.is_recording = true;
}

static inline void saved_end(void)
{
	saved.is_recording = false;
	for (uint32_t i = 0; i < saved.n; i++) {
		struct saved_block *b = &saved.blocks[i];
		b->copy = malloc(b->size);
		CHECK(b->copy != NULL);
		memcpy(b->copy, b->at, b->size);
	}
}

static inline void saved_restore(void)
{
	for (uint32_t i = 0; i < saved.n; i++)
		memcpy(saved.blocks[i].at, saved.blocks[i].copy, saved.blocks[i].size);
}
