#include "manager/clients/documents/document_diff.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/prose.h"
#include "common/base/text.h"
#include "manager/clients/documents/json_values.h"

#define PATH_BYTES 320

const char *document_item_label(const json_t *item)
{
	static const char *const fields[] = { "name", "dip", "prefix", "by" };
	if (json_object_get(item, "direction") != nullptr) // many rules of a security group may have one prefix
		return nullptr;
	for (size_t i = 0; i < countof(fields); i++)
		if (json_is_string(json_object_get(item, fields[i])))
			return json_get_text(item, fields[i]);
	return json_string_value(item);
}

static void compare_values(json_t *changes, const char *path, json_t *from, json_t *to);

static void compare_objects(json_t *changes, const char *path, json_t *from, json_t *to)
{
	json_auto_t *keys = json_object();
	json_object_update(keys, from);
	json_object_update(keys, to);
	for (void *at = json_object_iter(keys); at != nullptr; at = json_object_iter_next(keys, at)) {
		const char *key = json_object_iter_key(at);
		char inner[PATH_BYTES] = "";
		prose_append(inner, sizeof inner, "%s%s%s", path, path[0] != '\0' ? "." : "", key);
		compare_values(changes, inner, json_object_get(from, key), json_object_get(to, key));
	}
}

// Returns the addresses that a list of backends has at several ports, as the keys of `repeated`.
static void find_repeated_dips(const json_t *list, json_t *repeated)
{
	json_auto_t *seen = json_object();
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *dip = json_get_text(json_array_get(list, i), "dip");
		if (dip[0] != '\0')
			json_object_set_new(json_object_get(seen, dip) != nullptr ? repeated : seen, dip, json_true());
	}
}

// Returns the item's label, which for a repeated address includes the port.
static const char *label_among(const json_t *item, const json_t *repeated, char buf[PATH_BYTES])
{
	const char *label = document_item_label(item);
	if (label == nullptr || json_object_get(repeated, label) == nullptr)
		return label;
	text_format(buf, PATH_BYTES, "%s%s%s:%u", strchr(label, ':') != nullptr ? "[" : "", label,
	            strchr(label, ':') != nullptr ? "]" : "", (unsigned)json_get_number(item, "port"));
	return buf;
}

// Maps each item's identity to its index. An item without a label is identified by its whole text, and a repeated
// identity gets a suffix.
static json_t *index_items(const json_t *list, const json_t *repeated)
{
	json_t *indexes = json_object();
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *item = json_array_get(list, i);
		char buf[PATH_BYTES];
		const char *label = label_among(item, repeated, buf);
		char *text = label == nullptr ? json_dumps(item, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY) : nullptr;
		json_auto_t *key = json_string(label != nullptr ? label : text);
		free(text);
		while (json_object_get(indexes, json_string_value(key)) != nullptr) {
			json_t *longer = json_sprintf("%s\n", json_string_value(key));
			json_decref(key);
			key = longer;
		}
		json_object_set_new(indexes, json_string_value(key), json_integer((json_int_t)i));
	}
	return indexes;
}

static json_t *lookup_item(const json_t *list, const json_t *indexes, const char *identity)
{
	const json_t *index = json_object_get(indexes, identity);
	return index != nullptr ? json_array_get(list, (size_t)json_integer_value(index)) : nullptr;
}

static void compare_lists(json_t *changes, const char *path, json_t *from, json_t *to)
{
	json_auto_t *repeated = json_object();
	find_repeated_dips(from, repeated);
	find_repeated_dips(to, repeated);
	json_auto_t *old = index_items(from, repeated);
	json_auto_t *now = index_items(to, repeated);
	json_auto_t *all = json_copy(old);
	json_object_update(all, now);
	for (void *at = json_object_iter(all); at != nullptr; at = json_object_iter_next(all, at)) {
		const char *identity = json_object_iter_key(at);
		json_t *before = lookup_item(from, old, identity);
		json_t *after = lookup_item(to, now, identity);
		char buf[PATH_BYTES];
		const char *label = label_among(after != nullptr ? after : before, repeated, buf);
		char inner[PATH_BYTES] = "";
		if (label != nullptr && strcmp(label, identity) == 0)
			prose_append(inner, sizeof inner, "%s[%s]", path, label);
		else
			prose_append(inner, sizeof inner, "%s[%d]", path, (int)json_integer_value(json_object_iter_value(at)));
		compare_values(changes, inner, before, after);
	}
}

// An object that comes or goes is shown field by field, unless it is an item of a list.
static bool is_compared_by_fields(const char *path, const json_t *from, const json_t *to)
{
	if (from != nullptr && to != nullptr)
		return json_is_object(from) && json_is_object(to);
	return json_is_object(from != nullptr ? from : to) && (path[0] == '\0' || path[strlen(path) - 1] != ']');
}

static void compare_values(json_t *changes, const char *path, json_t *from, json_t *to)
{
	if (from == to || json_equal(from, to))
		return;
	if (is_compared_by_fields(path, from, to))
		compare_objects(changes, path, from, to);
	else if (json_is_array(from) && json_is_array(to))
		compare_lists(changes, path, from, to);
	else
		json_array_append_new(changes, json_pack("{s:s, s:O?, s:O?}", "field", path, "from", from, "to", to));
}

json_t *document_diff(const json_t *from, const json_t *to)
{
	json_t *changes = json_array();
	compare_values(changes, "", (json_t *)from, (json_t *)to);
	return changes;
}

static void append_value(char *buf, const char *before, const json_t *value)
{
	char *text = json_is_string(value) ? nullptr : json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
	prose_append(buf, DOCUMENT_CHANGE_BYTES, "%s%s", before, text != nullptr ? text : json_string_value(value));
	free(text);
}

const char *document_format_change(const json_t *change, char buf[DOCUMENT_CHANGE_BYTES])
{
	const char *path = json_get_text(change, "field");
	const json_t *from = json_given(change, "from");
	const json_t *to = json_given(change, "to");
	buf[0] = '\0';
	if (from != nullptr && to != nullptr) {
		prose_append(buf, DOCUMENT_CHANGE_BYTES, "%s", path);
		append_value(buf, ": ", from);
		append_value(buf, " -> ", to);
		return buf;
	}
	const json_t *value = to != nullptr ? to : from;
	prose_append(buf, DOCUMENT_CHANGE_BYTES, "%c %s", to != nullptr ? '+' : '-', path);
	const bool is_in_path = json_is_string(value) && path[0] != '\0' && path[strlen(path) - 1] == ']';
	if (value != nullptr && !is_in_path)
		append_value(buf, ": ", value);
	return buf;
}
