#include "manager/clients/api/audit/audit_window.h"

#include <string.h>

#include "common/base/memory.h"
#include "manager/clients/api/base/page.h"
#include "manager/audit/audit_key.h"

struct audit_window_item {
	char key[AUDIT_KEY_BYTES];
	json_t *record;
	size_t n_bytes;
};

int audit_window_init(struct audit_window *w, struct audit_page *wanted, uint32_t limit, const char *cursor,
                      struct error *err)
{
	*w = (struct audit_window){ .wanted = wanted, .limit = limit };
	if (cursor[0] != '\0') {
		text_format(wanted->first, sizeof wanted->first, "%.*s", AUDIT_KEY_BYTES - 1, cursor);
		if (!audit_key_is_valid(wanted->first) ||
		    !text_parse_u64(cursor + AUDIT_KEY_BYTES - 1, 0, UINT32_MAX, &w->n_before))
			return error_set(err, ERR_INVALID, "cursor: must be the `next` of a page of this list");
		wanted->since_ms = 0; // a relative `since` has moved on since the first page
	}
	w->items = memory_array(limit + 1, sizeof *w->items);
	return w->items != nullptr ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
}

static void trim(struct audit_window *w)
{
	while (w->n > w->limit || (w->n > 1 && w->n_bytes > AUDIT_WINDOW_BYTES)) {
		const struct audit_window_item *last = &w->items[--w->n];
		memcpy(w->wanted->last, last->key, sizeof last->key);
		w->has_more = true;
		w->n_bytes -= last->n_bytes;
		json_decref(last->record);
	}
}

void audit_window_consider(struct audit_window *w, const char *key, json_t *record, size_t n_bytes)
{
	if (strcmp(key, w->wanted->first) == 0 && w->n_skipped++ < w->n_before)
		return;
	if (w->has_more && strcmp(key, w->wanted->last) >= 0)
		return;
	uint32_t i = w->n;
	while (i > 0 && strcmp(w->items[i - 1].key, key) > 0)
		i--;
	if (i > 0 && audit_key_is_of_change(key) && strcmp(w->items[i - 1].key, key) == 0)
		return;
	memmove(&w->items[i + 1], &w->items[i], (w->n++ - i) * sizeof *w->items);
	w->items[i] = (struct audit_window_item){ .record = json_incref(record), .n_bytes = n_bytes };
	memcpy(w->items[i].key, key, AUDIT_KEY_BYTES);
	w->n_bytes += n_bytes;
	trim(w);
}

json_t *audit_window_finish(struct audit_window *w)
{
	char next[2 * AUDIT_KEY_BYTES] = "";
	const char *key = w->wanted->last;
	uint64_t n_before = strcmp(key, w->wanted->first) == 0 ? w->n_before : 0;
	json_t *items = json_array();
	for (uint32_t i = 0; i < w->n; i++) {
		n_before += strcmp(w->items[i].key, key) == 0;
		json_array_append_new(items, w->items[i].record);
	}
	if (w->has_more)
		text_format(next, sizeof next, "%s%llu", key, (unsigned long long)n_before);
	memory_free(w->items);
	return page_make(items, next);
}
