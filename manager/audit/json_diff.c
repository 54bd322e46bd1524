#include "manager/audit/json_diff.h"

#define LOOK_AHEAD 32 // items that are skipped in both lists together, in search of an item that they share

struct differ {
	json_t *steps;
	json_t *path;
	bool has_failed;
};

static void diff_values(struct differ *d, json_t *before, json_t *after);

// Takes ownership of `step`, which is a key or an index.
static void diff_below(struct differ *d, json_t *step, json_t *before, json_t *after)
{
	d->has_failed |= json_array_append_new(d->path, step) != 0;
	diff_values(d, before, after);
	json_array_remove(d->path, json_array_size(d->path) - 1);
}

static json_t *make_slice(const json_t *list, size_t first, size_t n)
{
	json_t *slice = json_array();
	for (size_t i = first; i < first + n; i++)
		json_array_append(slice, json_array_get(list, i));
	return slice;
}

// The part of a list that is still to be compared.
struct rest {
	const json_t *list;
	size_t at;
	size_t end;
};

// Finds how many items of each list precede the next item that both have. Returns false if none is near.
static bool find_shared_item(struct rest a, struct rest b, size_t *ret_n_a, size_t *ret_n_b)
{
	for (size_t n = 0; n <= LOOK_AHEAD; n++) {
		for (size_t i = 0; i <= n; i++) {
			if (a.at + i < a.end && b.at + n - i < b.end &&
			    json_equal(json_array_get(a.list, a.at + i), json_array_get(b.list, b.at + n - i))) {
				*ret_n_a = i;
				*ret_n_b = n - i;
				return true;
			}
		}
	}
	return false;
}

static void diff_lists(struct differ *d, const json_t *before, const json_t *after)
{
	struct rest a = { before, 0, json_array_size(before) };
	struct rest b = { after, 0, json_array_size(after) };
	while (a.end > 0 && b.end > 0 && json_equal(json_array_get(before, a.end - 1), json_array_get(after, b.end - 1))) {
		a.end--;
		b.end--;
	}
	while (a.at < a.end || b.at < b.end) {
		size_t n_a = a.end - a.at;
		size_t n_b = b.end - b.at;
		const size_t n_shared = find_shared_item(a, b, &n_a, &n_b) ? 1 : 0;
		for (size_t i = 0; n_a == n_b && i < n_a; i++)
			diff_below(d, json_integer((json_int_t)b.at + (json_int_t)i), json_array_get(before, a.at + i),
			           json_array_get(after, b.at + i));
		if (n_a != n_b)
			d->has_failed |=
				json_array_append_new(d->steps, json_pack("{s:o, s:I, s:o, s:o}", "path", json_copy(d->path), "at",
			                                              (json_int_t)b.at, "removed", make_slice(before, a.at, n_a),
			                                              "added", make_slice(after, b.at, n_b))) != 0;
		a.at += n_a + n_shared;
		b.at += n_b + n_shared;
	}
}

static void diff_values(struct differ *d, json_t *before, json_t *after)
{
	const char *key;
	json_t *value;
	if (json_equal(before, after))
		return;
	if (json_is_array(before) && json_is_array(after)) {
		diff_lists(d, before, after);
	} else if (json_is_object(before) && json_is_object(after)) {
		json_object_foreach(before, key, value) diff_below(d, json_string(key), value, json_object_get(after, key));
		json_object_foreach(after, key, value)
		{
			if (json_object_get(before, key) == nullptr)
				diff_below(d, json_string(key), nullptr, value);
		}
	} else {
		json_t *step = json_pack("{s:o, s:O*, s:O*}", "path", json_copy(d->path), "old", before, "new", after);
		d->has_failed |= json_array_append_new(d->steps, step) != 0;
	}
}

json_t *json_diff_make(json_t *before, json_t *after)
{
	json_auto_t *steps = json_array();
	json_auto_t *path = json_array();
	struct differ d = { steps, path, false };
	diff_values(&d, before, after);
	return d.has_failed ? nullptr : json_incref(steps);
}

// ---- applying ----

static json_t *get_member(const json_t *parent, const json_t *step)
{
	return json_is_string(step) ? json_object_get(parent, json_string_value(step))
	                            : json_array_get(parent, (size_t)json_integer_value(step));
}

static bool splice_list(json_t *list, size_t at, const json_t *removed, const json_t *added)
{
	for (size_t i = 0; i < json_array_size(removed); i++)
		if (!json_equal(json_array_get(list, at), json_array_get(removed, i)) || json_array_remove(list, at) != 0)
			return false;
	for (size_t i = 0; i < json_array_size(added); i++)
		if (json_array_insert_new(list, at + i, json_deep_copy(json_array_get(added, i))) != 0)
			return false;
	return true;
}

static bool apply_step(json_t *object, const json_t *step)
{
	const json_t *path = json_object_get(step, "path");
	const json_t *at = json_object_get(step, "at");
	const json_t *old = json_object_get(step, "old");
	const json_t *new = json_object_get(step, "new");
	const json_t *last = nullptr;
	json_t *parent = nullptr;
	json_t *value = object;
	for (size_t i = 0; i < json_array_size(path); i++) {
		last = json_array_get(path, i);
		parent = value;
		value = get_member(parent, last);
	}
	if (at != nullptr)
		return splice_list(value, (size_t)json_integer_value(at), json_object_get(step, "removed"),
		                   json_object_get(step, "added"));
	if (value != old && !json_equal(value, old))
		return false;
	if (!json_is_string(last))
		return json_array_set_new(parent, (size_t)json_integer_value(last), json_deep_copy(new)) == 0;
	if (new == nullptr)
		return json_object_del(parent, json_string_value(last)) == 0;
	return json_object_set_new(parent, json_string_value(last), json_deep_copy(new)) == 0;
}

bool json_diff_apply(json_t *object, const json_t *steps)
{
	for (size_t i = 0; i < json_array_size(steps); i++)
		if (!apply_step(object, json_array_get(steps, i)))
			return false;
	return json_is_array(steps);
}
