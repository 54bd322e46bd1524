#include "manager/clients/api/facts/defaults.h"

#include "common/base/scope.h"
#include "common/tls/credentials.h"
#include "manager/clients/rpc/access_client.h"

#define TENANT_DEFAULT "default"

int defaults_find_caller(struct api_call *call, struct identity *ret_who)
{
	struct access_reply reply;
	*ret_who = credentials_certificate(call->managers->credentials)->identity;
	if (ret_who->role != IDENTITY_GATEWAY)
		return 0;
	TRY(access_client_get(call->client, nullptr, &reply, &call->err));
	*ret_who = reply.tokens[0].who;
	access_reply_fini(&reply);
	return 0;
}

int defaults_find_tenant(struct client *c, const struct identity *who, struct store *state, const char **ret_tenant,
                         struct error *err)
{
	*ret_tenant = TENANT_DEFAULT;
	if (who->role != IDENTITY_TENANT)
		return 0;
	const struct ip_addr id = identity_id(who);
	const int code = client_query_more(c, query_addr(OBJECT_GRANT, QUERY_KEY, &id, 0), state, err);
	const struct grant *g = store_lookup_grant(state, who);
	*ret_tenant = g != nullptr && g->n_tenants == 1 && !grant_has_tenant(g, who->name) ? g->tenants[0].name : who->name;
	return code;
}

int defaults_fetch_pools(struct client *c, struct store *state, struct error *err)
{
	return client_query_more(c, query_all(OBJECT_POOL, 0), state, err);
}

const struct pool *defaults_lookup_pool(const struct store *state)
{
	return state->pools.n == 1 ? store_at(&state->pools, 0) : store_lookup_pool(state, POOL_DEFAULT);
}
