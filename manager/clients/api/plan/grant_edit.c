#include "manager/clients/api/plan/grant_edit.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/typed_addr.h"

static int read_prefixes(const json_t *args, const char *field, struct ip_prefix **prefixes, uint32_t *n,
                         struct error *err)
{
	const json_t *list = json_given(args, field);
	if (list == nullptr)
		return 0;
	if (edit_check_words(args, field, err) != 0)
		return ERR_INVALID;
	memory_free(*prefixes);
	*n = 0;
	*prefixes = memory_array(json_array_size(list), sizeof **prefixes);
	if (*prefixes == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (size_t i = 0; i < json_array_size(list); i++)
		if (typed_prefix_parse(json_string_value(json_array_get(list, i)), &(*prefixes)[(*n)++], err) != 0)
			return error_prefix(err, "%s[%zu]: ", field, i);
	return 0;
}

static int read_tenants(const json_t *args, struct grant *g, struct error *err)
{
	const json_t *list = json_given(args, "tenants");
	if (list == nullptr)
		return 0;
	if (edit_check_words(args, "tenants", err) != 0)
		return ERR_INVALID;
	memory_free(g->tenants);
	g->n_tenants = 0;
	g->tenants = memory_array(json_array_size(list), sizeof *g->tenants);
	if (g->tenants == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (size_t i = 0; i < json_array_size(list); i++)
		if (!text_copy(g->tenants[g->n_tenants++].name, NAME_BYTES, json_string_value(json_array_get(list, i))))
			return error_set(err, ERR_INVALID, "tenants[%zu]: a name has at most %d characters", i, NAME_BYTES - 1);
	return 0;
}

static int read_verbs(const json_t *args, struct grant *g, struct error *err)
{
	const json_t *list = json_given(args, "verbs");
	if (list == nullptr)
		return 0;
	if (edit_check_words(args, "verbs", err) != 0)
		return ERR_INVALID;
	g->verbs = 0;
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *text = json_string_value(json_array_get(list, i));
		const struct field_word *verb = field_word_parse(grant_verbs, text);
		if (verb == nullptr)
			return error_set(err, ERR_INVALID, "verbs: must be %s, got \"%.80s\"", FIELD_WORDS_TEXT(grant_verbs), text);
		g->verbs |= (uint32_t)verb->value;
	}
	return 0;
}

int grant_edit_read(struct api_call *call, const json_t *args, const struct identity *who, const struct grant *old,
                    struct change *ret_change)
{
	struct error *err = &call->err;
	struct grant_tenant own;
	struct grant first = { .id = identity_id(who), .who = *who };
	if (who->role == IDENTITY_TENANT) {
		memcpy(own.name, who->name, sizeof own.name);
		first.n_tenants = 1;
		first.tenants = &own;
		first.verbs = GRANT_ALL_VERBS;
	}
	struct grant *g = fields_clone(&grant_record, old != nullptr ? old : &first, sizeof *g);
	*ret_change = (struct change){ .key = object_key_of_identity(OBJECT_GRANT, who), .grant = g };
	if (g == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (json_given(args, "max_dips") != nullptr)
		g->max_dips = (uint32_t)json_get_number(args, "max_dips");
	if (read_prefixes(args, "prefixes", &g->dips, &g->n_dips, err) == 0 &&
	    read_prefixes(args, "vip_prefixes", &g->vips, &g->n_vips, err) == 0 && read_tenants(args, g, err) == 0 &&
	    read_verbs(args, g, err) == 0 && grant_validate(g, err) == 0)
		return 0;
	return api_bad_request(call);
}
