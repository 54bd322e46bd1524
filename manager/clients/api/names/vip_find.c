#include "manager/clients/api/names/vip_find.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/qualified_name.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "manager/clients/documents/config_fetch.h"
#include "manager/clients/documents/vip_network.h"

#define MATCHES_SHOWN 4

int vip_reference_parse(const char *text, struct vip_reference *ret_reference, struct error *err)
{
	struct vip_reference r = {};
	struct qualified_name typed;
	const size_t n = strcspn(text, "@"); // a VIP's name may have slashes, so here they set no tenant apart
	if (!text_format(r.name, sizeof r.name, "%.*s", (int)n, text) || !vip_name_is_valid(r.name)) {
		r.name[0] = '\0';
		if (typed_addr_parse(text, &r.addr, err) != 0)
			return error_prefix(err, "vip: ");
	} else if (text[n] == '@') {
		if (!qualified_name_parse(text, &typed))
			return error_set(err, ERR_INVALID,
			                 "vip: the tenant in NAME@TENANT must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
		memcpy(r.tenant, typed.tenant, sizeof r.tenant);
	}
	*ret_reference = r;
	return 0;
}

struct matches {
	struct vip_reference *wanted; // gets the address of the last match
	uint32_t n;
	char shown[ERROR_TEXT_BYTES];
};

static void count_if_matching(struct matches *m, const char *tenant, const char *name, const struct ip_addr *addr)
{
	const size_t used = strlen(m->shown);
	if (strcmp(name, m->wanted->name) != 0 || (m->wanted->tenant[0] != '\0' && strcmp(tenant, m->wanted->tenant) != 0))
		return;
	m->wanted->addr = *addr;
	if (m->n++ < MATCHES_SHOWN)
		text_format(m->shown + used, sizeof m->shown - used, "%s%s of tenant %s", used > 0 ? ", " : "",
		            IP_ADDR_TEXT(addr), tenant);
}

// Thousands of tenants may use the same name.
#define MATCHES_COUNTED 100

static int find_name(struct api_call *call, struct vip_reference *r, uint32_t with)
{
	struct matches m = { .wanted = r };
	const struct ip_addr id = vip_name_id(r->tenant, r->name);
	struct query query = query_addr(OBJECT_VIP, QUERY_NAMED, &id, with);
	query.limit = MATCHES_COUNTED;
	TRY(api_query(call, query));
	for (uint32_t i = 0; i < call->state.vips.n; i++) {
		const struct vip_config *vip = store_vip(&call->state, i);
		count_if_matching(&m, vip->tenant, vip->name, &vip->vip);
	}
	query.kind = OBJECT_REST;
	if (m.n == 0)
		TRY(api_query_more(call, query));
	for (uint32_t i = 0; i < call->state.rests.n; i++) {
		const struct pool_rest *rest = store_at(&call->state.rests, i);
		count_if_matching(&m, rest->tenant, rest->name, &rest->addr);
	}
	if (m.n == 0)
		return error_set(&call->err, ERR_NOT_FOUND, "vip: \"%s%s%s\" is not an IP address, and no VIP has that name",
		                 r->name, r->tenant[0] != '\0' ? "@" : "", r->tenant);
	if (m.n > 1)
		return error_set(&call->err, ERR_CONFLICT,
		                 "vip: %s%u VIPs are called \"%s\" (%s); give the address, or NAME@TENANT",
		                 m.n == MATCHES_COUNTED ? "at least " : "", m.n, r->name, m.shown);
	return 0;
}

int vip_find_addr(struct api_call *call, const char *text, struct ip_addr *ret_addr)
{
	struct vip_reference r = {};
	if (vip_reference_parse(text, &r, &call->err) != 0)
		return api_bad_request(call);
	if (r.name[0] == '\0' && ip_addr_is_unspecified(&r.addr)) // in a key it would mean no VIP, or all of them
		return error_set(&call->err, ERR_NOT_FOUND, "vip: %s is not configured", text);
	if (r.name[0] != '\0')
		TRY(find_name(call, &r, 0));
	*ret_addr = r.addr;
	return 0;
}

int vip_find_name(struct api_call *call, const char *name, const char *tenant, bool *ret_exists)
{
	SCOPED(api_call_clear) struct api_call look = { .client = call->client, .managers = call->managers };
	struct vip_reference r = {};
	text_copy(r.name, sizeof r.name, name);
	text_copy(r.tenant, sizeof r.tenant, tenant);
	const int code = find_name(&look, &r, 0);
	*ret_exists = code == 0 || code == ERR_CONFLICT;
	return *ret_exists || code == ERR_NOT_FOUND ? 0 : error_copy(&call->err, &look.err);
}

int vip_find_alias(struct api_call *call, const struct vip_reference *r, char ret_name[VIP_NAME_BYTES])
{
	SCOPED(api_call_clear) struct api_call look = { .client = call->client, .managers = call->managers };
	const struct ip_addr id = vip_name_alias_id(r->name);
	struct query query = query_addr(OBJECT_VIP, QUERY_NAMED, &id, 0);
	query.limit = MATCHES_COUNTED;
	const int code = api_query(&look, query);
	ret_name[0] = '\0';
	for (uint32_t i = 0; code == 0 && i < look.state.vips.n; i++) {
		const struct vip_config *vip = store_vip(&look.state, i);
		char alias[VIP_NAME_BYTES];
		if (vip_name_find_alias(vip->name, alias) && strcmp(alias, r->name) == 0 &&
		    (r->tenant[0] == '\0' || strcmp(vip->tenant, r->tenant) == 0))
			memcpy(ret_name, vip->name, VIP_NAME_BYTES);
	}
	// A caller who may not look up names can still create a VIP by its name.
	return code == 0 || code == ERR_DENIED ? 0 : error_copy(&call->err, &look.err);
}

int vip_find(struct api_call *call, const char *text, uint32_t with, struct found_vip *ret_found)
{
	struct vip_reference r = {};
	if (vip_reference_parse(text, &r, &call->err) != 0)
		return api_bad_request(call);
	if (r.name[0] != '\0')
		TRY(find_name(call, &r, with));
	else
		TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_KEY, &r.addr, with)));
	const struct vip_config *vip = store_lookup_vip(&call->state, &r.addr);
	if (vip == nullptr)
		return error_set(&call->err, ERR_NOT_FOUND, "vip: %s is not configured", text);
	*ret_found = (struct found_vip){ vip, client_last_page(call->client)->found_version };
	return 0;
}

json_t *vip_find_document(struct api_call *call, const struct vip_config *vip)
{
	if (config_fetch_network_of(call->client, vip, &call->state, &call->err) != 0)
		return nullptr;
	return vip_network_make_document(vip_network_lookup(&call->state, vip), vip);
}
