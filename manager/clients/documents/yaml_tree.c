#include "manager/clients/documents/yaml_tree.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/json/json_reader.h"
#include "manager/clients/documents/yaml_source.h"

#define STANDARD_TAG "tag:yaml.org,2002:"
#define BYTES_PER_VALUE 64 // an alias of a long string counts as several values
#define PREVIEW_EVENTS 200000

// A list or mapping that has begun and not ended.
struct level {
	json_t *container; // owned
	json_t *key; // owned: the key of the next value, or NULL if a key comes next
	json_t *anchor; // owned: its name, or NULL
	bool is_split; // a list whose elements are handed over, not kept
	size_t n_elements;
	uint64_t n_values_before;
	uint64_t n_pools; // keys "dips" within it, with aliases expanded
	uint64_t path_hash;
	// For a split list, the counts of the tree when its current element began:
	uint64_t n_values_held;
	uint32_t n_places_held;
};

// Where a value stands in the text.
struct place {
	uint64_t path_hash;
	uint32_t line;
	uint32_t column;
};

struct tree {
	struct yaml_source source;
	struct level levels[YAML_DEPTH_MAX + 1]; // the first is the list of the documents
	uint32_t depth;
	json_t *anchors; // by name: [value, how many values it holds, how many pools]
	uint64_t n_values; // that were not handed over yet
	uint64_t n_aliased;
	uint64_t n_aliased_pools;
	struct place *places; // of those values
	uint32_t n_places;
	uint32_t places_capacity;
	yaml_mark_t mark; // of the event
	document_part_fn take;
	void *user;
	struct error *err;
};

static int fail_at_mark(const struct tree *t, enum error_code code, const char *what, const char *detail)
{
	return error_set(t->err, code, "line %zu, column %zu: %s%.60s", t->mark.line + 1, t->mark.column + 1, what, detail);
}

static int no_memory(const struct tree *t)
{
	return error_set(t->err, ERR_NO_MEMORY, "out of memory");
}

// ---- from a field's path to its line ----

// Hashes like FNV-1a, so that the hash of a path continues its parent's hash. Dots do not count.
static uint64_t hash_char(uint64_t hash, char c)
{
	return c == '.' ? hash : (hash ^ (uint8_t)c) * 0x100000001b3;
}

static uint64_t hash_number(uint64_t hash, size_t n)
{
	return hash_char(n < 10 ? hash : hash_number(hash, n / 10), (char)('0' + n % 10));
}

// The first document has no index in its path, since it may be the only one.
static bool has_index(const struct tree *t, const struct level *l)
{
	return json_is_array(l->container) && (l > t->levels || l->n_elements > 0);
}

static uint64_t hash_next_path(const struct tree *t)
{
	const struct level *l = &t->levels[t->depth];
	uint64_t hash = l->path_hash;
	for (const char *c = json_string_value(l->key); c != nullptr && *c != '\0'; c++)
		hash = hash_char(hash, *c);
	return has_index(t, l) ? hash_char(hash_number(hash_char(hash, '['), l->n_elements), ']') : hash;
}

static bool wants_key(const struct tree *t)
{
	return json_is_object(t->levels[t->depth].container) && t->levels[t->depth].key == nullptr;
}

static int note_place(struct tree *t)
{
	struct place *places = memory_grow(t->places, t->n_places, &t->places_capacity, sizeof *places);
	if (places == nullptr)
		return no_memory(t);
	t->places = places;
	places[t->n_places++] =
		(struct place){ hash_next_path(t), (uint32_t)t->mark.line + 1, (uint32_t)t->mark.column + 1 };
	return 0;
}

// Prefixes the error with the line and column of the longest known path that its text begins with.
static int locate_error(const struct tree *t)
{
	const struct place *found = nullptr;
	uint64_t hash = 0;
	for (const char *c = t->err->text; *c != '\0' && *c != ':'; c++) {
		hash = hash_char(hash, *c);
		const bool ends_step = strchr(":.[", c[1]) != nullptr;
		for (uint32_t i = 0; ends_step && i < t->n_places; i++)
			found = t->places[i].path_hash == hash ? &t->places[i] : found;
	}
	return found != nullptr ? error_prefix(t->err, "line %u, column %u: ", found->line, found->column) : t->err->code;
}

// ---- building ----

static int hand_over(struct tree *t, json_t *value)
{
	char path[JSON_PATH_BYTES] = "";
	size_t n = 0;
	for (const struct level *l = t->levels; l <= &t->levels[t->depth]; l++, n = strlen(path)) {
		if (l->key != nullptr)
			text_format(path + n, sizeof path - n, "%s%s", n > 0 ? "." : "", json_string_value(l->key));
		else if (has_index(t, l))
			text_format(path + n, sizeof path - n, "[%zu]", l->n_elements);
	}
	text_copy(path + n, sizeof path - n, n > 0 ? "." : "");
	if (t->take(&(struct document_part){ value, path, t->depth > 1 }, t->user, t->err) != 0)
		return locate_error(t);
	t->n_values = t->levels[t->depth].n_values_held;
	t->n_places = t->levels[t->depth].n_places_held;
	yaml_source_end_document(&t->source, t->mark);
	return 0;
}

// Resolves "<<: *other", or a list of such aliases: the mapping inherits each key that it does not set itself.
static int apply_merge_key(const struct tree *t, json_t *mapping)
{
	json_auto_t *others = json_incref(json_object_get(mapping, "<<"));
	json_object_del(mapping, "<<");
	const size_t n = json_is_array(others) ? json_array_size(others) : others != nullptr;
	for (size_t i = 0; i < n; i++)
		if (json_object_update_missing(mapping, json_is_array(others) ? json_array_get(others, i) : others) != 0)
			return fail_at_mark(t, ERR_INVALID, "\"<<\" takes mappings only", "");
	return 0;
}

// Adds an element, a key or a value to the innermost open list or mapping. Takes ownership of `value`.
static int add_value(struct tree *t, json_t *value)
{
	struct level *l = &t->levels[t->depth];
	if (value == nullptr)
		return no_memory(t);
	if (json_is_array(l->container)) {
		int code = 0;
		if (l->is_split)
			code = hand_over(t, value);
		else if (json_array_append(l->container, value) != 0)
			code = no_memory(t);
		json_decref(value);
		l->n_elements++;
		return code;
	}
	if (l->key != nullptr) {
		const int failed = json_object_set_new_nocheck(l->container, json_string_value(l->key), value);
		json_decref(l->key);
		l->key = nullptr;
		return failed == 0 ? 0 : no_memory(t);
	}
	l->key = value;
	if (!json_is_string(value))
		return fail_at_mark(t, ERR_INVALID,
		                    "a key must be a string; is this an unrendered template, or are quotes missing?", "");
	if (json_object_get(l->container, json_string_value(value)) != nullptr)
		return fail_at_mark(t, ERR_INVALID, "duplicate key ", json_string_value(value));
	return 0;
}

static int keep_anchor(struct tree *t, const char *anchor, json_t *value, uint64_t n_values, uint64_t n_pools)
{
	if (anchor == nullptr || value == nullptr)
		return 0;
	json_t *kept = json_pack("[O, I, I]", value, (json_int_t)n_values, (json_int_t)n_pools);
	return json_object_set_new(t->anchors, anchor, kept) == 0 ? 0 : no_memory(t);
}

static int keep_scalar(struct tree *t, const yaml_event_t *e, json_t *value)
{
	t->n_values += e->data.scalar.length / BYTES_PER_VALUE;
	t->levels[t->depth].n_pools += strcmp((const char *)e->data.scalar.value, "dips") == 0;
	return keep_anchor(t, (const char *)e->data.scalar.anchor, value, 1 + e->data.scalar.length / BYTES_PER_VALUE, 0);
}

static bool is_one_of(const char *text, const char *a, const char *b, const char *c)
{
	return strcmp(text, a) == 0 || strcmp(text, b) == 0 || strcmp(text, c) == 0;
}

static json_t *make_plain(const char *text)
{
	uint64_t n;
	const char *digits = text + (text[0] == '-');
	if (is_one_of(text, "true", "True", "TRUE") || is_one_of(text, "false", "False", "FALSE"))
		return json_boolean(strlen(text) == 4);
	if (is_one_of(text, "null", "~", "") || is_one_of(text, "Null", "NULL", ""))
		return json_null();
	if ((digits[0] != '0' || digits[1] == '\0') && text_parse_u64(digits, 0, INT64_MAX, &n))
		return json_integer(digits == text ? (json_int_t)n : -(json_int_t)n);
	return json_string(text);
}

// Returns "int" for the tag !!int, and "" for a tag that is not standard.
static const char *standard_name(const char *tag)
{
	return strncmp(tag, STANDARD_TAG, strlen(STANDARD_TAG)) == 0 ? tag + strlen(STANDARD_TAG) : "";
}

static int fail_tag(const struct tree *t, const char *tag)
{
	const char *name = standard_name(tag);
	return name[0] != '\0' ? fail_at_mark(t, ERR_INVALID, "unsupported tag !!", name)
	                       : fail_at_mark(t, ERR_INVALID, "unsupported tag ", tag);
}

// A template leaves a value blank when its variable is misspelt. If these keys then counted as absent, a rule would
// admit more than was meant.
static bool needs_value(const char *key)
{
	return key != nullptr && (strcmp(key, "ports") == 0 || strcmp(key, "protocol") == 0);
}

static int take_scalar(struct tree *t, const yaml_event_t *e)
{
	const char *text = (const char *)e->data.scalar.value;
	const char *tag = (const char *)e->data.scalar.tag;
	const char *key = json_string_value(t->levels[t->depth].key);
	bool is_plain = e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
	if (tag != nullptr && strcmp(tag, "!") == 0) { // libyaml's emitter marks a quoted number or flag like this
		is_plain = text[0] != '\0';
	} else if (tag != nullptr) {
		const char *name = standard_name(tag);
		is_plain = is_one_of(name, "int", "float", "bool") || strcmp(name, "null") == 0;
		if (!is_plain && strcmp(name, "str") != 0 && strcmp(name, "merge") != 0)
			return fail_tag(t, tag);
	}
	if (strlen(text) != e->data.scalar.length)
		return fail_at_mark(t, ERR_INVALID, "a string contains \\0 after ", text);
	if (is_plain && tag == nullptr && text[0] == '\0' && needs_value(key))
		return fail_at_mark(t, ERR_INVALID, "expected a value or null, got nothing for ", key);
	json_auto_t *value = is_plain && !wants_key(t) ? make_plain(text) : json_string(text);
	if (t->depth == 0 && json_is_null(value)) // a document of comments only, or a "---" at the end
		return 0;
	TRY(keep_scalar(t, e, value));
	return add_value(t, TAKE(value));
}

// Counts the values that an alias stands for. *ret_value is borrowed.
static int expand_alias(struct tree *t, const yaml_event_t *e, json_t **ret_value)
{
	const char *name = (const char *)e->data.alias.anchor;
	const json_t *kept = json_object_get(t->anchors, name);
	if (kept == nullptr)
		return fail_at_mark(t, ERR_INVALID, "there is no anchor &", name);
	const uint64_t n = (uint64_t)json_integer_value(json_array_get(kept, 1));
	const uint64_t n_pools = (uint64_t)json_integer_value(json_array_get(kept, 2));
	t->levels[t->depth].n_pools += n_pools;
	t->n_aliased_pools += n_pools;
	t->n_values += n - 1;
	t->n_aliased += n;
	*ret_value = json_array_get(kept, 0);
	if (t->n_aliased_pools > YAML_ALIASED_POOLS_MAX)
		return fail_at_mark(t, ERR_LIMIT, "the aliases expand to more than 160,000 endpoints and SNAT blocks", "");
	if (t->n_aliased > YAML_ALIASED_MAX)
		return fail_at_mark(t, ERR_LIMIT, "the aliases expand to more than 4 million values", "");
	return 0;
}

// Returns true if the list that begins here holds documents (struct document_part). A list within an anchored mapping
// does not count, because the anchor needs its whole value.
static bool is_list_of_documents(const struct tree *t)
{
	const struct level *l = &t->levels[t->depth];
	if (t->depth == 0)
		return l->is_split;
	if (t->depth > 2 || !l[-1].is_split || l->anchor != nullptr || l->key == nullptr ||
	    !json_text_is_bundle_list(json_string_value(l->key)))
		return false;
	const char *first = json_object_iter_key(json_object_iter(l->container));
	return first == nullptr || json_text_is_bundle_key(first);
}

// Opens a list or mapping. Takes ownership of `container`.
static int push_level(struct tree *t, json_t *container, const yaml_event_t *e)
{
	const bool is_list = e->type == YAML_SEQUENCE_START_EVENT;
	const char *anchor = (const char *)(is_list ? e->data.sequence_start.anchor : e->data.mapping_start.anchor);
	const char *tag = (const char *)(is_list ? e->data.sequence_start.tag : e->data.mapping_start.tag);
	if (t->depth == YAML_DEPTH_MAX) {
		json_decref(container);
		return fail_at_mark(t, ERR_LIMIT, "the document is nested too deeply (more than 32 levels)", "");
	}
	const struct level l = { .container = container,
		                     .anchor = json_string(anchor),
		                     .is_split = is_list && anchor == nullptr && is_list_of_documents(t),
		                     .n_values_before = t->n_values,
		                     .path_hash = hash_next_path(t) };
	t->levels[++t->depth] = l;
	if (container == nullptr || (anchor != nullptr && l.anchor == nullptr))
		return no_memory(t);
	return tag == nullptr || strcmp(standard_name(tag), is_list ? "seq" : "map") == 0 ? 0 : fail_tag(t, tag);
}

// Closes the innermost list or mapping. The caller owns *ret_container, also after a failure.
static int pop_level(struct tree *t, json_t **ret_container)
{
	const struct level l = t->levels[t->depth--];
	json_auto_t *anchor = l.anchor;
	*ret_container = l.container;
	t->levels[t->depth].n_pools += l.n_pools;
	if (json_is_object(l.container))
		TRY(apply_merge_key(t, l.container));
	return keep_anchor(t, json_string_value(anchor), l.container, t->n_values - l.n_values_before + 1, l.n_pools);
}

static bool is_start(const yaml_event_t *e)
{
	return e->type == YAML_SEQUENCE_START_EVENT || e->type == YAML_MAPPING_START_EVENT;
}

static bool is_end(const yaml_event_t *e)
{
	return e->type == YAML_SEQUENCE_END_EVENT || e->type == YAML_MAPPING_END_EVENT;
}

static bool is_value(const yaml_event_t *e)
{
	return is_start(e) || e->type == YAML_SCALAR_EVENT || e->type == YAML_ALIAS_EVENT;
}

static int build_event(struct tree *t, const yaml_event_t *e)
{
	struct level *l = &t->levels[t->depth];
	json_t *value = nullptr;
	if (e->type == YAML_STREAM_START_EVENT)
		return yaml_source_check_breaks(&t->source, t->err);
	if (is_end(e)) {
		json_auto_t *container = nullptr;
		TRY(pop_level(t, &container));
		return add_value(t, TAKE(container));
	}
	if (!is_value(e))
		return 0;
	l->n_values_held = t->n_values++;
	l->n_places_held = t->n_places;
	if (!wants_key(t))
		TRY(note_place(t));
	if (e->type == YAML_ALIAS_EVENT)
		TRY(expand_alias(t, e, &value));
	if (t->n_values > DOCUMENT_VALUES_MAX)
		return fail_at_mark(t, ERR_LIMIT, DOCUMENT_TOO_MANY_VALUES,
		                    t->n_aliased > 0 ? " with its aliases expanded" : "");
	if (json_array_size(l->container) + json_object_size(l->container) >= YAML_ENTRIES_MAX)
		return fail_at_mark(t, ERR_LIMIT, "a list or mapping has more than 32,768 entries", "");
	if (is_start(e))
		return push_level(t, e->type == YAML_SEQUENCE_START_EVENT ? json_array() : json_object(), e);
	return value != nullptr ? add_value(t, json_incref(value)) : take_scalar(t, e);
}

// Counts as build_event does, with null for each value.
static int count_event(struct tree *t, const yaml_event_t *e)
{
	json_t *unused;
	t->n_values += is_value(e);
	if (is_start(e))
		return push_level(t, json_null(), e);
	if (is_end(e))
		return pop_level(t, &unused);
	if (e->type == YAML_ALIAS_EVENT)
		return expand_alias(t, e, &unused);
	return e->type == YAML_SCALAR_EVENT ? keep_scalar(t, e, json_null()) : 0;
}

static int walk_events(struct tree *t, const char *text, size_t n, int (*on_event)(struct tree *, const yaml_event_t *),
                       size_t max_events)
{
	TRY(yaml_source_init(&t->source, text, n, t->err));
	t->anchors = json_object();
	int code = 0;
	for (bool is_over = false; code == 0 && !is_over;) {
		yaml_event_t e;
		code = yaml_source_next(&t->source, &e, t->err);
		t->mark = e.start_mark;
		if (code == 0)
			code = on_event(t, &e);
		is_over = e.type == YAML_STREAM_END_EVENT || --max_events == 0;
		yaml_event_delete(&e);
	}
	for (; t->depth > 0; t->depth--) {
		json_decref(t->levels[t->depth].container);
		json_decref(t->levels[t->depth].key);
		json_decref(t->levels[t->depth].anchor);
	}
	json_decref(t->anchors);
	yaml_source_fini(&t->source);
	return code;
}

// A small file can spread its aliases over many valid documents. Counting the aliases first saves reading millions of
// values before the refusal.
static int preview_aliases(const char *text, size_t n, struct error *err)
{
	struct error found = {};
	struct tree t = { .err = &found };
	if (memchr(text, '*', n) != nullptr && memchr(text, '&', n) != nullptr)
		(void)walk_events(&t, text, n, count_event, PREVIEW_EVENTS);
	const bool is_past = t.n_aliased > YAML_ALIASED_MAX || t.n_aliased_pools > YAML_ALIASED_POOLS_MAX;
	return is_past ? error_set(err, ERR_LIMIT, "%s", found.text) : 0;
}

static void tree_fini(struct tree *t)
{
	json_decref(t->levels[0].container);
	memory_free(t->places);
}

int yaml_tree_parse(const char *text, size_t n, bool splits, document_part_fn take, void *user, struct error *err)
{
	json_t *documents = json_array();
	SCOPED(tree_fini)
	struct tree t = {
		.levels[0] = { .container = documents, .is_split = splits }, .take = take, .user = user, .err = err
	};
	if (documents == nullptr)
		return no_memory(&t);
	TRY(preview_aliases(text, n, err));
	TRY(walk_events(&t, text, n, build_event, SIZE_MAX));
	if (t.levels[0].n_elements == 0)
		return error_set(err, ERR_INVALID, "is empty, or has only comments or null");
	json_t *root = json_array_size(documents) == 1 ? json_array_get(documents, 0) : documents;
	if (!splits && take(&(struct document_part){ root, "", false }, user, err) != 0)
		return locate_error(&t);
	return 0;
}

static int take_root(const struct document_part *part, void *user, struct error *err)
{
	*(json_t **)user = json_incref(part->root);
	return 0;
}

int yaml_tree_read(const char *text, size_t n, json_t **ret_root, struct error *err)
{
	return yaml_tree_parse(text, n, false, take_root, (void *)ret_root, err);
}

// ---- keys ----

int yaml_tree_visit_keys(const char *text, size_t n, yaml_key_fn visit, void *user)
{
	struct {
		bool is_mapping;
		bool wants_key;
		uint32_t n_mappings; // this one and those around it
	} levels[YAML_DEPTH_MAX + 1] = {};
	uint32_t depth = 0;
	struct yaml_source source;
	TRY(yaml_source_init(&source, text, n, nullptr));
	int code = 0;
	size_t n_values = 0;
	for (bool is_over = false; code == 0 && !is_over;) {
		yaml_event_t e;
		code = yaml_source_next(&source, &e, nullptr);
		const bool is_mapping = e.type == YAML_MAPPING_START_EVENT;
		const bool is_key = is_value(&e) && levels[depth].wants_key;
		is_over = e.type == YAML_STREAM_END_EVENT;
		if (e.type == YAML_SCALAR_EVENT && is_key)
			is_over = !visit((const char *)e.data.scalar.value, levels[depth].n_mappings == 1, user);
		if (is_value(&e))
			levels[depth].wants_key = levels[depth].is_mapping && !is_key;
		if (is_start(&e)) {
			levels[depth + 1].is_mapping = levels[depth + 1].wants_key = is_mapping;
			levels[depth + 1].n_mappings = levels[depth].n_mappings + is_mapping;
			depth++;
		}
		depth -= is_end(&e);
		n_values += is_value(&e);
		if (depth == YAML_DEPTH_MAX || (e.type == YAML_ALIAS_EVENT && is_key))
			code = ERR_INVALID;
		else if (n_values > DOCUMENT_VALUES_MAX)
			code = ERR_LIMIT;
		yaml_event_delete(&e);
	}
	yaml_source_fini(&source);
	return code;
}
