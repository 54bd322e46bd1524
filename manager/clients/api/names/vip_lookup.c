#include "manager/clients/api/names/vip_lookup.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"

static bool read_second_meaning(const char *text, struct qualified_name *ret_name)
{
	if (strchr(text, '@') != nullptr || !qualified_name_parse(text, ret_name))
		return false;
	return ret_name->tenant[0] != '\0' && vip_name_is_valid(ret_name->name);
}

// Returns the address of the VIP that had a name until recently, or null if there is none. Call this right after
// vip_find_addr has failed to find that name.
static const struct ip_addr *find_former_vip(const struct api_call *call)
{
	const struct ip_addr *former = &client_last_page(call->client)->former_vip;
	return ip_addr_is_unspecified(former) ? nullptr : former;
}

static int find_second_meaning(const struct api_call *call, const struct qualified_name *second,
                               struct ip_addr *ret_addr, struct error *err)
{
	char text[VIP_NAME_BYTES + NAME_BYTES];
	struct api_call look = { .client = call->client };
	text_format(text, sizeof text, "%s@%s", second->name, second->tenant);
	const int code = vip_find_addr(&look, text, ret_addr);
	api_call_clear(&look);
	*err = look.err;
	return code;
}

int vip_lookup(struct api_call *call, const char *text, struct ip_addr *ret_addr, json_t *notes)
{
	char literal[IP_ADDR_TEXT_BYTES] = "";
	struct qualified_name second;
	struct ip_addr other;
	struct error err = {};
	const int code = vip_find_addr(call, text, ret_addr);
	if ((code != 0 && code != ERR_NOT_FOUND) || !vip_name_is_valid(text) || !read_second_meaning(text, &second))
		return code;
	if (code == 0)
		ip_addr_format(ret_addr, literal);
	else if (find_former_vip(call) != nullptr)
		ip_addr_format(find_former_vip(call), literal);
	const int second_code = find_second_meaning(call, &second, &other, &err);
	if (second_code == ERR_NOT_FOUND)
		return code;
	if (literal[0] == '\0') {
		call->err = err;
		if (second_code == 0)
			*ret_addr = other;
		return second_code;
	}
	if (code != 0)
		return error_set(&call->err, ERR_NOT_FOUND,
		                 "vip: \"%s\" was the name of %s until recently; for the VIP \"%s\" of tenant %s, write %s@%s",
		                 text, literal, second.name, second.tenant, second.name, second.tenant);
	json_array_append_new(notes, json_sprintf("\"%s\" is the name of %s; for the VIP \"%s\" of tenant %s, write %s@%s",
	                                          text, literal, second.name, second.tenant, second.name, second.tenant));
	return 0;
}

// Finds out whether a tenant exists. Tenants are not stored, so a tenant exists while it has a quota or an object.
static int find_tenant(struct client *c, const char *tenant, bool *ret_exists, struct error *err)
{
	static const enum object_kind kinds[] = { OBJECT_VIP, OBJECT_DIP, OBJECT_GROUP, OBJECT_NETWORK };
	SCOPED(store_fini) struct store state = {};
	TRY(client_query(c, query_name(OBJECT_QUOTA, QUERY_KEY, tenant, 0), &state, err));
	for (size_t i = 0; client_last_page(c)->n_found == 0 && i < countof(kinds); i++) {
		struct query query = query_name(kinds[i], QUERY_TENANT, tenant, 0);
		query.limit = 1;
		if (kinds[i] != OBJECT_NETWORK || client_has_networks(c))
			TRY(client_query_more(c, query, &state, err));
	}
	*ret_exists = client_last_page(c)->n_found > 0;
	return 0;
}

void vip_lookup_note_literal(const struct api_call *call, const char *name, const char *tenant, json_t *notes)
{
	struct qualified_name second;
	struct error err = {};
	bool exists = false;
	if (!read_second_meaning(name, &second) || find_tenant(call->client, second.tenant, &exists, &err) != 0 || !exists)
		return;
	json_array_append_new(
		notes, json_sprintf("the VIP's name is \"%s\", with the slash, and its tenant is %s; for a VIP \"%s\" of "
	                        "tenant %s, write %s@%s",
	                        name, tenant, second.name, second.tenant, second.name, second.tenant));
}

int vip_lookup_split_new(struct api_call *call, const char *text, struct qualified_name *ret_name)
{
	struct qualified_name second;
	struct ip_addr addr;
	bool exists = false;
	*ret_name = (struct qualified_name){};
	text_copy(ret_name->name, sizeof ret_name->name, text);
	if (!vip_name_is_valid(text) || !read_second_meaning(text, &second))
		return 0;
	const int code = vip_find_addr(call, text, &addr);
	if (code != ERR_NOT_FOUND && code != ERR_CONFLICT)
		return code;
	call->err = (struct error){};
	if (code == ERR_CONFLICT || find_former_vip(call) != nullptr)
		return 0;
	TRY(find_tenant(call->client, second.tenant, &exists, &call->err));
	if (exists)
		*ret_name = second;
	return 0;
}
