#include "manager/cli/documents/yaml_tree.h"

#include <string.h>
#include <yaml.h>

#include "common/base/text.h"
#include "common/io/json_reader.h"

// Between brackets libyaml takes no plain value that begins or ends with a colon, as ::/0 and 2001:db8:: do. It gets a noncharacter of Unicode in the
// place of such a colon, so columns stay as they are.
#define MASK "\xef\xb7\x90"
#define MASK_BYTES (sizeof MASK - 1)

struct input {
	const char *text;
	size_t n;
	size_t at;
};

static bool is_masked(const struct input *in, size_t i)
{
	const char *c = in->text + i;
	if (i == 0 || i + 1 == in->n || c[0] != ':' || c[-1] == '\0' || c[1] == '\0')
		return false;
	return (c[1] == ':' && strchr(" \t\n[{,", c[-1]) != NULL) || (c[-1] == ':' && strchr(",]}", c[1]) != NULL);
}

// libyaml asks for kilobytes at a time.
static int read_input(void *data, unsigned char *buffer, size_t room, size_t *ret_n)
{
	struct input *in = data;
	unsigned char *end = buffer;
	for (; in->at < in->n && (size_t)(end - buffer) + MASK_BYTES <= room; in->at++) {
		if (is_masked(in, in->at))
			end = mempcpy(end, MASK, MASK_BYTES);
		else
			*end++ = (unsigned char)in->text[in->at];
	}
	*ret_n = (size_t)(end - buffer);
	return 1;
}

static void unmask(char *text)
{
	for (const char *from = text; *from != '\0'; from++, text++) {
		if (strncmp(from, MASK, MASK_BYTES) == 0) {
			*text = ':';
			from += MASK_BYTES - 1;
		} else {
			*text = *from;
		}
	}
	*text = '\0';
}

// A list or mapping that has begun and not ended.
struct level {
	json_t *container; // owned
	json_t *key; // owned: of the value that comes next; NULL: a key does
	json_t *anchor; // owned: its name, or NULL
	uint64_t n_values_before;
	size_t n_path; // of its own path
};

struct tree {
	struct level levels[YAML_DEPTH_MAX + 1]; // the first is the list of the documents
	uint32_t depth;
	json_t *anchors; // by name: [value, how many values it holds]
	uint64_t n_values;
	yaml_mark_t mark; // of the event
	struct error *err;
	// While a field is sought:
	const char *sought;
	bool counts_documents; // paths begin with "[2]"
	char path[JSON_PATH_BYTES];
	size_t n_found; // the length of the longest path that `sought` begins with
	yaml_mark_t found;
};

static int fail(const struct tree *t, enum error_code code, const char *what, const char *detail)
{
	return error_set(t->err, code, "line %zu, column %zu: %s%.60s", t->mark.line + 1, t->mark.column + 1, what, detail);
}

static int no_memory(const struct tree *t)
{
	return error_set(t->err, ERR_NO_MEMORY, "out of memory");
}

// At the start of a value.
static void follow_path(struct tree *t)
{
	const struct level *l = &t->levels[t->depth];
	if (t->sought == NULL || (json_is_object(l->container) && l->key == NULL))
		return;
	char *end = t->path + l->n_path;
	const size_t room = sizeof t->path - l->n_path;
	*end = '\0';
	if (l->key != NULL)
		(void)text_format(end, room, "%s%s", l->n_path > 0 ? "." : "", json_string_value(l->key));
	else if (t->depth > 0 || t->counts_documents)
		(void)text_format(end, room, "[%zu]", json_array_size(l->container));
	const size_t n = strlen(t->path);
	if (n > t->n_found && strncmp(t->sought, t->path, n) == 0 && strchr(":.[", t->sought[n]) != NULL) {
		t->n_found = n;
		t->found = t->mark;
	}
}

// "<<: *other", or a list of such: what the mapping does not say itself.
static int merge(const struct tree *t, json_t *mapping)
{
	json_t *others = json_incref(json_object_get(mapping, "<<"));
	int code = 0;
	json_object_del(mapping, "<<");
	const size_t n = json_is_array(others) ? json_array_size(others) : others != NULL;
	for (size_t i = 0; code == 0 && i < n; i++)
		if (json_object_update_missing(mapping, json_is_array(others) ? json_array_get(others, i) : others) != 0)
			code = fail(t, ERR_INVALID, "\"<<\" takes mappings only", "");
	json_decref(others);
	return code;
}

// Takes the value.
static int add(struct tree *t, json_t *value)
{
	struct level *l = &t->levels[t->depth];
	if (value == NULL)
		return no_memory(t);
	if (json_is_array(l->container))
		return json_array_append_new(l->container, value) == 0 ? 0 : no_memory(t);
	if (l->key != NULL) {
		const int failed = json_object_set_new(l->container, json_string_value(l->key), value);
		json_decref(l->key);
		l->key = NULL;
		return failed == 0 ? 0 : no_memory(t);
	}
	l->key = value;
	if (!json_is_string(value))
		return fail(t, ERR_INVALID, "a key must be text; are quotes missing around a value in braces?", "");
	if (json_object_get(l->container, json_string_value(value)) != NULL)
		return fail(t, ERR_INVALID, "duplicate key ", json_string_value(value));
	return 0;
}

static int keep(struct tree *t, const char *anchor, json_t *value, uint64_t n_values)
{
	if (anchor == NULL || value == NULL)
		return 0;
	return json_object_set_new(t->anchors, anchor, json_pack("[O, I]", value, (json_int_t)n_values)) == 0
	           ? 0
	           : no_memory(t);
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

static int take_scalar(struct tree *t, const yaml_event_t *e)
{
	const struct level *l = &t->levels[t->depth];
	char *text = (char *)e->data.scalar.value;
	const char *tag = (const char *)e->data.scalar.tag;
	if (tag != NULL && strcmp(tag, YAML_STR_TAG) != 0)
		return fail(t, ERR_INVALID, "tags are not read: ", tag);
	if (strlen(text) != e->data.scalar.length)
		return fail(t, ERR_INVALID, "a text holds \\0", "");
	unmask(text);
	const bool is_key = json_is_object(l->container) && l->key == NULL;
	const bool is_plain = e->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && tag == NULL && !is_key;
	json_t *value = is_plain ? make_plain(text) : json_string(text);
	if (t->depth == 0 && json_is_null(value)) // a document of comments only, or a "---" at the end
		return 0;
	const int code = keep(t, (const char *)e->data.scalar.anchor, value, 1);
	const int added = add(t, value);
	return code != 0 ? code : added;
}

static int take_alias(struct tree *t, const char *name)
{
	const json_t *kept = json_object_get(t->anchors, name);
	if (kept == NULL)
		return fail(t, ERR_INVALID, "there is no anchor &", name);
	t->n_values += (uint64_t)json_integer_value(json_array_get(kept, 1));
	return add(t, json_incref(json_array_get(kept, 0)));
}

// Takes the container.
static int begin(struct tree *t, json_t *container, const yaml_char_t *anchor, const yaml_char_t *tag)
{
	if (t->depth == YAML_DEPTH_MAX) {
		json_decref(container);
		return fail(t, ERR_LIMIT, "is nested too deeply", "");
	}
	struct level *l = &t->levels[++t->depth];
	*l = (struct level){ container, NULL, json_string((const char *)anchor), t->n_values, strlen(t->path) };
	if (container == NULL || (anchor != NULL && l->anchor == NULL))
		return no_memory(t);
	return tag == NULL ? 0 : fail(t, ERR_INVALID, "tags are not read: ", (const char *)tag);
}

static int end(struct tree *t)
{
	const struct level l = t->levels[t->depth--];
	int code = json_is_object(l.container) ? merge(t, l.container) : 0;
	if (code == 0)
		code = keep(t, json_string_value(l.anchor), l.container, t->n_values - l.n_values_before + 1);
	json_decref(l.anchor);
	if (code != 0)
		json_decref(l.container);
	return code != 0 ? code : add(t, l.container);
}

static int take_event(struct tree *t, const yaml_event_t *e)
{
	t->mark = e->start_mark;
	if (e->type == YAML_SEQUENCE_END_EVENT || e->type == YAML_MAPPING_END_EVENT)
		return end(t);
	if (e->type != YAML_SCALAR_EVENT && e->type != YAML_ALIAS_EVENT && e->type != YAML_SEQUENCE_START_EVENT &&
	    e->type != YAML_MAPPING_START_EVENT)
		return 0;
	follow_path(t);
	if (++t->n_values > YAML_VALUES_MAX)
		return fail(t, ERR_LIMIT, "holds more than 4 million values, with its aliases written out", "");
	if (e->type == YAML_SCALAR_EVENT)
		return take_scalar(t, e);
	if (e->type == YAML_ALIAS_EVENT)
		return take_alias(t, (const char *)e->data.alias.anchor);
	if (e->type == YAML_SEQUENCE_START_EVENT)
		return begin(t, json_array(), e->data.sequence_start.anchor, e->data.sequence_start.tag);
	return begin(t, json_object(), e->data.mapping_start.anchor, e->data.mapping_start.tag);
}

static int explain(struct tree *t, const yaml_parser_t *parser, const struct input *in)
{
	const char *text = in->text;
	if (parser->error == YAML_MEMORY_ERROR)
		return no_memory(t);
	if (parser->error != YAML_READER_ERROR) {
		t->mark = parser->problem_mark;
	} else { // it reads ahead, and knows the byte only
		t->mark = (yaml_mark_t){ 0 };
		for (size_t i = 0, n_given = 0; i < in->n && n_given < parser->problem_offset; i++) {
			n_given += is_masked(in, i) ? MASK_BYTES : 1;
			t->mark.line += text[i] == '\n';
			t->mark.column = text[i] == '\n' ? 0 : t->mark.column + 1;
		}
	}
	if (strstr(parser->problem, "mapping values are not allowed") != NULL ||
	    (strstr(parser->problem, "expected ','") != NULL && memmem(text, in->n, ":: ", 3) != NULL))
		return fail(t, ERR_INVALID, parser->problem, " (a value that ends with a colon needs quotes)");
	const bool may_be_tab = strstr(parser->problem, "cannot start any token") != NULL;
	return fail(t, ERR_INVALID, parser->problem, may_be_tab ? " (YAML is indented by spaces, not tabs)" : "");
}

// *ret_documents is the caller's, also on failure.
static int parse(struct tree *t, const char *text, size_t n, json_t **ret_documents)
{
	yaml_parser_t parser;
	*ret_documents = t->levels[0].container = json_array();
	if (*ret_documents == NULL || !yaml_parser_initialize(&parser))
		return no_memory(t);
	struct input input = { .text = text, .n = n };
	yaml_parser_set_input(&parser, read_input, &input);
	t->anchors = json_object();
	int code = 0;
	for (bool is_over = false; code == 0 && !is_over;) {
		yaml_event_t e;
		code = yaml_parser_parse(&parser, &e) ? take_event(t, &e) : explain(t, &parser, &input);
		is_over = e.type == YAML_STREAM_END_EVENT;
		yaml_event_delete(&e);
	}
	for (; t->depth > 0; t->depth--) {
		json_decref(t->levels[t->depth].container);
		json_decref(t->levels[t->depth].key);
		json_decref(t->levels[t->depth].anchor);
	}
	json_decref(t->anchors);
	yaml_parser_delete(&parser);
	return code;
}

int yaml_tree_read(const char *text, size_t n, json_t **ret_root, struct error *err)
{
	struct tree t = { .err = err };
	json_t *documents;
	int code = parse(&t, text, n, &documents);
	if (code == 0 && json_array_size(documents) == 0)
		code = error_set(err, ERR_INVALID, "is empty");
	if (code == 0)
		*ret_root = json_incref(json_array_size(documents) == 1 ? json_array_get(documents, 0) : documents);
	json_decref(documents);
	return code;
}

bool yaml_tree_visit_keys(const char *text, size_t n, yaml_key_fn visit, void *user)
{
	struct {
		bool is_mapping;
		bool wants_key;
		uint32_t n_mappings; // this one and those around it
	} levels[YAML_DEPTH_MAX + 1] = { 0 };
	uint32_t depth = 0;
	yaml_parser_t parser;
	yaml_event_t e;
	bool is_over = false;
	bool has_hidden_key = false;
	if (!yaml_parser_initialize(&parser))
		return false;
	struct input input = { .text = text, .n = n };
	yaml_parser_set_input(&parser, read_input, &input);
	while (!is_over && depth < YAML_DEPTH_MAX && yaml_parser_parse(&parser, &e)) {
		const bool is_mapping = e.type == YAML_MAPPING_START_EVENT;
		const bool begins = is_mapping || e.type == YAML_SEQUENCE_START_EVENT;
		if (e.type == YAML_SCALAR_EVENT && levels[depth].wants_key)
			visit((const char *)e.data.scalar.value, levels[depth].n_mappings == 1, user);
		has_hidden_key = has_hidden_key || (e.type == YAML_ALIAS_EVENT && levels[depth].wants_key);
		if (begins || e.type == YAML_SCALAR_EVENT || e.type == YAML_ALIAS_EVENT)
			levels[depth].wants_key = levels[depth].is_mapping && !levels[depth].wants_key;
		if (begins) {
			levels[depth + 1].is_mapping = levels[depth + 1].wants_key = is_mapping;
			levels[depth + 1].n_mappings = levels[depth].n_mappings + is_mapping;
			depth++;
		}
		depth -= e.type == YAML_MAPPING_END_EVENT || e.type == YAML_SEQUENCE_END_EVENT;
		is_over = e.type == YAML_STREAM_END_EVENT;
		yaml_event_delete(&e);
	}
	yaml_parser_delete(&parser);
	return is_over && !has_hidden_key;
}

void yaml_tree_locate(const char *text, size_t n, struct error *err)
{
	struct tree t = { .sought = err->text };
	json_t *documents;
	if (parse(&t, text, n, &documents) == 0 && json_array_size(documents) > 1) {
		json_decref(documents);
		t = (struct tree){ .sought = err->text, .counts_documents = true };
		(void)parse(&t, text, n, &documents);
	}
	json_decref(documents);
	if (t.n_found > 0)
		(void)error_prefix(err, "line %zu, column %zu: ", t.found.line + 1, t.found.column + 1);
}
