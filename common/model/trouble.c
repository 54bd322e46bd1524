#include "common/model/trouble.h"

#include <string.h>

#include "common/base/prose.h"
#include "common/model/conditions/conditions.h"
#include "common/model/stored_causes.h"

static uint32_t find(const struct trouble *items, uint32_t n, const char *what, const char *object)
{
	uint32_t i = 0;
	while (i < n && (strcmp(items[i].what, what) != 0 || strcmp(items[i].object, object) != 0))
		i++;
	return i;
}

const struct trouble *trouble_lookup_word(const struct trouble *items, uint32_t n, const char *what, const char *object)
{
	uint32_t i = find(items, n, what, object);
	return i < n ? &items[i] : nullptr;
}

const struct trouble *trouble_lookup(const struct trouble *items, uint32_t n, enum trouble_type type,
                                     const char *object)
{
	return trouble_lookup_word(items, n, fault_rows[type].word, object);
}

bool trouble_is(const struct trouble *t, enum trouble_type type)
{
	return strcmp(t->what, fault_rows[type].word) == 0;
}

bool trouble_vbegin(struct troubles *t, uint64_t now_ms, enum trouble_type type, const char *object,
                    const char *cause_format, va_list args)
{
	struct trouble new = { .since_ms = now_ms };
	text_format(new.what, sizeof new.what, "%s", fault_rows[type].word);
	text_format(new.object, sizeof new.object, "%s", object);
	prose_vformat(new.cause, sizeof new.cause, cause_format, args);
	uint32_t i = find(t->items, t->n, new.what, new.object);
	if (i == TROUBLES_MAX || (i < t->n && strcmp(t->items[i].cause, new.cause) == 0))
		return false;
	if (i < t->n)
		new.since_ms = t->items[i].since_ms;
	else
		t->n++;
	t->items[i] = new;
	return true;
}

bool trouble_begin(struct troubles *t, uint64_t now_ms, enum trouble_type type, const char *object,
                   const char *cause_format, ...)
{
	va_list args;
	va_start(args, cause_format);
	bool is_changed = trouble_vbegin(t, now_ms, type, object, cause_format, args);
	va_end(args);
	return is_changed;
}

bool trouble_end(struct troubles *t, enum trouble_type type, const char *object)
{
	uint32_t i = find(t->items, t->n, fault_rows[type].word, object);
	if (i == t->n)
		return false;
	t->n--;
	memmove(&t->items[i], &t->items[i + 1], (t->n - i) * sizeof *t->items);
	return true;
}

// ---- events ----

struct cluster_event trouble_make_begin_event(const struct trouble *t, const char *node)
{
	struct cluster_event e = {};
	text_format(e.what, sizeof e.what, "%s", t->what);
	text_format(e.object, sizeof e.object, "%s", node);
	prose_append(e.cause, sizeof e.cause, "[%s] %s", t->object, t->cause);
	return e;
}

struct cluster_event trouble_make_end_event(const struct trouble *t, const char *node, uint64_t lasted_ms)
{
	struct cluster_event e = {};
	text_format(e.what, sizeof e.what, "%s%s", t->what, TROUBLE_OVER);
	text_format(e.object, sizeof e.object, "%s", node);
	text_format(e.cause, sizeof e.cause, "[%s] after %llu ms", t->object, (unsigned long long)lasted_ms);
	return e;
}

bool trouble_read_event(const struct cluster_event *e, struct trouble *ret_trouble, bool *ret_is_over)
{
	struct trouble t = { .since_ms = e->time_ms };
	size_t n_what = strlen(e->what);
	const size_t n_over = sizeof TROUBLE_OVER - 1;
	bool is_over = n_what > n_over && strcmp(e->what + n_what - n_over, TROUBLE_OVER) == 0;
	n_what -= is_over ? n_over : 0;
	if (n_what >= TROUBLE_WHAT_BYTES || !cause_read_trouble_object(e->cause, t.object, sizeof t.object))
		return false;
	memcpy(t.what, e->what, n_what);
	*ret_trouble = t;
	*ret_is_over = is_over;
	return true;
}

void trouble_name_gateway(bool is_ip6, const char *name, char ret_object[NAME_BYTES])
{
	text_format(ret_object, NAME_BYTES, "IPv%d gateway %s", is_ip6 ? 6 : 4, name);
}

bool trouble_has_drained(const struct trouble *items, uint32_t n, const char *name)
{
	char object[NAME_BYTES];
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		trouble_name_gateway(is_ip6, name, object);
		const struct trouble *t = trouble_lookup(items, n, TROUBLE_GATEWAY_DRAINED, object);
		if (t != nullptr && cause_has_other_gateways(t->cause))
			return true;
	}
	return false;
}
