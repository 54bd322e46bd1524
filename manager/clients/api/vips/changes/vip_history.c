#include "manager/clients/api/vips/changes/vip_history.h"

#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/plan/versions.h"

int vip_history_list(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct ip_addr addr;
	struct vip_version_list list = { 0 };
	if (vip_find_addr(call, json_get_text(args, "vip"), &addr) != 0 ||
	    client_get_versions(call->client, &addr, 0, &list, &call->err) != 0)
		return call->err.code;
	const int code = versions_page(call, args, versions_make(call->client, &list), ret_result);
	vip_version_list_fini(&list);
	return code;
}

int vip_history_show(struct api_call *call, json_t *args, json_t **ret_result)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct ip_addr addr;
	struct vip_version v = { 0 };
	if (vip_find_addr(call, json_get_text(args, "vip"), &addr) != 0 ||
	    versions_get(call->client, &addr, json_get_number(args, "version"), &v, &call->err) != 0)
		return call->err.code;
	if (v.config != NULL)
		*ret_result = vip_find_document(call, v.config);
	else
		error_set(&call->err, ERR_NOT_FOUND, "vip: %s was deleted at version %llu", ip_addr_format(&addr, text),
		          (unsigned long long)v.version);
	vip_version_fini(&v);
	return call->err.code;
}
