#include "manager/audit/audit_chain.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/scoped.h"
#include "manager/audit/json_diff.h"

#define SMALL_BYTES 512 // an object up to this size is stored whole, where grep and jq find it
// A chain ends when the whole object at its start has cost each of its lines this many bytes, or at these lengths.
#define BYTES_PER_LINE 256
#define LINES_MIN 64u
#define LINES_MAX 1024u

void audit_chains_fini(struct audit_chains *c)
{
	memory_free(c->ends);
}

char *audit_format_line(const json_t *line)
{
	SCOPED_PTR(free) char *text = json_dumps(line, JSON_COMPACT);
	const size_t n = text != nullptr ? strlen(text) : 0;
	char *longer = text != nullptr ? realloc(text, n + 2) : nullptr;
	if (longer == nullptr)
		return nullptr;
	text = nullptr;
	memcpy(longer + n, "\n", 2);
	return longer;
}

// ---- writing ----

// Returns the hash of a large object, and 0 for any other value.
static uint64_t hash_object(const struct audit_chains *c, const struct series_share *share, const json_t *object,
                            size_t *ret_n_bytes)
{
	SCOPED_PTR(free) char *text = json_is_object(object) ? json_dumps(object, JSON_COMPACT) : nullptr;
	*ret_n_bytes = text != nullptr ? strlen(text) : 0;
	return *ret_n_bytes > SMALL_BYTES ? siphash24(c->key, text, *ret_n_bytes) ^ share->id : 0;
}

static bool has_table(struct audit_chains *c)
{
	if (c->ends == nullptr && getrandom(c->key, sizeof c->key, 0) == sizeof c->key)
		c->ends = memory_array(AUDIT_CHAINS, sizeof *c->ends);
	return c->ends != nullptr;
}

// Returns true if a line of n bytes may have this base.
static bool may_continue(const struct series_set *set, const struct series *s, const struct chain_end *base, size_t n,
                         uint64_t now_s)
{
	const uint64_t file = s->last + series_is_due(s, n, now_s);
	const uint64_t reach = set->n_bytes > set->max_bytes / 8 ? (file - s->first) / 4 : 0;
	return base->first_file >= s->first && base->first_file + reach >= file;
}

// Formats the line with the difference in place of "after", and with the base, if there is one, in place of "before".
static char *format_short_line(json_t *line, json_t *diff, const struct chain_end *base)
{
	json_auto_t *shorter = json_copy(line);
	json_object_del(shorter, "after");
	if (base != nullptr) {
		json_object_del(shorter, "before");
		json_t *place = json_pack("[III]", (json_int_t)base->file, (json_int_t)base->offset, (json_int_t)base->entry);
		if (json_object_set_new(shorter, "base", place) != 0)
			return nullptr;
	}
	return json_object_set(shorter, "diff", diff) == 0 ? audit_format_line(shorter) : nullptr;
}

int audit_chains_append(struct audit_chains *c, struct series_set *set, struct series_share *share, json_t *line,
                        uint64_t now_s, struct error *err)
{
	json_t *before = json_object_get(line, "before");
	json_t *after = json_object_get(line, "after");
	size_t n_bytes = 0;
	const uint64_t old_hash = has_table(c) ? hash_object(c, share, before, &n_bytes) : 0;
	struct chain_end end = { .hash = c->ends != nullptr ? hash_object(c, share, after, &n_bytes) : 0,
		                     .entry = (uint64_t)json_integer_value(json_object_get(line, "entry")) };
	json_auto_t *diff = old_hash != 0 && end.hash != 0 ? json_diff_make(before, after) : nullptr;
	if (diff != nullptr && json_dumpb(diff, nullptr, 0, JSON_COMPACT) >= n_bytes)
		json_decref(TAKE(diff));
	char *text = nullptr;
	struct chain_end *base = diff != nullptr ? &c->ends[old_hash % AUDIT_CHAINS] : nullptr;
	if (base != nullptr && base->hash == old_hash &&
	    base->n_lines < MIN(MAX(n_bytes / BYTES_PER_LINE, LINES_MIN), LINES_MAX)) {
		text = format_short_line(line, diff, base);
		if (text != nullptr && may_continue(set, &share->series, base, strlen(text), now_s)) {
			end.first_file = base->first_file;
			end.n_lines = base->n_lines + 1;
		} else {
			free(TAKE(text));
		}
		base->hash = 0;
	}
	if (text == nullptr)
		text = diff != nullptr ? format_short_line(line, diff, nullptr) : audit_format_line(line);
	if (text == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const size_t n = strlen(text);
	const int code = series_set_append(set, share, text, n, false, now_s, err);
	free(text);
	end.file = (uint32_t)share->series.last;
	end.offset = share->series.last_bytes - n;
	end.first_file = end.n_lines > 0 ? end.first_file : end.file;
	if (code == 0 && end.hash != 0)
		c->ends[end.hash % AUDIT_CHAINS] = end;
	return code;
}

// ---- reading ----

static uint64_t get_item(const json_t *list, size_t i)
{
	return (uint64_t)json_integer_value(json_array_get(list, i));
}

// Returns the object that the line begins with, or NULL if a line of its chain is gone or damaged.
static json_t *rebuild_before(const struct series *s, json_t *line)
{
	json_auto_t *earlier = json_array(); // the latest first
	const json_t *base;
	while ((base = json_object_get(line, "base")) != nullptr && json_array_size(earlier) <= LINES_MAX) {
		SCOPED_PTR(free) char *text = series_get_line(s, get_item(base, 0), get_item(base, 1));
		line = text != nullptr ? json_loads(text, 0, nullptr) : nullptr;
		if (json_array_append_new(earlier, line) != 0 ||
		    (uint64_t)json_integer_value(json_object_get(line, "entry")) != get_item(base, 2))
			return nullptr;
	}
	const bool is_whole = json_object_get(line, "diff") == nullptr;
	json_auto_t *object = json_incref(json_object_get(line, is_whole ? "after" : "before"));
	for (size_t i = json_array_size(earlier) - is_whole; json_is_object(object) && i-- > 0;)
		if (!json_diff_apply(object, json_object_get(json_array_get(earlier, i), "diff")))
			return nullptr;
	return json_is_object(object) ? json_incref(object) : nullptr;
}

char *audit_chains_expand(const struct series *s, const char *text)
{
	json_auto_t *line = strstr(text, "\"diff\":[") != nullptr ? json_loads(text, 0, nullptr) : nullptr;
	json_auto_t *diff = json_incref(json_object_get(line, "diff"));
	json_auto_t *before = diff != nullptr ? rebuild_before(s, line) : nullptr;
	json_auto_t *after = json_deep_copy(before);
	if (after == nullptr || !json_diff_apply(after, diff))
		return nullptr;
	json_object_del(line, "base");
	json_object_del(line, "diff");
	if (json_object_set(line, "before", before) != 0 || json_object_set(line, "after", after) != 0)
		return nullptr;
	return audit_format_line(line);
}
