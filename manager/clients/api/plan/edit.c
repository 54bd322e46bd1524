#include "manager/clients/api/plan/edit.h"

#include <string.h>

#include "common/model/typed_port.h"
#include "common/base/scope.h"
#include "common/base/quantity.h"
#include "common/model/typed_addr.h"

struct edit {
	edit_fn *attempt;
	json_t *args;
	json_t **ret_result;
};

static int attempt_edit(struct api_call *call, void *user, bool is_last)
{
	const struct edit *e = user;
	api_call_clear(call);
	const int code = e->attempt(call, e->args, e->ret_result);
	return code != 0 && json_given(e->args, "if_version") != nullptr ? api_fail_precondition(call) : code;
}

int edit_run(struct api_call *call, json_t *args, edit_fn *attempt, json_t **ret_result)
{
	return api_retry(call, EDIT_ATTEMPTS_MAX, attempt_edit, &(struct edit){ attempt, args, ret_result });
}

int edit_submit(struct api_call *call, const json_t *args, struct object_key key, struct submission *s)
{
	struct vip_expect read = object_tag_of(&call->state, &key);
	if (json_given(args, "if_version") != nullptr && json_get_number(args, "if_version") != read.version)
		return object_tag_refuse(&key, &call->err);
	s->terms.expects = (struct vip_expect_list){ 1, 1, &read };
	const int code = api_submit(call, args, s);
	s->terms.expects = (struct vip_expect_list){};
	return code;
}

void edit_set_etag(struct api_call *call, struct object_key key)
{
	call->has_etag = true;
	call->etag = object_tag_of(&call->state, &key).version;
}

// ---- arguments ----

int edit_read_name(const json_t *args, const char *field, char ret_name[NAME_BYTES], struct error *err)
{
	const char *text = json_get_text(args, field);
	if (text_is_name(text) && text_copy(ret_name, NAME_BYTES, text))
		return 0;
	return error_set(err, ERR_INVALID, "%s: \"%.80s\" is not 1 to %d characters from A-Z a-z 0-9 . _ -", field, text,
	                 NAME_BYTES - 1);
}

int edit_check_words(const json_t *args, const char *field, struct error *err)
{
	char got[JSON_DESCRIPTION_BYTES];
	const json_t *list = json_given(args, field);
	if (list != nullptr && !json_is_array(list))
		return error_set(err, ERR_INVALID, "%s: must be a list of strings, got %s", field, json_describe(list, got));
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *word = json_array_get(list, i);
		if (!json_is_string(word))
			return error_set(err, ERR_INVALID, "%s[%zu]: must be a string, got %s", field, i, json_describe(word, got));
	}
	return 0;
}

int edit_read_pair(const json_t *args, const char *field, const char *too_many, struct ip_addr ret_addrs[2],
                   struct error *err)
{
	const json_t *list = json_object_get(args, field);
	if (edit_check_words(args, field, err) != 0)
		return ERR_INVALID;
	if (json_array_size(list) > 2)
		return error_set(err, ERR_INVALID, "%s: %s", field, too_many);
	memset(ret_addrs, 0, 2 * sizeof *ret_addrs);
	for (size_t i = 0; i < json_array_size(list); i++)
		if (typed_addr_parse(json_string_value(json_array_get(list, i)), &ret_addrs[i], err) != 0)
			return error_prefix(err, "%s[%zu]: ", field, i);
	return 0;
}

int edit_read_seconds(struct api_call *call, json_t *args, const char *field, uint32_t least, uint32_t most,
                      uint32_t *seconds)
{
	struct json_reader r;
	uint64_t value = *seconds;
	const char *text = json_string_value(json_object_get(args, field));
	json_reader_init(&r, args, "", &call->err);
	if (text == nullptr)
		json_reader_u64_or(&r, field, least, most, &value);
	else if (quantity_parse(text, UNIT_SECONDS, least, most, &value, &call->err) != 0) // it may be "090"
		error_prefix(&call->err, "%s: ", field);
	*seconds = (uint32_t)value;
	return call->err.code != 0 ? api_bad_request(call) : 0;
}

// Parses a protocol's name, "all", or ports, which are those of TCP unless the text names UDP.
static int parse_open_port(const char *text, struct traffic *ret_traffic, struct error *err)
{
	const struct field_word *protocol = field_word_parse(traffic_protocols, strcmp(text, "all") == 0 ? "any" : text);
	struct typed_ports ports;
	if (protocol != nullptr) {
		*ret_traffic = (struct traffic){ .protocol = (uint8_t)protocol->value };
		return 0;
	}
	TRY(typed_ports_parse(text, &ports, err));
	if (ports.target != 0)
		return error_set(err, ERR_INVALID, "must name no port to translate to, got \"%.40s\"", text);
	*ret_traffic = (struct traffic){ .protocol = ports.protocol != 0 ? ports.protocol : TRAFFIC_TCP,
		                             .first_port = ports.first,
		                             .last_port = ports.last != 0 ? ports.last : ports.first };
	return 0;
}

int edit_read_ports(const json_t *args, const char *field, uint32_t most, struct open_port *ret_ports, uint32_t *ret_n,
                    struct error *err)
{
	const json_t *list = json_given(args, field);
	TRY(edit_check_words(args, field, err));
	if (json_array_size(list) > most)
		return error_set(err, ERR_INVALID, "%s: has more than %u entries", field, most);
	for (size_t i = 0; i < json_array_size(list); i++)
		if (parse_open_port(json_string_value(json_array_get(list, i)), &ret_ports[i].traffic, err) != 0)
			return error_prefix(err, "%s[%zu]: ", field, i);
	*ret_n = (uint32_t)json_array_size(list);
	return 0;
}
