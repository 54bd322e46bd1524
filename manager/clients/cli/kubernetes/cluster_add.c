// anantactl kubernetes add: one command to the managers gives a cluster its grant, its pool and new tokens.
#include <stdcountof.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/utc.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "common/tls/certificate_text.h"
#include "manager/clients/cli/cluster/schema_raise.h"
#include "manager/clients/cli/access/token_commands.h"
#include "manager/clients/cli/kubernetes/cluster.h"
#include "manager/core/joining/token_rules.h"
#include "manager/clients/kubernetes/secret/secret.h"

#define OPERATORS_TENANT "default" // the tenant that `vip create` uses by default

enum { CONTROLLER, AGENT, TOKENS };
enum { CLUSTER_VERBS = GRANT_READ | GRANT_APPLY | GRANT_DELETE | GRANT_DRAIN | GRANT_LIMITS | GRANT_RENEW };

struct addition {
	const char *name;
	struct grant asked; // only has --prefixes
	const struct pool *pool;
	bool has_vms;
	bool readmits;
	bool widens_grant;
	uint32_t n_earlier; // tokens that can still be used
	uint32_t n_tokens;
	struct token tokens[TOKENS];
	struct token_text texts[TOKENS];
	struct change_list changes;
};

static void addition_fini(struct addition *a)
{
	change_list_fini(&a->changes);
	memory_free(a->asked.dips);
}

enum status kube_cluster_query(struct cli *cli)
{
	static const enum object_kind kinds[] = { OBJECT_GRANT, OBJECT_POOL, OBJECT_TOKEN, OBJECT_STANDING };
	enum status status = cli_query(cli, query_all(OBJECT_MANAGER, 0));
	for (size_t i = 0; status == STATUS_DONE && i < countof(kinds); i++)
		status = cli_query_more(cli, query_all(kinds[i], 0));
	return status;
}

bool kube_cluster_has_token(const struct store *s, const char *name, const struct token *t)
{
	return strcmp(t->tenant, name) == 0 && !token_is_revoked(s, t) && t->n_uses < t->max_uses &&
	       clock_ms(CLOCK_REALTIME) < t->expires_ms;
}

int kube_cluster_revoke_tokens(const struct store *s, const char *name, struct change_list *changes)
{
	for (uint32_t i = 0; i < s->tokens.n; i++) {
		struct token t = *(const struct token *)store_at(&s->tokens, i);
		if (strcmp(t.tenant, name) != 0 || t.is_revoked)
			continue;
		t.is_revoked = true;
		if (change_list_append_copy(changes, OBJECT_TOKEN, &t) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// Leaves the list empty if `text` is NULL.
static int read_prefixes(const char *text, struct ip_prefix **ret_list, uint32_t *n, struct error *err)
{
	if (text == nullptr)
		return 0;
	*ret_list = memory_array(list_count(text), sizeof **ret_list);
	if (*ret_list == nullptr)
		return error_set(err, ERR_NO_MEMORY, "--prefixes: out of memory");
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		if (typed_prefix_parse(l.item, &(*ret_list)[(*n)++], err) != 0)
			return error_prefix(err, "--prefixes: ");
	return 0;
}

static int read_options(const struct options *o, struct addition *a, struct error *err)
{
	const char *nodes = options_get(o, "--nodes");
	struct token *t = &a->tokens[CONTROLLER];
	if (token_check_tenant(a->name, err) != 0)
		return error_prefix(err, "NAME: ");
	if (strcmp(a->name, OPERATORS_TENANT) == 0)
		return error_set(
			err, ERR_INVALID,
			"NAME: the tenant \"" OPERATORS_TENANT
			"\" has the VIPs that operators create, and the cluster could change them; choose another name");
	if (nodes != nullptr && strcmp(nodes, "machines") != 0 && strcmp(nodes, "vms") != 0)
		return error_set(err, ERR_INVALID, "--nodes: must be machines or vms, got \"%.40s\"", nodes);
	a->has_vms = nodes != nullptr && strcmp(nodes, "vms") == 0;
	*t = (struct token){ .roles = JOIN_AS_TENANT, .ttl_s = TOKEN_TTL_MAX_S, .max_uses = LIMIT_TOKEN_USES };
	text_copy(t->tenant, sizeof t->tenant, a->name);
	TRY(token_read_limits(o, t, err));
	a->tokens[AGENT] = *t;
	a->tokens[AGENT].roles = 1u << JOIN_AGENT;
	return read_prefixes(options_get(o, "--prefixes"), &a->asked.dips, &a->asked.n_dips, err);
}

// ---- the pool ----

int kube_cluster_choose_pool(const struct store *s, const char *name, const char *given, const struct pool **ret_pool,
                             struct error *err)
{
	uint32_t n_listing = 0;
	if (given != nullptr) {
		*ret_pool = store_lookup_pool(s, given);
		return *ret_pool != nullptr ? 0
		                            : error_set(err, ERR_NOT_FOUND,
		                                        "--pool: there is no pool \"%.70s\"; see `anantactl pool list`", given);
	}
	*ret_pool = s->pools.n == 1 ? store_at(&s->pools, 0) : store_lookup_pool(s, POOL_DEFAULT);
	for (uint32_t i = 0; i < s->pools.n; i++)
		if (pool_lists_tenant(store_at(&s->pools, i), name) && n_listing++ == 0)
			*ret_pool = store_at(&s->pools, i);
	if (s->pools.n == 0)
		return error_set(err, ERR_NOT_FOUND,
		                 "Services need a pool of addresses; make one with `anantactl pool create`");
	return *ret_pool != nullptr && n_listing <= 1
	           ? 0
	           : error_set(err, ERR_CONFLICT, "several pools are possible; choose one with --pool");
}

int kube_cluster_copy_pools(const struct store *s, const char *name, struct change_list *pools)
{
	for (uint32_t i = 0; i < s->pools.n; i++)
		if (pool_lists_tenant(store_at(&s->pools, i), name))
			TRY(change_list_append_copy(pools, OBJECT_POOL, store_at(&s->pools, i)));
	return 0;
}

static int list_tenant(struct pool *pool, const char *tenant, struct error *err)
{
	if (pool_lists_tenant(pool, tenant))
		return 0;
	if (pool->n_tenants == LIMIT_POOL_TENANTS)
		return error_set(err, ERR_LIMIT, "pool \"%s\" lists %d tenants already, which is the limit", pool->name,
		                 LIMIT_POOL_TENANTS);
	text_copy(pool->tenants[pool->n_tenants++].name, NAME_BYTES, tenant);
	return pool_validate(pool, err); // sorts them
}

// Operators may use a pool without a list of tenants for any tenant. So the pool's first list keeps the tenants that
// they use, unless that would let a tenant's certificate use the pool.
static int keep_tenant(const struct store *s, struct pool *pool, const char *tenant, struct error *err)
{
	for (uint32_t i = 0; !pool_lists_tenant(pool, tenant) && i < s->grants.n; i++) {
		const struct grant *g = store_at(&s->grants, i);
		if (g->who.role == IDENTITY_TENANT && grant_has_tenant(g, tenant))
			return error_set(err, ERR_CONFLICT,
			                 "only operators may use pool \"%s\", and a list would either shut out tenant \"%s\" or "
			                 "let its certificates in; decide with `anantactl pool set %s --tenants`",
			                 pool->name, tenant, pool->name);
	}
	return list_tenant(pool, tenant, err);
}

static int plan_pool(const struct store *s, struct addition *a, struct error *err)
{
	struct grant_tenant tenants[LIMIT_POOL_TENANTS] = {};
	struct pool pool = *a->pool;
	for (uint32_t i = 0; i < pool.n_tenants; i++)
		tenants[i] = pool.tenants[i];
	pool.tenants = tenants;
	pool.revision++;
	TRY(list_tenant(&pool, a->name, err));
	if (a->pool->n_tenants == 0)
		TRY(keep_tenant(s, &pool, OPERATORS_TENANT, err));
	for (uint32_t i = 0; i < s->vips.n; i++)
		TRY(keep_tenant(s, &pool, store_vip(s, i)->tenant, err));
	return change_list_append_copy(&a->changes, OBJECT_POOL, &pool);
}

// ---- the identity and its tokens ----

// A verb that an operator has removed from a cluster's grant is not granted again.
static int plan_grant(const struct store *s, struct addition *a, struct error *err)
{
	const struct identity who = token_tenant_identity(a->name);
	const struct grant *old = store_lookup_grant(s, &who);
	struct grant_tenant own;
	memcpy(own.name, who.name, sizeof own.name);
	struct grant g =
		old != nullptr ? *old : (struct grant){ .id = identity_id(&who), .who = who, .n_tenants = 1, .tenants = &own };
	if (g.n_tenants != 1 || strcmp(g.tenants[0].name, a->name) != 0)
		return error_set(
			err, ERR_CONFLICT,
			"the grant of tenant/%s covers other tenants; choose another name, or change it with `anantactl grant set`",
			a->name);
	a->widens_grant = old != nullptr && !grant_is_of_cluster(old);
	if (!grant_is_of_cluster(old))
		g.verbs |= CLUSTER_VERBS;
	if (a->asked.dips != nullptr) {
		g.dips = a->asked.dips;
		g.n_dips = a->asked.n_dips;
	}
	return grant_validate(&g, err) != 0 ? error_prefix(err, "--")
	                                    : change_list_append_copy(&a->changes, OBJECT_GRANT, &g);
}

static int plan_admission(const struct store *s, struct addition *a)
{
	const struct identity who = token_tenant_identity(a->name);
	const struct standing *old = store_lookup_standing(s, &who);
	struct change put = { .key = object_key_of_identity(OBJECT_STANDING, &who),
		                  .standing = { .id = identity_id(&who), .who = who, .state = STANDING_ADMITTED } };
	a->readmits = old != nullptr && old->state != STANDING_ADMITTED;
	return a->readmits ? change_list_append(&a->changes, &put) : 0;
}

static int plan_tokens(const struct store *s, const struct options *o, struct addition *a, struct error *err)
{
	uint32_t earlier_roles = 0;
	for (uint32_t i = 0; i < s->tokens.n; i++) {
		const struct token *t = store_at(&s->tokens, i);
		earlier_roles |= strcmp(t->tenant, a->name) == 0 && !t->is_revoked ? t->roles : 0;
		a->n_earlier += kube_cluster_has_token(s, a->name, t);
	}
	if (!options_has(o, "--nodes"))
		a->has_vms = earlier_roles == JOIN_AS_TENANT;
	a->n_tokens = a->has_vms ? 1 : TOKENS;
	if (options_has(o, "--replace"))
		TRY(kube_cluster_revoke_tokens(s, a->name, &a->changes));
	for (uint32_t i = 0; i < a->n_tokens; i++) {
		TRY(join_tokens_draw(&a->tokens[i], &a->texts[i], err));
		TRY(change_list_append_copy(&a->changes, OBJECT_TOKEN, &a->tokens[i]));
	}
	return 0;
}

// Leaves no message in `err` for some failures with ERR_NO_MEMORY.
static int plan_addition(struct cli *cli, struct addition *a, struct error *err)
{
	const struct store *s = &cli->state;
	TRY(kube_cluster_choose_pool(s, a->name, options_get(cli->options, "--pool"), &a->pool, err));
	if (a->pool->n_tenants == 0)
		TRY(client_query_more(cli->client, query_name(OBJECT_VIP, QUERY_POOL, a->pool->name, 0), &cli->state, err));
	if (!pool_lists_tenant(a->pool, a->name))
		TRY(plan_pool(s, a, err));
	TRY(plan_grant(s, a, err));
	TRY(plan_admission(s, a));
	return plan_tokens(s, cli->options, a, err);
}

// ---- output ----

static bool is_open_to_vms(const struct store *s, const struct ip_addr *addr, uint16_t port)
{
	for (uint32_t i = 0; i < s->settings.n_open; i++) {
		const struct traffic *t = &s->settings.open[i].traffic;
		const bool has_port =
			t->first_port == 0 || port == t->first_port || (port > t->first_port && port <= t->last_port);
		if (has_port && (t->protocol == TRAFFIC_TCP || t->protocol == TRAFFIC_ANY) &&
		    ip_prefix_contains(&t->peers.prefix, addr))
			return true;
	}
	return !store_wall_is_closed(s, s->settings.infrastructure);
}

static void explain_walls(const struct store *s)
{
	const char *heading =
		"A controller in a VM cannot reach the managers yet. This opens their port to the VMs of all tenants:\n";
	for (uint32_t i = 0; i < s->managers.n; i++) {
		struct ip_addr addr;
		uint16_t port;
		if (ip_endpoint_parse(store_manager(s, i)->api, &addr, &port, nullptr) != 0 || is_open_to_vms(s, &addr, port))
			continue;
		fprintf(stderr,
		        "%s  anantactl settings set 'walls.open+={\"prefix\":\"%s/%d\",\"protocol\":\"tcp\",\"ports\":%u}'\n",
		        heading, IP_ADDR_TEXT(&addr), ip_addr_is_v4(&addr) ? 32 : 128, port);
		heading = "";
	}
}

static const struct ip_prefix *find_overlap(const struct grant *a, const struct grant *b)
{
	for (uint32_t i = 0; i < a->n_dips; i++)
		for (uint32_t k = 0; k < b->n_dips; k++)
			if (ip_prefix_overlaps(&a->dips[i], &b->dips[k]))
				return &a->dips[i];
	return nullptr;
}

static void explain_overlaps(const struct store *s, const struct addition *a)
{
	for (uint32_t i = 0; i < s->grants.n; i++) {
		const struct grant *g = store_at(&s->grants, i);
		const struct ip_prefix *shared = find_overlap(&a->asked, g);
		if (shared != nullptr && g->who.role == IDENTITY_TENANT && !grant_has_tenant(g, a->name))
			cli_complain("warning: %s overlaps the prefixes of tenant/%s, so both may use the VMs there that have no "
			             "tenant; `anantactl dip set DIP --tenant` keeps them apart",
			             IP_PREFIX_TEXT(shared), g->who.name);
	}
}

static void explain_addition(const struct cli *cli, const struct addition *a)
{
	fprintf(stderr, "Cluster %s is the tenant %s, and takes addresses from the pool %s.\n", a->name, a->name,
	        a->pool->name);
	if (a->pool->n_tenants == 0)
		fprintf(stderr, "From now on, that pool serves only the tenants that `anantactl pool show %s` lists.\n",
		        a->pool->name);
	if (a->widens_grant)
		fprintf(stderr, "tenant/%s had a grant already. Its existing certificates get the cluster's verbs, too.\n",
		        a->name);
	if (a->readmits)
		fprintf(stderr,
		        "tenant/%s was revoked, and is admitted again. Its earlier certificates and tokens stay refused.\n",
		        a->name);
	fprintf(stderr,
	        "The Secret's tokens expire on %s. Whatever has joined by then keeps working. For new tokens, repeat this "
	        "command and apply its output.\n",
	        CERTIFICATE_TIME_TEXT(a->tokens[CONTROLLER].expires_ms / 1000));
	if (a->n_earlier > 0)
		fprintf(stderr, "Earlier tokens %s: %u\n",
		        options_has(cli->options, "--replace") ? "revoked" : "that stay valid, unless you add --replace",
		        a->n_earlier);
	explain_overlaps(&cli->state, a);
	if (!a->has_vms)
		return;
	fprintf(stderr,
	        "Each node's VM must belong to the tenant (`anantactl dip set DIP --tenant %s`), or lie in --prefixes.\n",
	        a->name);
	explain_walls(&cli->state);
}

// No value needs escaping in YAML's double quotes.
static void print_secret(const struct cli *cli, const struct addition *a)
{
	char text[TOKENS][TOKEN_TEXT_BYTES];
	char until[UTC_TEXT_BYTES];
	struct kube_managers managers = {};
	for (uint32_t i = 0; i < cli->state.managers.n; i++)
		kube_managers_add(&managers, store_manager(&cli->state, i)->api);
	utc_format(a->tokens[CONTROLLER].expires_ms, until);
	json_auto_t *data = json_pack("{s:s, s:s, s:s, s:s, s:s*}", "managers", KUBE_MANAGERS_TEXT(&managers), "cluster",
	                              a->name, "pool", a->pool->name, KUBE_SECRET_CONTROLLER_TOKEN,
	                              token_text_format(&a->texts[CONTROLLER], text[CONTROLLER]), KUBE_SECRET_AGENT_TOKEN,
	                              a->has_vms ? nullptr : token_text_format(&a->texts[AGENT], text[AGENT]));
	if (cli->options->is_json) {
		cli_print_json(json_pack("{s:s, s:s, s:{s:s, s:s, s:{s:s}}, s:o}", "apiVersion", "v1", "kind", "Secret",
		                         "metadata", "name", KUBE_SECRET_NAME, "namespace", KUBE_SECRET_NAMESPACE,
		                         "annotations", "ananta.io/expires", until, "stringData", TAKE(data)));
		return;
	}
	printf("apiVersion: v1\nkind: Secret\nmetadata:\n  name: " KUBE_SECRET_NAME "\n  namespace: " KUBE_SECRET_NAMESPACE
	       "\n  annotations:\n    ananta.io/expires: \"%s\"\nstringData:\n",
	       until);
	for (void *at = json_object_iter(data); at != nullptr; at = json_object_iter_next(data, at))
		printf("  %s: \"%s\"\n", json_object_iter_key(at), json_string_value(json_object_iter_value(at)));
}

static enum status submit_addition(struct cli *cli, struct addition *a)
{
	char leader[ENDPOINT_TEXT_BYTES];
	uint64_t version;
	bool is_unchanged;
	struct error err = {};
	enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	if (join_tokens_find_leader_api(cli->client, leader, &err) != 0)
		return cli_report(&err);
	status = kube_cluster_query(cli);
	if (status != STATUS_DONE)
		return status;
	const int code = plan_addition(cli, a, &err);
	if (code == ERR_NO_MEMORY)
		error_set(&err, ERR_NO_MEMORY, "out of memory");
	if (code != 0)
		return cli_report(&err);
	status = schema_submit(cli, &a->changes, &version, &is_unchanged);
	if (status != STATUS_DONE)
		return status;
	for (uint32_t i = 0; i < a->n_tokens; i++)
		if (join_tokens_complete(cli->client, &a->tokens[i], &a->texts[i], &err) != 0)
			return cli_report(&err);
	return STATUS_DONE;
}

enum status kube_cluster_add(struct cli *cli, const char *name)
{
	SCOPED(addition_fini) struct addition a = { .name = name };
	struct error err = {};
	if (read_options(cli->options, &a, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	const enum status status = submit_addition(cli, &a);
	if (status != STATUS_DONE)
		return status;
	explain_addition(cli, &a);
	print_secret(cli, &a);
	if (fflush(stdout) == 0 && !ferror(stdout))
		return STATUS_DONE;
	cli_complain("the Secret could not be written, and its tokens are lost; repeat the command");
	return STATUS_USAGE;
}
