// anantactl kubernetes list, prune and remove.
#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/utc.h"
#include "common/io/os/utc_text.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/kubernetes/cluster.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/rpc/transaction.h"
#include "manager/core/joining/tenant_rules.h"
#include "manager/core/joining/token_rules.h"

static enum status query_members(struct cli *cli, const char *name)
{
	const enum status status = cli_query_more(cli, query_name(OBJECT_DIP, QUERY_TENANT, name, WITH_POLICY | WITH_HOST));
	return status != STATUS_DONE ? status : cli_query_more(cli, query_name(OBJECT_VIP, QUERY_TENANT, name, 0));
}

static bool is_gone(const struct store *s, const struct node_info *host)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host->name);
	return store_lookup_mark(s, &key) != nullptr;
}

// ---- list ----

static void describe_members(const struct store *s, const char *name, json_t *row)
{
	int n_machines = 0;
	int n_gone = 0;
	int n_dips = 0;
	int n_vips = 0;
	for (uint32_t i = 0; i < s->hosts.n; i++) {
		const bool is_own = tenant_rules_owns_host(s, name, store_host(s, i));
		n_machines += is_own;
		n_gone += is_own && is_gone(s, store_host(s, i));
	}
	for (uint32_t i = 0; i < s->policies.n; i++)
		n_dips += strcmp(store_policy(s, i)->tenant, name) == 0;
	for (uint32_t i = 0; i < s->vips.n; i++)
		n_vips += strcmp(store_vip(s, i)->tenant, name) == 0;
	json_object_update_new(
		row, json_pack("{s:i, s:i, s:i, s:i}", "machines", n_machines, "gone", n_gone, "dips", n_dips, "vips", n_vips));
}

static json_t *describe_cluster(const struct store *s, const char *name)
{
	json_t *pools = json_array();
	uint64_t last_ms = 0;
	int n_tokens = 0;
	for (uint32_t i = 0; i < s->pools.n; i++) {
		const struct pool *pool = store_at(&s->pools, i);
		if (pool_lists_tenant(pool, name))
			json_array_append_new(pools, json_string(pool->name));
	}
	for (uint32_t i = 0; i < s->tokens.n; i++) {
		const struct token *t = store_at(&s->tokens, i);
		if (!kube_cluster_has_token(s, name, t))
			continue;
		n_tokens++;
		last_ms = t->expires_ms > last_ms ? t->expires_ms : last_ms;
	}
	json_t *row = json_pack("{s:s, s:o, s:i, s:s?}", "cluster", name, "pools", pools, "tokens", n_tokens, "expires",
	                        n_tokens > 0 ? UTC_TEXT(last_ms) : nullptr);
	describe_members(s, name, row);
	return row;
}

static enum status list_clusters(struct cli *cli, const char *operand)
{
	enum status status = kube_cluster_query(cli);
	if (status != STATUS_DONE)
		return status;
	json_auto_t *rows = json_array();
	for (uint32_t i = 0; i < cli->state.grants.n; i++) {
		const struct grant *g = store_at(&cli->state.grants, i);
		if (!grant_is_of_cluster(g))
			continue;
		status = query_members(cli, g->who.name);
		if (status != STATUS_DONE)
			return status;
		size_t at = json_array_size(rows);
		while (at > 0 &&
		       strcmp(json_string_value(json_object_get(json_array_get(rows, at - 1), "cluster")), g->who.name) > 0)
			at--;
		json_array_insert_new(rows, at, describe_cluster(&cli->state, g->who.name));
	}
	cli_print_rows(cli, "CLUSTER POOLS <MACHINES <GONE <DIPS <VIPS <TOKENS EXPIRES", TAKE(rows));
	return STATUS_DONE;
}

// ---- prune and remove ----

static enum status find_cluster(struct cli *cli, const char *name)
{
	const struct identity who = token_tenant_identity(name);
	const enum status status = kube_cluster_query(cli);
	if (status != STATUS_DONE)
		return status;
	if (grant_is_of_cluster(store_lookup_grant(&cli->state, &who)))
		return query_members(cli, name);
	cli_complain("there is no cluster \"%.70s\"; see `anantactl kubernetes list`", cli_shown(name));
	return STATUS_REFUSED;
}

static int append_deletion(struct change_list *changes, struct object_key key)
{
	return change_list_append(changes, &(struct change){ .key = key, .is_delete = true });
}

static bool is_in_use(const struct store *s, const struct node_info *host)
{
	bool is_used = !is_gone(s, host);
	for (uint32_t i = 0; !is_used && i < s->vips.n; i++)
		is_used = vip_config_has_dip(store_vip(s, i), &host->addr) ||
		          (!ip_addr_is_unspecified(&host->addr6) && vip_config_has_dip(store_vip(s, i), &host->addr6));
	return is_used;
}

static int remove_hosts(const struct store *s, const char *name, bool keeps_used, struct change_list *changes)
{
	for (uint32_t i = 0; i < s->hosts.n; i++)
		if (tenant_rules_owns_host(s, name, store_host(s, i)) && !(keeps_used && is_in_use(s, store_host(s, i))))
			TRY(append_deletion(changes, object_key_of(OBJECT_HOST, store_host(s, i))));
	return 0;
}

static int leave_pool(const struct pool *old, const char *name, struct change_list *changes)
{
	struct grant_tenant tenants[LIMIT_POOL_TENANTS];
	struct pool pool = *old;
	pool.tenants = tenants;
	pool.n_tenants = 0;
	pool.revision++;
	for (uint32_t i = 0; i < old->n_tenants; i++)
		if (strcmp(old->tenants[i].name, name) != 0)
			tenants[pool.n_tenants++] = old->tenants[i];
	return pool.n_tenants < old->n_tenants ? change_list_append_copy(changes, OBJECT_POOL, &pool) : 0;
}

// The revocation keeps this cluster's certificates out of a later cluster with the same name.
static int remove_access(const struct store *s, const char *name, struct change_list *changes)
{
	const struct identity who = token_tenant_identity(name);
	struct change revocation = { .key = object_key_of_identity(OBJECT_STANDING, &who),
		                         .standing = { .id = identity_id(&who), .who = who, .state = STANDING_REVOKED } };
	TRY(kube_cluster_revoke_tokens(s, name, changes));
	for (uint32_t i = 0; i < s->pools.n; i++)
		TRY(leave_pool(store_at(&s->pools, i), name, changes));
	TRY(append_deletion(changes, object_key_of_identity(OBJECT_GRANT, &who)));
	return change_list_append(changes, &revocation);
}

// Submits the changes and reports the result. `code` is nonzero if memory ran out while the changes were made.
static enum status submit_removals(struct cli *cli, int code, struct change_list *changes, const char *name,
                                   const char *what)
{
	struct error err = {};
	uint64_t version = cli->state.version;
	bool is_unchanged = true;
	if (code != 0) {
		error_set(&err, ERR_NO_MEMORY, "out of memory");
		return cli_report(&err);
	}
	if (changes->n > 0 &&
	    transaction_submit(cli->client, changes, &(struct command_terms){}, &version, &is_unchanged, &err) != 0)
		return cli_report(&err);
	for (uint32_t i = 0; i < changes->n; i++)
		if (changes->items[i].key.kind == OBJECT_HOST)
			fprintf(stderr, "host %s removed\n", changes->items[i].key.name);
	return report_change(cli, "cluster", name, is_unchanged ? "unchanged" : what, version, nullptr);
}

static enum status prune_cluster(struct cli *cli, const char *name)
{
	SCOPED(change_list_fini) struct change_list changes = {};
	const enum status status = find_cluster(cli, name);
	if (status != STATUS_DONE)
		return status;
	const int code = remove_hosts(&cli->state, name, true, &changes);
	return submit_removals(cli, code, &changes, name, "pruned");
}

// Deletes only the VIPs of Services, whose names begin with the cluster's name. The tenant may have other VIPs too.
static enum status remove_cluster(struct cli *cli, const char *name)
{
	const struct store *s = &cli->state;
	SCOPED(change_list_fini) struct change_list changes = {};
	const enum status status = find_cluster(cli, name);
	if (status != STATUS_DONE)
		return status;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < s->vips.n; i++) {
		const struct vip_config *vip = store_vip(s, i);
		if (vip->owner[0] != '\0' && strncmp(vip->name, name, strlen(name)) == 0 && vip->name[strlen(name)] == '/')
			code = append_deletion(&changes, object_key_of_addr(OBJECT_VIP, &vip->vip));
	}
	const uint32_t n_vips = changes.n;
	if (code == 0)
		code = remove_hosts(s, name, false, &changes);
	if (options_has(cli->options, "--yes"))
		return submit_removals(cli, code != 0 ? code : remove_access(s, name, &changes), &changes, name, "removed");
	cli_complain("this deletes the cluster's VIPs (%u) and hosts (%u), and revokes tenant/%s; confirm it with --yes",
	             n_vips, changes.n - n_vips, name);
	return STATUS_USAGE;
}

// clang-format off
const struct command kubernetes_commands[] = {
	{ "kubernetes", "add", CHANGES, TOPIC_KUBERNETES,
	  "make a Kubernetes cluster a tenant, and print a Secret with new tokens for `kubectl apply`",
	  "kubernetes add prod --pool public", .run = kube_cluster_add, OPERANDS(OPERAND("NAME", VALUE_TEXT)),
	  OPTIONS(OPTION("--prefixes", "PREFIX,...", VALUE_TEXT,
	                 "the nodes' networks. Machines must lie in them, and the cluster may use VMs there that have "
	                 "no tenant", .is_list = true, .on_empty = EMPTY_NEEDS_BRACKETS),
	          OPTION("--ttl", "DURATION", VALUE_TEXT, "how long the tokens are valid, like 12h or 30d (default: 365d)"),
	          OPTION("--uses", "N", VALUE_NUMBER, "how often each token can be used (default: 10,000)"),
	          OPTION("--pool", "NAME", VALUE_TEXT,
	                 "the pool of Services that name none (default: the one that lists the cluster, \"default\", or "
	                 "the only pool)", .on_empty = EMPTY_PASSED, .completion = OFFER_POOL),
	          FLAG("--replace", "revoke the cluster's earlier tokens"),
	          OPTION("--nodes", "machines|vms", VALUE_TEXT,
	                 "machines run an agent each, and VMs run on Ananta's hosts (default: as before, or machines)")) },
	{ "kubernetes", "list", READS, TOPIC_KUBERNETES, "list the Kubernetes clusters with their nodes, VIPs and tokens",
	  "kubernetes list", .run = list_clusters },
	{ "kubernetes", "plan", PLANS, TOPIC_KUBERNETES,
	  "report which address each Service in `kubectl get services -A -o json` would get, and change nothing",
	  "kubernetes plan prod -f services.json", .run = kube_cluster_plan, OPERANDS(OPERAND("NAME", VALUE_TEXT)),
	  OPTIONS(OPTION_FILE_IF_ANY,
	          OPTION("--pool", "NAME", VALUE_TEXT,
	                 "the pool of Services that name none (default: the one that lists the cluster, \"default\", or "
	                 "the only pool)", .completion = OFFER_POOL)) },
	{ "kubernetes", "values", READS, TOPIC_KUBERNETES,
	  "print the chart's values that match MetalLB's pools, advertisements and peers; it needs no site",
	  "kubernetes values -f metallb.json", .run = kube_cluster_values, OPTIONS(OPTION_FILE_IF_ANY), .refuses_empty_values = true },
	{ "kubernetes", "prune", CHANGES, TOPIC_KUBERNETES,
	  "remove a cluster's hosts that are gone, and that none of its VIPs lists", "kubernetes prune prod",
	  .run = prune_cluster, OPERANDS(OPERAND("NAME", VALUE_TEXT)) },
	{ "kubernetes", "remove", CHANGES, TOPIC_KUBERNETES,
	  "delete a cluster's VIPs, hosts and grant, and revoke its certificates and tokens",
	  "kubernetes remove prod --yes", .run = remove_cluster, OPERANDS(OPERAND("NAME", VALUE_TEXT)),
	  OPTIONS(OPTION_YES) },
	{ 0 },
};
// clang-format on
