#include "manager/clients/api/base/server_names.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/typed_addr.h"
#include "manager/core/machines/lost_server.h"

// Fetches every node that server_find_node may choose. There are too many hosts to read them all.
static int fetch_candidates(struct client *c, const char *text, const struct ip_addr *addr, struct store *nodes,
                            struct error *err)
{
	bool is_complete;
	TRY(client_query_aside(c, query_all(OBJECT_MUX, 0), nodes, &is_complete, err));
	TRY(client_query_aside(c, query_addr(OBJECT_HOST, QUERY_OUTSIDE, addr, 0), nodes, &is_complete, err));
	if (!text_is_name(text))
		return 0;
	return client_query_aside(c, query_name(OBJECT_HOST, QUERY_KEY, text, 0), nodes, &is_complete, err);
}

int server_names_resolve(struct client *c, enum object_kind kind, char text[NAME_BYTES], struct error *err)
{
	struct ip_addr addr;
	SCOPED(store_fini) struct store nodes = {};
	struct error why = {};
	if (c == nullptr || typed_addr_parse(text, &addr, nullptr) != 0)
		return 0;
	const int code = fetch_candidates(c, text, &addr, &nodes, &why);
	if (code == ERR_DENIED && text_is_name(text)) // a host's certificate may attach VMs, but may not ask
		return 0;
	if (code != 0)
		return error_copy(err, &why);
	const struct node_info *node = server_find_node(&nodes, text, kind);
	if (node != nullptr)
		memcpy(text, node->name, NAME_BYTES);
	else if (!text_is_name(text))
		return error_set(err, ERR_NOT_FOUND, "no server has the address %s; see `anantactl server list`", text);
	return 0;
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
