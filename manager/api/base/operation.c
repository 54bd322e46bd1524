#include "manager/api/base/operation.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/model/typed_addr.h"
#include "manager/api/base/acks.h"

const struct argument *operation_argument(const struct operation *op, const char *name)
{
	for (const struct argument *a = op->arguments; a != NULL && a->name != NULL; a++)
		if (strcmp(a->name, name) == 0)
			return a;
	return NULL;
}

// Returns the word as `words` spells it, up to its closing quote. NULL: it is none of them.
static const char *find_word(const char *words, const char *text)
{
	char quoted[NAME_BYTES];
	if (strpbrk(text, "'|") != NULL || !text_format(quoted, sizeof quoted, "'%s'", text))
		return NULL;
	const char *found = strcasestr(words, quoted);
	return found != NULL ? found + 1 : NULL;
}

// An operation gets each value in one spelling.
static void replace_value(struct json_reader *r, const struct argument *a, json_t *value)
{
	if (json_object_set_new(r->object, a->name, value) != 0)
		error_set(r->err, ERR_NO_MEMORY, "out of memory");
}

static void check_text(struct json_reader *r, const struct argument *a, const json_t *value)
{
	char got[JSON_DESCRIPTION_BYTES];
	struct error why = { 0 };
	struct ip_addr addr;
	const char *text = json_string_value(value);
	const size_t most = a->most != 0 ? a->most : ARG_TEXT_MAX;
	if (text == NULL)
		json_reader_fail(r, a->name, "must be a string, got %s", json_describe(value, got));
	else if (strlen(text) != json_string_length(value))
		json_reader_fail(r, a->name, "must not contain a zero byte");
	else if (strlen(text) > most)
		json_reader_fail(r, a->name, "must have at most %zu bytes", most);
	else if (a->type == ARG_ADDRESS && typed_addr_parse(text, &addr, &why) != 0)
		json_reader_fail(r, a->name, "%s", why.text);
	else if (a->type == ARG_ADDRESS)
		replace_value(r, a, json_from_addr(&addr));
	else if (a->type == ARG_WORD && find_word(a->shape, text) == NULL)
		json_reader_fail(r, a->name, "must be one of %s, got %s", a->shape, json_describe(value, got));
	else if (a->type == ARG_WORD)
		replace_value(r, a, json_stringn(find_word(a->shape, text), strlen(text)));
}

static void check_value(struct json_reader *r, const struct argument *a)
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
	} else if (json_reader_value(r, a->name, true) != NULL && a->type != ARG_JSON) {
		check_text(r, a, value);
	}
}

int operation_check(const struct operation *op, json_t *args, struct error *err)
{
	struct json_reader r;
	json_reader_init(&r, args, "", err);
	for (const struct argument *a = op->arguments; a != NULL && a->name != NULL; a++) {
		const bool is_required = a->is_required || a->place == IN_PATH;
		if (is_required || json_reader_has(&r, a->name))
			check_value(&r, a);
	}
	return json_reader_finish(&r);
}

int operation_run(const struct operation *op, struct api_call *call, json_t *args, json_t **ret_result)
{
	json_t *result = NULL;
	int code = operation_check(op, args, &call->err) != 0 ? api_bad_request(call) : op->run(call, args, &result);
	api_call_clear(call);
	if (code == 0 && result == NULL)
		code = error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	if (code == 0 && json_get_number(args, "wait") != 0 && !json_get_flag(args, "dry_run"))
		code = acks_wait(call->client, json_get_number(result, "version"),
		                 (uint32_t)json_get_number(args, "wait") * 1000, result, &call->err);
	if (code != 0)
		json_decref(result);
	*ret_result = code == 0 ? result : NULL;
	return code;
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
		call->err = (struct error){ 0 };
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

void api_call_clear(struct api_call *call)
{
	store_fini(&call->state);
	store_fini(&call->troubled);
	node_list_fini(&call->nodes);
	client_leases_fini(&call->leases);
	memory_free(call->failing.items);
	call->failing = (struct traffic_findings){ 0 };
}
