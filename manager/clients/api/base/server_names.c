#include "manager/clients/api/base/server_names.h"

#include <string.h>

#include "common/model/typed_addr.h"
#include "manager/core/machines/lost_server.h"

// Fetches all that server_find_node may choose. The hosts are too many to read them all.
static int fetch_candidates(struct client *c, const char *text, const struct ip_addr *addr, struct store *nodes,
                            struct error *err)
{
	bool is_complete;
	int code = client_query_aside(c, query_all(OBJECT_MUX, 0), nodes, &is_complete, err);
	if (code == 0)
		code = client_query_aside(c, query_addr(OBJECT_HOST, QUERY_OUTSIDE, addr, 0), nodes, &is_complete, err);
	if (code == 0 && text_is_name(text))
		code = client_query_aside(c, query_name(OBJECT_HOST, QUERY_KEY, text, 0), nodes, &is_complete, err);
	return code;
}

int server_names_resolve(struct client *c, enum object_kind kind, char text[NAME_BYTES], struct error *err)
{
	struct ip_addr addr;
	struct store nodes = {};
	struct error why = {};
	if (c == nullptr || typed_addr_parse(text, &addr, nullptr) != 0)
		return 0;
	int code = fetch_candidates(c, text, &addr, &nodes, &why);
	const struct node_info *node = code == 0 ? server_find_node(&nodes, text, kind) : nullptr;
	if (node != nullptr)
		memcpy(text, node->name, NAME_BYTES);
	else if (code == ERR_DENIED && text_is_name(text)) // a host's certificate may attach VMs, but may not ask
		code = 0;
	else if (code != 0)
		error_copy(err, &why);
	else if (!text_is_name(text))
		code = error_set(err, ERR_NOT_FOUND, "no server has the address %s; see `anantactl server list`", text);
	store_fini(&nodes);
	return code;
}

int server_names_resolve_vip(struct client *c, struct vip_config *vip, struct error *err)
{
	return server_names_resolve(c, OBJECT_MUX, vip->preferred, err) == 0 ? 0 : error_prefix(err, "prefer: ");
}

int server_names_resolve_pool(struct client *c, struct pool *pool, struct error *err)
{
	for (uint32_t i = 0; i < pool->n_advertisements; i++)
		for (uint32_t k = 0; k < pool->advertisements[i].n_muxes; k++)
			if (server_names_resolve(c, OBJECT_MUX, pool->advertisements[i].muxes[k].name, err) != 0)
				return error_prefix(err, "announce[%u].muxes: ", i);
	return pool_validate(pool, err);
}
