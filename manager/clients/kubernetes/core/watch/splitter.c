#include "manager/clients/kubernetes/core/watch/splitter.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"

enum { FIRST_BYTES = 4096, ITEMS_DEPTH = 2 };

int kube_text_append(struct kube_text *text, const char *bytes, size_t n, struct error *err)
{
	if (n > KUBE_OBJECT_BYTES_MAX - text->n)
		return error_set(err, ERR_LIMIT, "an object is larger than %u MiB", KUBE_OBJECT_BYTES_MAX >> 20);
	if (text->bytes == nullptr || text->n + n > text->capacity) {
		size_t capacity = FIRST_BYTES;
		while (capacity < text->n + n)
			capacity *= 2;
		char *larger = memory_resize(text->bytes, capacity, 1);
		if (larger == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		text->bytes = larger;
		text->capacity = capacity;
	}
	memcpy(text->bytes + text->n, bytes, n);
	text->n += n;
	return 0;
}

static struct kube_piece *current_piece(struct kube_splitter *s)
{
	return s->is_in_item ? &s->item : &s->outer;
}

static int append_unless_skipped(struct kube_splitter *s, const char *bytes, size_t n, struct error *err)
{
	return s->skipped_depth == 0 ? kube_text_append(&current_piece(s)->text, bytes, n, err) : 0;
}

static bool follows_key(struct kube_splitter *s, const char *quoted)
{
	const struct kube_text *text = &current_piece(s)->text;
	const size_t n = strlen(quoted);
	return s->string_at + n <= text->n && memcmp(text->bytes + s->string_at, quoted, n) == 0;
}

static int count_value(struct kube_splitter *s, struct error *err)
{
	if (s->skipped_depth == 0 && ++current_piece(s)->n_values > KUBE_OBJECT_VALUES_MAX)
		return error_set(err, ERR_LIMIT, "an object has more than %u values", KUBE_OBJECT_VALUES_MAX);
	return 0;
}

// Returns how many of the bytes belong to the current string.
static size_t scan_string(struct kube_splitter *s, const char *bytes, size_t n)
{
	size_t i = 0;
	for (; i < n && s->is_in_string; i++) {
		s->is_in_string = s->is_escaped || bytes[i] != '"';
		s->is_escaped = !s->is_escaped && bytes[i] == '\\';
	}
	return i;
}

static int open_bracket(struct kube_splitter *s, char c, struct error *err)
{
	const bool begins_item = s->is_in_items && s->depth == ITEMS_DEPTH;
	s->is_in_item |= begins_item;
	if (begins_item || s->depth == 0) {
		current_piece(s)->text.n = 0;
		current_piece(s)->n_values = 0;
	}
	const int code = append_unless_skipped(s, &c, 1, err);
	s->depth++;
	if (c == '[' && s->skipped_depth == 0) {
		if (s->is_list && s->depth == ITEMS_DEPTH && follows_key(s, "\"items\""))
			s->is_in_items = true;
		else if (follows_key(s, "\"managedFields\"") || follows_key(s, "\"images\""))
			s->skipped_depth = s->depth;
	}
	return code != 0 ? code : count_value(s, err);
}

static int close_bracket(struct kube_splitter *s, char c, struct kube_split *split, struct error *err)
{
	if (s->depth == s->skipped_depth)
		s->skipped_depth = 0;
	s->depth--;
	s->is_in_items &= s->depth >= ITEMS_DEPTH;
	const int code = append_unless_skipped(s, &c, 1, err);
	split->is_item = s->is_in_item && s->depth == ITEMS_DEPTH;
	if (split->is_item || s->depth == 0)
		split->object = &current_piece(s)->text;
	if (code != 0 || !split->is_item)
		return code;
	s->is_in_item = false;
	return append_unless_skipped(s, "0", 1, err);
}

static int read_structure(struct kube_splitter *s, char c, struct kube_split *split, struct error *err)
{
	if (s->depth == 0 && c != '{') {
		const bool is_space = c == ' ' || c == '\n' || c == '\r' || c == '\t';
		return is_space ? 0 : error_set(err, ERR_MALFORMED, "the answer is not a JSON object");
	}
	if (c == '{' || c == '[')
		return open_bracket(s, c, err);
	if (c == '}' || c == ']')
		return close_bracket(s, c, split, err);
	s->is_in_string = c == '"';
	if (c == '"' || c == ',') // a comma ends the reach of a key
		s->string_at = current_piece(s)->text.n;
	if (c == ',')
		TRY(count_value(s, err));
	return append_unless_skipped(s, &c, 1, err);
}

int kube_splitter_read(struct kube_splitter *s, const char *bytes, size_t n, struct kube_split *ret_split,
                       struct error *err)
{
	struct kube_split split = {};
	while (split.n_read < n && split.object == nullptr) {
		const char *at = bytes + split.n_read;
		const size_t n_string = scan_string(s, at, n - split.n_read);
		TRY(n_string > 0 ? append_unless_skipped(s, at, n_string, err) : read_structure(s, *at, &split, err));
		split.n_read += n_string > 0 ? n_string : 1;
	}
	*ret_split = split;
	return 0;
}

void kube_splitter_fini(struct kube_splitter *s)
{
	memory_free(s->outer.text.bytes);
	memory_free(s->item.text.bytes);
	*s = (struct kube_splitter){};
}
