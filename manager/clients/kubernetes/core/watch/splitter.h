// Cuts the API server's answers into single objects as their bytes arrive, so that no page of a list is ever in memory as a whole.
//
// A watch is a sequence of objects. A list is one object: the splitter yields each of its "items", and then the rest, with a 0 in place of
// each item. It follows only strings and brackets, and leaves the syntax to a JSON parser. It empties the lists "managedFields" and
// "images", which are most of a real object's bytes and which nobody here reads.
// Fuzz target: tests/fuzz/kube_api.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"

// etcd stores at most 1.5 MiB for an object by default. JSON takes up to 6 bytes for one.
#define KUBE_OBJECT_BYTES_MAX (16u << 20)
#define KUBE_OBJECT_VALUES_MAX 1000000

struct kube_text {
	char *bytes; // for memory_free; not terminated
	size_t n;
	size_t capacity;
};

// Appends bytes to the text. Returns ERR_LIMIT if it would exceed KUBE_OBJECT_BYTES_MAX, and ERR_NO_MEMORY if out of
// memory.
NODISCARD int kube_text_append(struct kube_text *text, const char *bytes, size_t n, struct error *err);

struct kube_piece {
	struct kube_text text;
	uint32_t n_values;
};

struct kube_splitter { // starts zeroed, except for `is_list`
	bool is_list;
	struct kube_piece outer;
	struct kube_piece item;
	size_t depth;
	size_t skipped_depth; // of the list that is being emptied, or 0
	size_t string_at; // where the last string begins in its piece
	bool is_in_string;
	bool is_escaped;
	bool is_in_items;
	bool is_in_item;
};

struct kube_split {
	size_t n_read;
	const struct kube_text *object; // valid until the next call. NULL: all bytes were read, and no object has ended
	bool is_item;
};

// Reads up to the end of the next object. After ERR_MALFORMED, ERR_LIMIT or ERR_NO_MEMORY, only kube_splitter_fini may follow.
NODISCARD int kube_splitter_read(struct kube_splitter *s, const char *bytes, size_t n, struct kube_split *ret_split,
                                 struct error *err);

// Frees the splitter's buffers, and leaves it zeroed.
void kube_splitter_fini(struct kube_splitter *s);
