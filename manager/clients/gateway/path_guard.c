#include "manager/clients/gateway/path_guard.h"

#include "common/base/scope.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/gateway/request/route.h"

// Finds another VIP that the caller may have meant. A name such as "db/vm" or "x/../db" may have led to a path of the
// VIP "db".
static int find_rival_name(struct api_call *api, const char *method, struct span path, char ret_name[VIP_NAME_BYTES])
{
	struct vip_reference first;
	bool exists = false;
	if (!route_read_vip_name(path, &first))
		return 0;
	while (!exists && route_next_vip_name(api_areas, method, path, ret_name))
		TRY(vip_find_name(api, ret_name, "", &exists));
	return exists ? 0 : vip_find_alias(api, &first, ret_name);
}

// Finds a VIP whose name escapes from its own path (vip_name_escapes) and may have led to this one. Only operators can
// create such names, but stored VIPs of other roles may have them too.
static int find_escaping_name(struct api_call *api, const char *method, struct span path, char ret_name[VIP_NAME_BYTES])
{
	SCOPED(api_call_clear) struct api_call look = { .client = api->client, .managers = api->managers };
	const struct ip_addr id = vip_name_alias_id("");
	const int code = api_query(&look, query_addr(OBJECT_VIP, QUERY_NAMED, &id, 0));
	if (code != 0)
		return code == ERR_DENIED ? 0 : error_copy(&api->err, &look.err);
	for (uint32_t i = 0; i < look.state.vips.n; i++) {
		const char *name = store_vip(&look.state, i)->name;
		if (vip_name_escapes(name) && route_may_come_from(api_areas, method, path, name))
			memcpy(ret_name, name, VIP_NAME_BYTES);
	}
	return 0;
}

bool path_guard_check(struct api_call *api, const struct operation *op, struct span path, bool minds_all_paths,
                      struct problem *p)
{
	char name[VIP_NAME_BYTES] = "";
	int code = find_rival_name(api, op->method, path, name);
	if (code == 0 && name[0] == '\0' && minds_all_paths)
		code = find_escaping_name(api, op->method, path, name);
	if (code != 0) {
		problem_from_call(p, api);
		return false;
	}
	if (name[0] == '\0')
		return true;
	if (vip_name_escapes(name))
		problem_set(p, 409,
		            "vip: a request for the VIP \"%s\" could arrive with this path, because proxies decode %%2F; "
		            "rename or delete that VIP, and write the slashes of its name as ~",
		            name);
	else
		problem_set(p, 409,
		            "vip: this path may also mean the VIP \"%s\", because proxies decode %%2F; use the address, or "
		            "write the slashes of a name as ~",
		            name);
	text_copy(p->err.field, sizeof p->err.field, "vip");
	return false;
}
