#include "manager/clients/api/table/shape_schema.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/base/text.h"

// After the first failure, `at` points to an empty text, so all loops stop.
struct parser {
	const char *at;
	const json_t *names;
	unsigned depth;
	struct error *err;
};

static json_t *read_shape(struct parser *p);

static void fail_parse(struct parser *p, const char *problem, const char *what)
{
	if (p->err->code == 0)
		error_set(p->err, ERR_INVALID, "%s %s before \"%.30s\"", problem, what, p->at);
	p->at = "";
}

static bool skip_token(struct parser *p, const char *token)
{
	p->at += strspn(p->at, " \n");
	const bool is_there = strncmp(p->at, token, strlen(token)) == 0;
	p->at += is_there ? strlen(token) : 0;
	return is_there;
}

static void expect_token(struct parser *p, const char *token)
{
	if (!skip_token(p, token))
		fail_parse(p, "expected", token);
}

static void read_name(struct parser *p, char name[NAME_BYTES])
{
	size_t n = 0;
	(void)skip_token(p, "");
	while (n < NAME_BYTES - 1 && (isalnum((unsigned char)*p->at) || *p->at == '_' || *p->at == '-'))
		name[n++] = *p->at++;
	name[n] = '\0';
	if (n == 0)
		fail_parse(p, "expected", "a name");
}

// Returns the text up to `closer`, and skips the closer. Parentheses may nest.
static json_t *read_until(struct parser *p, const char *closer)
{
	const char *first = p->at;
	for (int n_open = 0; *p->at != '\0' && (*p->at != *closer || n_open > 0); p->at++)
		n_open += (*p->at == '(') - (*p->at == ')');
	json_t *text = json_stringn(first, (size_t)(p->at - first));
	expect_token(p, closer);
	return text;
}

json_t *shape_reference(const char *name)
{
	return json_pack("{s:s+}", "$ref", "#/components/schemas/", name);
}

static void set_required(json_t *object, const char *name, bool is_required)
{
	json_t *required = json_object_get(object, "required");
	for (size_t i = json_array_size(required); i-- > 0;)
		if (strcmp(json_string_value(json_array_get(required, i)), name) == 0)
			json_array_remove(required, i);
	if (is_required)
		json_array_append_new(required, json_string(name));
}

// Reads the name after `...`, and copies the fields of that shape into the object. They are copied because many
// generators of clients handle allOf badly.
static void read_spread(struct parser *p, json_t *object)
{
	char name[NAME_BYTES];
	read_name(p, name);
	json_t *named = json_object_get(p->names, name);
	struct parser inner = { json_string_value(named), p->names, p->depth, p->err };
	json_auto_t *other = inner.at != nullptr ? read_shape(&inner) : json_incref(named);
	if (json_object_update(json_object_get(object, "properties"), json_object_get(other, "properties")) != 0 ||
	    p->err->code != 0)
		fail_parse(p, "no object is called", name);
	const json_t *required = json_object_get(other, "required");
	for (size_t i = 0; i < json_array_size(required); i++)
		set_required(object, json_string_value(json_array_get(required, i)), true);
}

// Adds the fields that private_show_json puts behind every field `dip`.
static void add_private_address(struct parser *p, json_t *object)
{
	static const char *const fields[][2] = {
		{ "address", "address (Of a member of a private network: the address that its VM has)" },
		{ "network", "string (Of a member: the name of its network)" },
		{ "reference", "string (Of a member: ADDRESS%NETWORK, with @TENANT if needed. Requests take it for the DIP)" },
	};
	for (size_t i = 0; i < countof(fields); i++)
		json_object_set_new(json_object_get(object, "properties"), fields[i][0],
		                    shape_schema(fields[i][1], p->names, p->err));
}

static void read_field(struct parser *p, json_t *object)
{
	char name[NAME_BYTES];
	if (skip_token(p, "...")) {
		read_spread(p, object);
	} else if (skip_token(p, "*:")) {
		json_object_set_new(object, "additionalProperties", read_shape(p));
	} else {
		read_name(p, name);
		set_required(object, name, !skip_token(p, "?"));
		expect_token(p, ":");
		json_object_set_new(json_object_get(object, "properties"), name, read_shape(p));
		if (strcmp(name, "dip") == 0)
			add_private_address(p, object);
	}
}

static json_t *read_object(struct parser *p)
{
	json_t *object = json_pack("{s:s, s:[], s:{}}", "type", "object", "required", "properties");
	if (!skip_token(p, "}")) {
		do
			read_field(p, object);
		while (skip_token(p, ","));
		expect_token(p, "}");
	}
	if (json_array_size(json_object_get(object, "required")) == 0)
		json_object_del(object, "required");
	if (json_object_size(json_object_get(object, "properties")) == 0)
		json_object_del(object, "properties");
	return object;
}

static json_t *read_list(struct parser *p, const char *closer)
{
	json_t *items = read_shape(p);
	expect_token(p, closer);
	return json_pack("{s:s, s:o}", "type", "array", "items", items);
}

static json_t *read_named(struct parser *p)
{
	// The name, and the type and format of its schema.
	static const char *const simple[][3] = { { "string", "string" },
		                                     { "integer", "integer", "int64" },
		                                     { "number", "number", "double" },
		                                     { "boolean", "boolean" },
		                                     { "null", "null" },
		                                     { "address", "string", "ip-address" },
		                                     { "time", "string", "date-time" },
		                                     { "any" } };
	char name[NAME_BYTES];
	read_name(p, name);
	for (size_t i = 0; i < countof(simple); i++)
		if (strcmp(name, simple[i][0]) == 0)
			return json_pack("{s:s*, s:s*}", "type", simple[i][1], "format", simple[i][2]);
	if (json_object_get(p->names, name) == nullptr)
		fail_parse(p, "no shape is called", name);
	return shape_reference(name);
}

static json_t *read_alternative(struct parser *p)
{
	if (skip_token(p, "'"))
		return json_pack("{s:s, s:[o]}", "type", "string", "enum", read_until(p, "'"));
	if (skip_token(p, "["))
		return read_list(p, "]");
	if (skip_token(p, "Page<"))
		return json_pack(
			"{s:s, s:[s, s], s:{s:o, s:{s:[s, s], s:s}}}", "type", "object", "required", "items", "next", "properties",
			"items", read_list(p, ">"), "next", "type", "string", "null", "description",
			"The `cursor` of the next page, or null after the last one. A page may be short or empty before the end.");
	return skip_token(p, "{") ? read_object(p) : read_named(p);
}

static json_t *read_shape(struct parser *p)
{
	if (++p->depth > SHAPE_DEPTH_MAX)
		fail_parse(p, "too many", "levels");
	json_auto_t *all = json_array();
	json_t *words = nullptr; // all words share one alternative
	do {
		json_auto_t *one = read_alternative(p);
		if (json_array_extend(words, json_object_get(one, "enum")) != 0)
			json_array_append(all, one);
		words = words != nullptr ? words : json_object_get(one, "enum");
	} while (skip_token(p, "|"));
	json_t *schema = json_array_size(all) == 1 ? json_incref(json_array_get(all, 0)) : json_pack("{s:O}", "anyOf", all);
	if (skip_token(p, "("))
		json_object_set_new(schema, "description", read_until(p, ")"));
	p->depth--;
	return schema;
}

json_t *shape_schema(const char *notation, const json_t *names, struct error *err)
{
	struct parser p = { .at = notation != nullptr ? notation : "", .names = names, .err = err };
	json_auto_t *schema = read_shape(&p);
	if (p.at[strspn(p.at, " \n")] != '\0')
		fail_parse(&p, "expected", "the end");
	return err->code == 0 ? TAKE(schema) : nullptr;
}
