#include "manager/clients/api/tenants/usage_sums.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "manager/audit/usage_json.h"

// A copy of a row.
struct usage_term {
	const char *key; // of its item, which owns the text
	uint64_t host; // a hash of the name
	uint64_t id;
	struct usage_counts counts;
};

void usage_sums_fini(struct usage_sums *s)
{
	json_decref(s->items);
	memory_free(s->terms);
}

static int compare_subjects(const void *left, const void *right)
{
	const struct usage_term *a = left;
	const struct usage_term *b = right;
	if (a->key != b->key)
		return strcmp(a->key, b->key);
	if (a->host != b->host)
		return a->host < b->host ? -1 : 1;
	return (a->id > b->id) - (a->id < b->id);
}

// Sorts the terms, and leaves the largest copy of each row.
static void merge_copies(struct usage_sums *s)
{
	uint32_t n = 0;
	if (s->n > 0)
		qsort(s->terms, s->n, sizeof *s->terms, compare_subjects);
	for (uint32_t i = 0; i < s->n; i++) {
		const struct usage_term *term = &s->terms[i];
		if (n == 0 || compare_subjects(&s->terms[n - 1], term) != 0)
			s->terms[n++] = *term;
		else if (usage_counts_bytes(&term->counts) > usage_counts_bytes(&s->terms[n - 1].counts))
			s->terms[n - 1] = *term;
	}
	s->n = n;
}

// Returns the key of the subject's item, and adds that item if it is new. Returns NULL if out of memory.
static const char *find_item(struct usage_sums *s, const struct usage_subject *subject)
{
	char key[sizeof *subject];
	text_format(key, sizeof key, "%s\t%s\t%s", subject->tenant, s->is_by_vm ? subject->vm : "",
	            s->is_by_vm ? subject->address : "");
	if (s->items == nullptr)
		s->items = json_object();
	if (json_object_get(s->items, key) == nullptr)
		json_object_set_new(s->items, key,
		                    json_pack("{s:s, s:s*, s:s*}", "tenant", subject->tenant, "vm",
		                              s->is_by_vm ? subject->vm : nullptr, "address",
		                              s->is_by_vm ? subject->address : nullptr));
	return json_object_iter_key(json_object_iter_at(s->items, key));
}

// The array grows unless a merge frees half of it, so that merges stay rare.
static bool make_room(struct usage_sums *s)
{
	if (s->n < s->capacity)
		return true;
	merge_copies(s);
	if (s->n < s->capacity / 2)
		return true;
	struct usage_term *terms = memory_grow(s->terms, s->capacity, &s->capacity, sizeof *terms);
	if (terms != nullptr)
		s->terms = terms;
	return terms != nullptr;
}

void usage_sums_add(struct usage_sums *s, const struct usage_row *row)
{
	if (row->since_ms < s->period.since_ms || row->since_ms >= s->period.until_ms)
		return;
	if (s->tenant != nullptr && strcmp(row->subject.tenant, s->tenant) != 0)
		return;
	const char *key = find_item(s, &row->subject);
	if (key == nullptr || !make_room(s)) {
		s->is_out_of_memory = true;
		return;
	}
	s->terms[s->n++] = (struct usage_term){ key, hash_bytes(row->host, strlen(row->host), 0), row->id, row->counts };
}

json_t *usage_sums_finish(struct usage_sums *s)
{
	json_t *list = s->is_out_of_memory ? nullptr : json_array();
	merge_copies(s);
	for (uint32_t i = 0; list != nullptr && i < s->n;) {
		const char *key = s->terms[i].key;
		struct usage_counts sum = {};
		for (; i < s->n && s->terms[i].key == key; i++)
			usage_counts_add(&sum, &s->terms[i].counts);
		json_array_append(list, usage_json_put_counts(json_object_get(s->items, key), &sum));
	}
	return list;
}
