#include "manager/clients/api/base/operation.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/typed_addr.h"
#include "manager/clients/api/base/acks.h"
#include "manager/clients/api/base/private_addresses.h"
#include "manager/clients/api/base/server_names.h"
#include "manager/clients/api/base/warnings.h"

enum { ITEM_BYTES_MAX = 128 << 10 }; // as for a word of a command line

const struct argument *operation_argument(const struct operation *op, const char *name)
{
	for (const struct argument *a = op->arguments; a != nullptr && a->name != nullptr; a++)
		if (strcmp(a->name, name) == 0)
			return a;
	return nullptr;
}

// Returns the word as `words` spells it, up to its closing quote. Returns nullptr if the text is not one of the words.
static const char *find_word(const char *words, const char *text)
{
	char quoted[NAME_BYTES];
	if (strpbrk(text, "'|") != nullptr || !text_format(quoted, sizeof quoted, "'%s'", text))
		return nullptr;
	const char *found = strcasestr(words, quoted);
	return found != nullptr ? found + 1 : nullptr;
}

// An operation gets each value in one spelling.
static void replace_value(struct json_reader *r, const struct argument *a, json_t *value)
{
	if (json_object_set_new(r->object, a->name, value) != 0)
		error_set(r->err, ERR_NO_MEMORY, "out of memory");
}

static void check_text(struct json_reader *r, const struct argument *a, const json_t *value, bool allows_members)
{
	char got[JSON_DESCRIPTION_BYTES];
	struct error why = {};
	struct ip_addr addr;
	struct member_name member;
	const char *text = json_string_value(value);
	const size_t most = a->most != 0 ? a->most : ARG_TEXT_MAX;
	if (text == nullptr)
		json_reader_fail(r, a->name, "must be a string, got %s", json_describe(value, got));
	else if (strlen(text) != json_string_length(value))
		json_reader_fail(r, a->name, "must not contain a zero byte");
	else if (strlen(text) > most)
		json_reader_fail(r, a->name, "must have at most %zu bytes", most);
	else if (a->type == ARG_ADDRESS && allows_members && member_name_parse(text, &member))
		return;
	else if (a->type == ARG_ADDRESS && typed_addr_parse(text, &addr, &why) != 0)
		json_reader_fail(r, a->name, "%s", why.text);
	else if (a->type == ARG_ADDRESS)
		replace_value(r, a, json_from_addr(&addr));
	else if (a->type == ARG_WORD && find_word(a->shape, text) == nullptr)
		json_reader_fail(r, a->name, "must be one of %s, got %s", a->shape, json_describe(value, got));
	else if (a->type == ARG_WORD)
		replace_value(r, a, json_stringn(find_word(a->shape, text), strlen(text)));
}

// Operations search these texts for addresses, and some parse them as JSON. No valid value comes near the limit.
static void check_long_texts(struct json_reader *r, const struct argument *a, const json_t *value)
{
	bool is_too_long = json_string_length(value) > ITEM_BYTES_MAX;
	for (size_t i = 0; i < json_array_size(value); i++)
		is_too_long |= json_string_length(json_array_get(value, i)) > ITEM_BYTES_MAX;
	if (is_too_long)
		json_reader_fail(r, a->name, "a text must have at most %d bytes", ITEM_BYTES_MAX);
}

static void check_value(struct json_reader *r, const struct argument *a, bool allows_members)
{
	const json_t *value = json_object_get(r->object, a->name);
	uint64_t number = 0;
	bool flag = false;
	if (a->type == ARG_NUMBER) {
		json_reader_u64(r, a->name, a->least, a->most != 0 ? a->most : INT64_MAX, &number);
		if (r->err->code == 0 && !json_is_integer(value)) // 80.0, "1.5G"
			replace_value(r, a, json_integer((json_int_t)number));
	} else if (a->type == ARG_FLAG) {
		json_reader_bool_or(r, a->name, &flag);
	} else if (json_reader_value(r, a->name, true) != nullptr && a->type != ARG_JSON) {
		check_text(r, a, value, allows_members);
	} else {
		check_long_texts(r, a, value);
	}
}

static int check_arguments(const struct operation *op, json_t *args, bool allows_members, struct error *err)
{
	struct json_reader r;
	json_reader_init(&r, args, "", err);
	for (const struct argument *a = op->arguments; a != nullptr && a->name != nullptr; a++) {
		const bool is_required = a->is_required || a->place == IN_PATH;
		if (is_required || json_reader_has(&r, a->name))
			check_value(&r, a, allows_members);
	}
	return json_reader_finish(&r);
}

int operation_check(const struct operation *op, json_t *args, struct error *err)
{
	return check_arguments(op, args, true, err);
}

// Copies a string, or a list of strings, with a DIP in place of each ADDRESS%NETWORK. After a failure, call->err holds
// the reason.
static json_t *resolve_members(struct api_call *call, json_t *value, const char *tenant)
{
	SCOPED_MEMORY char *text = nullptr;
	if (json_is_string(json_array_get(value, 0))) {
		json_t *list = json_array();
		for (size_t i = 0; call->err.code == 0 && i < json_array_size(value); i++)
			json_array_append_new(list, resolve_members(call, json_array_get(value, i), tenant));
		return list;
	}
	if (json_is_string(value) &&
	    private_resolve_text(call->client, json_string_value(value), tenant, &text, &call->err) != 0)
		return nullptr;
	return text != nullptr ? json_string(text) : json_incref(value);
}

static int resolve_server(struct api_call *call, const struct argument *a, json_t *args)
{
	char name[NAME_BYTES];
	if (json_given(args, a->name) == nullptr || !text_copy(name, sizeof name, json_get_text(args, a->name)))
		return 0;
	if (server_names_resolve(call->client, a->type == ARG_MUX_NAME ? OBJECT_MUX : OBJECT_HOST, name, &call->err) != 0)
		return error_prefix(&call->err, "%s: ", a->name);
	json_object_set_new(args, a->name, json_string(name));
	return 0;
}

// The operation gets DIPs, and the names of servers. If the cluster has no private networks, an address with a `%` is
// malformed.
static int prepare_arguments(const struct operation *op, struct api_call *call, json_t *args)
{
	if (call->client != nullptr)
		network_cache_expire(call->client);
	if (operation_check(op, args, &call->err) != 0)
		return api_bad_request(call);
	for (const struct argument *a = op->arguments; a != nullptr && a->name != nullptr; a++) {
		json_t *value = json_object_get(args, a->name);
		// A search text may be any part of a name, and a probe's path has escapes such as %20.
		if (value == nullptr || strcmp(a->name, "q") == 0 || strcmp(a->name, "probe") == 0)
			continue;
		json_t *resolved = resolve_members(call, value, json_get_text(args, "tenant"));
		if (json_object_set_new(args, a->name, resolved) != 0 && call->err.code == 0)
			error_set(&call->err, ERR_NO_MEMORY, "out of memory");
		if (call->err.code == ERR_INVALID || call->err.code == ERR_NOT_FOUND || call->err.code == ERR_CONFLICT)
			error_prefix(&call->err, "%s: ", a->name);
		if (call->err.code != 0)
			return call->err.code;
		if (a->type == ARG_MUX_NAME || a->type == ARG_HOST_NAME)
			TRY(resolve_server(call, a, args));
	}
	return check_arguments(op, args, false, &call->err) != 0 ? api_bad_request(call) : 0;
}

int operation_run(const struct operation *op, struct api_call *call, json_t *args, json_t **ret_result)
{
	json_auto_t *result = nullptr;
	*ret_result = nullptr;
	call->documents = op->documents;
	int code = prepare_arguments(op, call, args);
	if (code == 0)
		code = op->run(call, args, &result);
	api_call_clear(call);
	if (json_get_flag(args, "dry_run") || strcmp(json_get_text(result, "result"), "unchanged") == 0)
		call->is_created = false; // even if the object was absent when the operation read it
	if (code != 0)
		return code;
	if (result == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	warnings_merge(result, json_object_get(json_object_get(result, "plan"), "warnings"));
	if (json_get_flag(result, "dry_run"))
		warnings_append(result, json_incref(json_object_get(json_object_get(result, "schema"), "text")));
	if (json_get_number(args, "wait") != 0 && !json_get_flag(args, "dry_run"))
		TRY(acks_wait(call->client, json_get_number(result, "version"), (uint32_t)json_get_number(args, "wait") * 1000,
		              result, &call->err));
	*ret_result = TAKE(result);
	return 0;
}

int api_bad_request(struct api_call *call)
{
	call->err.reason = REASON_BAD_REQUEST;
	return call->err.code;
}

int api_fail_precondition(struct api_call *call)
{
	if (error_row(&call->err)->retry == RETRY_AFRESH)
		call->err.reason = REASON_PRECONDITION;
	return call->err.code;
}

int api_retry(struct api_call *call, uint32_t n_attempts, api_attempt_fn *attempt, void *user)
{
	for (uint32_t n = 1;; n++) {
		call->err = (struct error){};
		const int code = attempt(call, user, n == n_attempts);
		if (code == 0 || n == n_attempts || error_row(&call->err)->retry != RETRY_AFRESH)
			return code;
	}
}

int api_query(struct api_call *call, struct query query)
{
	store_fini(&call->state);
	return client_query(call->client, query, &call->state, &call->err);
}

int api_query_more(struct api_call *call, struct query query)
{
	return client_query_more(call->client, query, &call->state, &call->err);
}

bool api_list_append(struct list_printer *printer, json_t **list, json_t *item)
{
	if (printer == nullptr)
		return json_array_append_new(*list, item) == 0;
	if (json_is_array(*list)) {
		json_decref(*list);
		*list = json_stringn("", 1);
	}
	const bool is_printed = item != nullptr && printer->print(printer, item);
	json_decref(item);
	return is_printed;
}

void api_call_clear(struct api_call *call)
{
	store_fini(&call->state);
	store_fini(&call->troubled);
	node_list_fini(&call->nodes);
	client_leases_fini(&call->leases);
	memory_free(call->failing.items);
	call->failing = (struct traffic_findings){};
}
