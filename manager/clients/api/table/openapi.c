#include "manager/clients/api/table/openapi.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/documents/document_schema.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/api/table/shape_schema.h"

static const struct shape common_shapes[] = {
	{ "Problem",
	  "{type: string (names the kind of problem, for programs), title: string, status: integer, detail: string (the "
	  "cause, for people), "
	  "field?: string (the path of the field or argument that is wrong, like endpoints[0].port)}",
	  "A problem document (RFC 9457)." },
	{ "Wait",
	  "{done: boolean (false if the time ran out), acknowledged: integer, n_behind: integer, n_not_connected: integer, "
	  "behind: [{role: 'mux'|'host', name: string, version: integer}], not_connected: [{role: 'mux'|'host', name: "
	  "string}]}",
	  "How many muxes and hosts have a change. The lists name the first 64." },
	{ 0 },
};

static const struct {
	const char *status;
	const char *name;
	const char *text;
	bool needs_change; // no GET has it
} problems[] = {
	{ "400", "BadRequest", "The request is malformed, or an argument is wrong.", false },
	{ "401", "Unauthorized", "The token is missing, unknown, expired or revoked.", false },
	{ "403", "Forbidden", "The token does not allow this.", false },
	{ "404", "NotFound", "The object does not exist, or the caller may not see it.", false },
	{ "408", "RequestTimeout", "The request arrived too slowly.", true },
	{ "409", "Conflict", "The change conflicts with another object, a quota or a limit.", true },
	{ "412", "PreconditionFailed", "The object has changed since the given version.", true },
	{ "413", "ContentTooLarge", "The body is too large.", true },
	{ "422", "UnprocessableContent", "The managers refuse the change as invalid.", true },
	{ "429", "TooManyRequests",
	  "The caller sends too much, or the managers are busy. Retry-After says when to try again.", false },
	{ "503", "Unavailable", "The managers have no leader.", false },
	{ "504", "Timeout", "The managers did not answer in time. A change may still have been made.", false },
	{ "default", "OtherProblem", "Another problem.", false },
};

struct writer {
	json_t *names; // for shape_schema
	struct error *err;
};

// Returns a member of an object. If the member is missing, it is first created with `make`.
static json_t *ensure_member(json_t *object, const char *key, json_t *(*make)(void))
{
	if (json_object_get(object, key) == nullptr)
		json_object_set_new(object, key, make());
	return json_object_get(object, key);
}

static json_t *make_content(const char *type, json_t *schema)
{
	return json_pack("{s:{s:o}}", type, "schema", schema);
}

// ---- requests ----

static json_t *make_argument_schema(const struct writer *w, const struct argument *a)
{
	static const char *const shapes[] = {
		[ARG_TEXT] = "string",  [ARG_MUX_NAME] = "string", [ARG_HOST_NAME] = "string", [ARG_NUMBER] = "integer",
		[ARG_FLAG] = "boolean", [ARG_ADDRESS] = "address", [ARG_JSON] = "any"
	};
	const enum argument_type type = strcmp(a->name, "dip") == 0 ? ARG_TEXT : a->type; // it may be a VM's name
	json_t *schema = shape_schema(a->shape != nullptr ? a->shape : shapes[type], w->names, w->err);
	if (a->type == ARG_NUMBER)
		json_object_set_new(schema, "minimum", json_integer((json_int_t)a->least));
	if (a->most != 0 && a->most < INT64_MAX)
		json_object_set_new(schema, a->type == ARG_NUMBER ? "maximum" : "maxLength", json_integer((json_int_t)a->most));
	return schema;
}

static void add_parameter(json_t *described, const char *name, const char *in, const char *text, bool is_required,
                          json_t *schema)
{
	json_array_append_new(ensure_member(described, "parameters", json_array),
	                      json_pack("{s:s, s:s, s:s*, s:b, s:o}", "name", name, "in", in, "description", text,
	                                "required", is_required, "schema", schema));
}

static void add_header(json_t *described, const char *name, const char *text)
{
	add_parameter(described, name, "header", text, false, json_pack("{s:s}", "type", "string"));
}

static void add_body_field(json_t *body, const struct argument *a, json_t *schema)
{
	json_object_set_new(schema, "description", json_string(a->text));
	json_object_set_new(ensure_member(body, "properties", json_object), a->name, schema);
	if (a->is_required)
		json_array_append_new(ensure_member(body, "required", json_array), json_string(a->name));
}

static void set_body(json_t *described, const char *text, bool is_required, json_t *schema)
{
	json_object_set_new(described, "requestBody",
	                    json_pack("{s:s*, s:b, s:o}", "description", text, "required", is_required, "content",
	                              make_content("application/json", schema)));
}

static void add_arguments(const struct writer *w, const struct operation *op, json_t *described)
{
	json_auto_t *body = json_pack("{s:s}", "type", "object");
	for (const struct argument *a = op->arguments; a != nullptr && a->name != nullptr; a++) {
		switch (a->place) {
		case IN_QUERY:
			add_parameter(described, a->name, "query", a->text, a->is_required, make_argument_schema(w, a));
			break;
		case IN_PATH: add_parameter(described, a->name, "path", a->text, true, make_argument_schema(w, a)); break;
		case IN_BODY: add_body_field(body, a, make_argument_schema(w, a)); break;
		case AS_BODY: set_body(described, a->text, a->is_required, make_argument_schema(w, a)); break;
		case IN_IF_MATCH: add_header(described, "If-Match", a->text); break;
		}
		if (a->place == IN_IF_MATCH && op->may_create)
			add_header(described, "If-None-Match", "With `*`, make the change only if the object does not exist.");
	}
	if (json_object_get(body, "properties") != nullptr)
		set_body(described, nullptr, json_object_get(body, "required") != nullptr, json_incref(body));
	if (op->is_shared) {
		add_header(described, "Cache-Control", "With `max-stale=N`, accept an answer that is up to N seconds old.");
		add_header(described, "Prefer", "With `copy`, accept a manager's copy of the state while there is no leader.");
	}
	if (op->etag_covers_result)
		add_header(described, "If-None-Match", "Get 304 and no body if the object still has this ETag.");
	if (op->is_stream)
		add_header(described, "Last-Event-ID", "Resume a stream after this event.");
}

// ---- answers ----

static json_t *make_success(const struct writer *w, const struct operation *op, const char *text)
{
	json_t *content = make_content("application/json", shape_schema(op->result, w->names, w->err));
	if (op->is_stream)
		json_object_set_new(content, "text/event-stream", json_pack("{s:{s:s}}", "schema", "type", "string"));
	json_t *headers = op->has_etag ? json_pack("{s:{s:s, s:{s:s}}}", "ETag", "description",
	                                           "The object's version, for If-Match.", "schema", "type", "string")
	                               : nullptr;
	return json_pack("{s:s, s:o*, s:o}", "description", text, "headers", headers, "content", content);
}

static json_t *make_responses(const struct writer *w, const struct operation *op)
{
	json_t *responses = json_pack("{s:o}", "200", make_success(w, op, "Success."));
	if (op->may_create)
		json_object_set_new(responses, "201", make_success(w, op, "Created."));
	if (op->etag_covers_result)
		json_object_set_new(responses, "304", json_pack("{s:s}", "description", "The object has not changed."));
	for (size_t i = 0; i < countof(problems); i++)
		if (!problems[i].needs_change || strcmp(op->method, "GET") != 0)
			json_object_set_new(responses, problems[i].status,
			                    json_pack("{s:s+}", "$ref", "#/components/responses/", problems[i].name));
	return responses;
}

static json_t *make_problems(void)
{
	json_t *all = json_object();
	for (size_t i = 0; i < countof(problems); i++)
		json_object_set_new(all, problems[i].name,
		                    json_pack("{s:s, s:o}", "description", problems[i].text, "content",
		                              make_content("application/problem+json", shape_reference("Problem"))));
	return all;
}

// ---- the whole ----

static void add_operations(const struct writer *w, const struct api_area *area, json_t *paths)
{
	for (const struct operation *op = area->operations; w->err->code == 0 && op->name != nullptr; op++) {
		char method[8] = "";
		for (size_t i = 0; op->method[i] != '\0' && i < sizeof method - 1; i++)
			method[i] = (char)tolower((unsigned char)op->method[i]);
		json_t *described = json_pack("{s:s, s:[s], s:s*, s:s*}", "operationId", op->name, "tags", area->title,
		                              "summary", op->summary, "description", op->text);
		add_arguments(w, op, described);
		if (op->needs_no_token)
			json_object_set_new(described, "security", json_array());
		json_object_set_new(described, "responses", make_responses(w, op));
		json_object_set_new(ensure_member(paths, op->path, json_object), method, described);
		if (w->err->code != 0)
			error_prefix(w->err, "operation %s: ", op->name);
	}
}

static void name_shapes(const struct writer *w, const struct shape *shapes)
{
	for (const struct shape *s = shapes; s != nullptr && s->name != nullptr; s++) {
		if (json_object_get(w->names, s->name) != nullptr)
			error_set(w->err, ERR_INVALID, "two shapes are called %s", s->name);
		json_object_set_new(w->names, s->name, json_string(s->notation));
	}
}

static void add_shapes(const struct writer *w, const struct shape *shapes, json_t *schemas)
{
	for (const struct shape *s = shapes; w->err->code == 0 && s != nullptr && s->name != nullptr; s++) {
		json_t *schema = shape_schema(s->notation, w->names, w->err);
		if (w->err->code != 0)
			error_prefix(w->err, "shape %s: ", s->name);
		json_object_set_new(schema, "description", json_string(s->text));
		json_object_set_new(schemas, s->name, schema);
	}
}

static json_t *make_frame(json_t *schemas)
{
	json_t *info = json_pack(
		"{s:s, s:{s:s, s:s}, s:s, s:s}", "title", "Ananta", "license", "name", "Apache 2.0", "identifier", "Apache-2.0",
		"version", ANANTA_VERSION, "description",
		"The HTTP API of the Ananta load balancer and NAT. Later versions may add fields and values to answers.");
	json_t *token = json_pack("{s:s, s:s, s:s}", "type", "http", "scheme", "bearer", "description",
	                          "A token from `anantactl access create`.");
	return json_pack("{s:s, s:o, s:[{s:s}], s:[{s:[]}], s:[], s:{}, s:{s:{s:o}, s:o, s:O}}", "openapi", "3.1.0", "info",
	                 info, "servers", "url", "/", "security", "token", "tags", "paths", "components", "securitySchemes",
	                 "token", token, "responses", make_problems(), "schemas", schemas);
}

int openapi_make(json_t **ret_description, struct error *err)
{
	json_auto_t *schemas = document_schemas();
	json_auto_t *description = make_frame(schemas);
	json_auto_t *names = json_copy(schemas);
	const struct writer w = { .names = names, .err = err };
	name_shapes(&w, common_shapes);
	for (const struct api_area *const *area = api_areas; *area != nullptr; area++)
		name_shapes(&w, (*area)->shapes);
	add_shapes(&w, common_shapes, schemas);
	for (const struct api_area *const *area = api_areas; *area != nullptr; area++) {
		json_array_append_new(json_object_get(description, "tags"),
		                      json_pack("{s:s, s:s*}", "name", (*area)->title, "description", (*area)->text));
		add_shapes(&w, (*area)->shapes, schemas);
		add_operations(&w, *area, json_object_get(description, "paths"));
	}
	if (description == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (err->code == 0)
		*ret_description = TAKE(description);
	return err->code;
}
