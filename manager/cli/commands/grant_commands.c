#include "common/model/typed_addr.h"
#include "manager/cli/commands/grant_commands.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/limits.h"
#include "common/model/schema.h"
#include "manager/audit/object_json.h"
#include "manager/cli/commands/schema_raise.h"
#include "manager/cli/commands/version_commands.h"
#include "manager/api/plan/plan.h"
#include "manager/cli/commands/tenant_traffic.h"
#include "manager/cli/shell/table.h"
#include "manager/core/trust/share.h"

#define GRANT_OPTIONS (HOST_GRANT_OPTIONS | OPTION_VIP_PREFIXES | OPTION_VERBS)
#define QUOTA_OPTIONS (OPTION_MAX_VIPS | OPTION_MAX_ENDPOINTS | OPTION_MAX_PORTS | OPTION_MAX_GROUPS | OPTION_MAX_MB)

static enum status complain(const char *prefix, const struct error *err)
{
	cli_complain("%s%s", prefix, err->text);
	return STATUS_USAGE;
}

// Finishes the changes.
static enum status submit(struct cli *cli, struct change *items, uint32_t n, const char *noun, const char *name,
                          const char *what, json_t *warnings)
{
	uint64_t version;
	bool is_unchanged;
	const enum status status = schema_submit(cli, &(struct change_list){ n, n, items }, &version, &is_unchanged);
	for (uint32_t i = 0; i < n; i++)
		change_fini(&items[i]);
	if (status == STATUS_DONE)
		return report_change(cli, noun, name, is_unchanged ? "unchanged" : what, version, warnings);
	json_decref(warnings);
	return status;
}

// ---- lists in options: "a,b"; "" is none ----

// False: there is no further word.
static bool next_word(const char **at, char *word, size_t size)
{
	*at += strspn(*at, ", ");
	const size_t n = strcspn(*at, ", ");
	(void)text_format(word, size, "%.*s", (int)n, *at);
	*at += n;
	return n > 0;
}

int read_prefix_list(const char *option, const char *text, struct ip_prefix **list, uint32_t *n, struct error *err)
{
	char word[2 * IP_PREFIX_TEXT_BYTES];
	if (text == NULL)
		return 0;
	memory_free(*list);
	*n = 0;
	*list = memory_array(strlen(text), sizeof **list);
	if (*list == NULL)
		return error_set(err, ERR_NO_MEMORY, "%s: out of memory", option);
	while (next_word(&text, word, sizeof word))
		if (typed_prefix_parse(word, &(*list)[(*n)++], err) != 0)
			return error_prefix(err, "%s: ", option);
	return 0;
}

int read_tenant_list(const char *text, struct grant_tenant **list, uint32_t *n, struct error *err)
{
	char word[2 * NAME_BYTES];
	if (text == NULL)
		return 0;
	memory_free(*list);
	*n = 0;
	*list = memory_array(strlen(text), sizeof **list);
	if (*list == NULL)
		return error_set(err, ERR_NO_MEMORY, "tenants: out of memory");
	while (next_word(&text, word, sizeof word))
		if (!text_copy((*list)[(*n)++].name, NAME_BYTES, word))
			return error_set(err, ERR_INVALID, "tenants: a name has at most %d characters", NAME_BYTES - 1);
	return 0;
}

static int read_verbs(const char *text, struct grant *g, struct error *err)
{
	char word[NAME_BYTES];
	char words[FIELD_WORDS_BYTES];
	g->verbs = text != NULL ? 0 : g->verbs;
	while (text != NULL && next_word(&text, word, sizeof word)) {
		const struct field_word *verb = field_word_parse(grant_verbs, word);
		if (verb == NULL)
			return error_set(err, ERR_INVALID, "verbs: must be %s, got \"%s\"", field_words_format(grant_verbs, words),
			                 word);
		g->verbs |= (uint32_t)verb->value;
	}
	return 0;
}

// A limit that the option does not name stays.
static int read_limit(const struct options *o, option_set bit, uint32_t *limit, struct error *err)
{
	uint64_t value;
	const char *usage = option_usage(bit) + strlen("--");
	if (!options_has(o, bit))
		return 0;
	if (strcmp(options_get(o, bit), "none") == 0)
		value = 0;
	else if (!text_parse_u64(options_get(o, bit), 1, UINT32_MAX, &value))
		return error_set(err, ERR_INVALID, "%.*s: must be a number from 1 on, or \"none\" for no limit; got \"%.40s\"",
		                 (int)strcspn(usage, " "), usage, options_get(o, bit));
	*limit = (uint32_t)value;
	return 0;
}

// ---- grants ----

// What the options do not name stays as it is. A tenant's first grant has all verbs, and the tenant of its own name. The change is for
// change_fini also on failure.
static enum status read_grant(struct cli *cli, const struct identity *who, struct change *ret_change)
{
	const struct options *o = cli->options;
	const struct grant *old = store_lookup_grant(&cli->state, who);
	const struct grant none = { .id = identity_id(who), .who = *who };
	struct grant *g = fields_clone(&grant_record, old != NULL ? old : &none, sizeof *g);
	const bool is_new_tenant = old == NULL && who->role == IDENTITY_TENANT;
	struct error err = { 0 };
	*ret_change = (struct change){ .key = object_key_of_identity(OBJECT_GRANT, who), .grant = g };
	if (g == NULL) {
		cli_complain("out of memory");
		return STATUS_UNREACHABLE;
	}
	g->verbs = is_new_tenant ? GRANT_ALL_VERBS : g->verbs;
	const char *tenants = is_new_tenant && !options_has(o, OPTION_TENANTS) ? who->name : options_get(o, OPTION_TENANTS);
	if (read_prefix_list("prefixes", options_get(o, OPTION_PREFIXES), &g->dips, &g->n_dips, &err) != 0 ||
	    read_prefix_list("vip-prefixes", options_get(o, OPTION_VIP_PREFIXES), &g->vips, &g->n_vips, &err) != 0 ||
	    read_tenant_list(tenants, &g->tenants, &g->n_tenants, &err) != 0 ||
	    read_verbs(options_get(o, OPTION_VERBS), g, &err) != 0 ||
	    read_limit(o, OPTION_MAX_DIPS, &g->max_dips, &err) != 0 || grant_validate(g, &err) != 0)
		return complain(strncmp(err.text, "role", strlen("role")) == 0 ? "" : "--", &err);
	return STATUS_DONE;
}

static json_t *warn_of_open_ownership(const struct store *state, const struct identity *who)
{
	if (who->role != IDENTITY_AGENT || store_enforces_ownership(state))
		return NULL;
	return json_pack(
		"[s]",
		"prefixes and tenants of hosts have no effect until `anantactl settings set security.ownership=enforced`");
}

static json_t *warn_of_grant(const struct store *state, const struct identity *who, const struct grant *after)
{
	struct lost_protections lost;
	protections_compare_grants(store_lookup_grant(state, who), after, &lost);
	if (lost.n > 0)
		return plan_add_lost(json_array(), &lost);
	return after != NULL ? warn_of_open_ownership(state, who) : NULL;
}

static enum status get_grant(struct cli *cli, const struct identity *who)
{
	const struct ip_addr id = identity_id(who);
	return cli_query(cli, query_addr(OBJECT_GRANT, QUERY_KEY, &id, 0));
}

static enum status set_grant(struct cli *cli, const char *operand)
{
	struct identity who;
	struct change change = { 0 };
	struct error err = { 0 };
	if (identity_parse(operand, &who, &err) != 0)
		return complain("", &err);
	enum status status = get_grant(cli, &who);
	if (status == STATUS_DONE)
		status = read_grant(cli, &who, &change);
	if (status == STATUS_DONE)
		return submit(cli, &change, 1, "grant", operand, "set", warn_of_grant(&cli->state, &who, change.grant));
	change_fini(&change);
	return status;
}

static enum status delete_grant(struct cli *cli, const char *operand)
{
	struct identity who;
	struct error err = { 0 };
	if (identity_parse(operand, &who, &err) != 0)
		return complain("", &err);
	struct change delete = { .key = object_key_of_identity(OBJECT_GRANT, &who), .is_delete = true };
	const enum status status = get_grant(cli, &who);
	if (status != STATUS_DONE)
		return status;
	return submit(cli, &delete, 1, "grant", operand, "deleted", warn_of_grant(&cli->state, &who, NULL));
}

static int compare_grants(const void *a, const void *b)
{
	const struct identity *x = &(*(const struct grant *const *)a)->who;
	const struct identity *y = &(*(const struct grant *const *)b)->who;
	return x->role != y->role ? (int)x->role - (int)y->role : strcmp(x->name, y->name);
}

static enum status list_grants(struct cli *cli, const char *operand)
{
	const enum status status = cli_query(cli, query_all(OBJECT_GRANT, 0));
	if (status != STATUS_DONE)
		return status;
	const uint32_t n = cli->state.grants.n;
	const void **grants = memory_array(n, sizeof *grants);
	if (grants == NULL)
		return cli_report(&(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
	for (uint32_t i = 0; i < n; i++)
		grants[i] = store_at(&cli->state.grants, i);
	qsort(grants, n, sizeof *grants, compare_grants);
	json_t *rows = json_array();
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(rows, object_json_of_grant(grants[i]));
	memory_free(grants);
	cli_print_rows(cli, "WHO TENANTS PREFIXES VIP-PREFIXES VERBS <MAX-DIPS", rows);
	return STATUS_DONE;
}

// ---- hosts and muxes ----

// "10.0.0.101,2001:db8:f::101". A node that is not known yet becomes known.
static enum status read_address(struct cli *cli, const struct object_key *key, struct change *ret_change)
{
	char word[2 * IP_ADDR_TEXT_BYTES];
	const char *text = options_get(cli->options, OPTION_ADDRESS);
	const struct node_info *old =
		(key->kind == OBJECT_MUX ? store_lookup_mux : store_lookup_host)(&cli->state, key->name);
	struct node_info *node = &ret_change->node;
	*ret_change = (struct change){ .key = *key };
	if (old != NULL)
		*node = *old;
	else
		node->awaits_agent = key->kind == OBJECT_HOST && cli->state.schema >= SCHEMA_SERVED;
	memcpy(node->name, key->name, sizeof node->name);
	node->addr6 = (struct ip_addr){ { 0 } };
	(void)next_word(&text, word, sizeof word);
	enum status status = cli_parse_addr("--address", word, &node->addr);
	if (status == STATUS_DONE && next_word(&text, word, sizeof word))
		status = cli_parse_addr("--address", word, &node->addr6);
	if (status != STATUS_DONE || !next_word(&text, word, sizeof word))
		return status;
	cli_complain("--address: takes one address, or an IPv4 and an IPv6 address");
	return STATUS_USAGE;
}

// Into a change that has the host as it is to be otherwise. "" and "none" take the addresses away.
static enum status read_outside(const struct options *o, struct node_info *host)
{
	char word[2 * IP_ADDR_TEXT_BYTES];
	const char *text = options_get(o, OPTION_OUTSIDE);
	uint64_t n_ports = host->outside.n_ports;
	if (options_has(o, OPTION_OUTSIDE_PORTS) &&
	    !text_parse_u64(options_get(o, OPTION_OUTSIDE_PORTS), OUTSIDE_PORTS_MIN, OUTSIDE_PORTS_MAX, &n_ports)) {
		cli_complain("--outside-ports: must be a power of two from %u to %u", OUTSIDE_PORTS_MIN, OUTSIDE_PORTS_MAX);
		return STATUS_USAGE;
	}
	if (text == NULL && host->outside.n_ports == 0) {
		cli_complain("--outside-ports: the host has no outside address; give one with --outside");
		return STATUS_USAGE;
	}
	if (text != NULL)
		host->outside = (struct outside){ 0 };
	host->outside.n_ports = (uint16_t)n_ports;
	while (text != NULL && next_word(&text, word, sizeof word) && strcmp(word, "none") != 0) {
		struct ip_addr addr;
		if (cli_parse_addr("--outside", word, &addr) != STATUS_DONE)
			return STATUS_USAGE;
		if (!ip_addr_is_unspecified(&host->outside.addrs[!ip_addr_is_v4(&addr)])) {
			cli_complain("--outside: takes one address of each family");
			return STATUS_USAGE;
		}
		host->outside.addrs[!ip_addr_is_v4(&addr)] = addr;
	}
	return STATUS_DONE;
}

static enum status read_node(struct cli *cli, const struct object_key *key, struct change *ret_change)
{
	const struct node_info *host = store_lookup_host(&cli->state, key->name);
	enum status status = STATUS_DONE;
	if (options_has(cli->options, OPTION_ADDRESS)) {
		status = read_address(cli, key, ret_change);
	} else if (host != NULL) {
		*ret_change = (struct change){ .key = *key, .node = *host };
	} else {
		cli_complain("host: no host \"%s\" is known; its agent makes it known", key->name);
		return STATUS_REFUSED;
	}
	if (status != STATUS_DONE || !options_has(cli->options, OPTION_OUTSIDE | OPTION_OUTSIDE_PORTS))
		return status;
	return read_outside(cli->options, &ret_change->node);
}

static enum status set_node(struct cli *cli, enum object_kind kind, const char *name)
{
	struct identity who = { .role = IDENTITY_AGENT };
	const struct object_key key = object_key_of_name(kind, name);
	const bool has_grant = options_has(cli->options, HOST_GRANT_OPTIONS);
	const bool has_node = options_has(cli->options, OPTION_ADDRESS | OPTION_OUTSIDE | OPTION_OUTSIDE_PORTS);
	const char *noun = kind == OBJECT_MUX ? "mux" : "host";
	struct change changes[2] = { 0 };
	uint32_t n = 0;
	if (!text_is_name(name) || !text_copy(who.name, sizeof who.name, name)) {
		cli_complain("%s: a name is 1 to 63 of A-Z a-z 0-9 . _ -", noun);
		return STATUS_USAGE;
	}
	if (!has_grant && !has_node) {
		cli_complain("host set: needs --prefixes, --tenants, --max-dips, --address or --outside");
		return STATUS_USAGE;
	}
	enum status status = get_grant(cli, &who);
	if (status == STATUS_DONE && has_node)
		status = cli_query_more(cli, query_name(kind, QUERY_KEY, name, 0));
	if (status == STATUS_DONE && has_node)
		status = read_node(cli, &key, &changes[n++]);
	if (status == STATUS_DONE && has_grant)
		status = read_grant(cli, &who, &changes[n++]);
	if (status == STATUS_DONE)
		return submit(cli, changes, n, noun, name, "set", has_grant ? warn_of_open_ownership(&cli->state, &who) : NULL);
	for (uint32_t i = 0; i < n; i++)
		change_fini(&changes[i]);
	return status;
}

enum status set_host(struct cli *cli, const char *operand)
{
	return set_node(cli, OBJECT_HOST, operand);
}

enum status set_mux(struct cli *cli, const char *operand)
{
	return set_node(cli, OBJECT_MUX, operand);
}

// ---- quotas ----

static enum status set_tenant(struct cli *cli, const char *name)
{
	static const option_set bits[QUOTA_KINDS] = { OPTION_MAX_VIPS, OPTION_MAX_ENDPOINTS, OPTION_MAX_PORTS,
		                                          OPTION_MAX_GROUPS };
	struct change change = { .key = object_key_of_name(OBJECT_QUOTA, name), .is_delete = true };
	struct error err = { 0 };
	if (!text_is_name(name) || !options_has(cli->options, QUOTA_OPTIONS)) {
		cli_complain(text_is_name(name)
		                 ? "tenant set: needs --max-vips, --max-endpoints, --max-ports, --max-groups or --max-mb"
		                 : "tenant: a name is 1 to 63 of A-Z a-z 0-9 . _ -");
		return STATUS_USAGE;
	}
	const enum status status = cli_query(cli, query_name(OBJECT_QUOTA, QUERY_KEY, name, 0));
	if (status != STATUS_DONE)
		return status;
	const struct quota *old = store_lookup_quota(&cli->state, name);
	change.quota = old != NULL ? *old : (struct quota){ 0 };
	memcpy(change.quota.tenant, change.key.name, sizeof change.quota.tenant);
	for (int k = 0; k < QUOTA_KINDS; k++) {
		if (read_limit(cli->options, bits[k], &change.quota.most[k], &err) != 0)
			return complain("--", &err);
		change.is_delete = change.is_delete && change.quota.most[k] == 0;
	}
	if (read_limit(cli->options, OPTION_MAX_MB, &change.quota.max_mb, &err) != 0)
		return complain("--", &err);
	if (change.quota.max_mb != 0 && cli->state.schema < SCHEMA_OWNERS) {
		cli_complain("--max-mb: all managers must know it; upgrade them, and then run `anantactl cluster finalize`");
		return STATUS_REFUSED;
	}
	change.is_delete = change.is_delete && change.quota.max_mb == 0;
	return submit(cli, &change, 1, "tenant", name, "set", NULL);
}

// NULL: the leader cannot tell.
static void put_share(json_t *row, const struct tenant_share *s)
{
	json_object_set_new(row, "history_bytes", s != NULL ? json_integer((json_int_t)s->history_bytes) : json_null());
	json_object_set_new(row, "events", s != NULL ? json_integer((json_int_t)s->events) : json_null());
	json_object_set_new(row, "connections", s != NULL ? json_integer((json_int_t)s->connections) : json_null());
	json_object_set_new(row, "requests", s != NULL ? json_integer((json_int_t)s->requests) : json_null());
	json_object_set_new(row, "delayed", s != NULL ? json_integer((json_int_t)s->delayed) : json_null());
}

// The row of a tenant, which is made where there is none.
static json_t *row_of(json_t *rows, const struct store *state, const char *tenant)
{
	json_t *row = json_object_get(rows, tenant);
	if (row != NULL)
		return row;
	const struct quota *quota = store_lookup_quota(state, tenant);
	struct quota none = { 0 };
	(void)text_copy(none.tenant, sizeof none.tenant, tenant);
	row = object_json_of_quota(quota != NULL ? quota : &none);
	for (enum quota_kind k = 0; k < QUOTA_KINDS; k++)
		json_object_set_new(row, quota_kind_name(k), json_integer(0));
	json_object_set_new(row, "bytes", json_integer(0));
	put_share(row, state->schema >= SCHEMA_OWNERS ? &(struct tenant_share){ 0 } : NULL);
	json_object_set_new(rows, tenant, row);
	return row;
}

static void add_usage(json_t *row, const struct quota_usage *usage, uint64_t n_bytes)
{
	json_t *bytes = json_object_get(row, "bytes");
	json_integer_set(bytes, json_integer_value(bytes) + (json_int_t)n_bytes);
	for (enum quota_kind k = 0; k < QUOTA_KINDS; k++) {
		json_t *n = json_object_get(row, quota_kind_name(k));
		json_integer_set(n, json_integer_value(n) + (json_int_t)usage->n[k]);
	}
}

// A tenant without documents or quotas is listed only if its requests were delayed.
static int add_shares(struct cli *cli, json_t *rows, struct error *err)
{
	struct message request = { .type = MESSAGE_SHARES_REQUEST };
	for (bool has_more = true; has_more;) {
		struct message reply;
		const int code = client_request(cli->client, &request, MESSAGE_SHARES_REPLY, &reply, err);
		if (code != 0)
			return code;
		for (uint32_t i = 0; i < reply.shares.n; i++) {
			const struct tenant_share *s = &reply.shares.items[i];
			if (s->document_bytes > 0 && !client_has_everything(cli->client))
				add_usage(row_of(rows, &cli->state, s->tenant), &s->usage, s->document_bytes);
			if (s->delayed > 0 || json_object_get(rows, s->tenant) != NULL)
				put_share(row_of(rows, &cli->state, s->tenant), s);
		}
		request.skip += reply.shares.n;
		has_more = reply.shares.more && reply.shares.n > 0;
		message_fini(&reply);
	}
	return 0;
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static enum status list_tenants(struct cli *cli, const char *operand)
{
	const struct store *state = &cli->state;
	enum status status = cli_query(cli, query_all(OBJECT_QUOTA, 0));
	if (status == STATUS_DONE && state->schema < SCHEMA_OWNERS) // later the sums come with the shares
		status = cli_query_more(cli, query_all(OBJECT_VIP, 0));
	if (status == STATUS_DONE && state->schema < SCHEMA_OWNERS)
		status = cli_query_more(cli, query_all(OBJECT_GROUP, 0));
	if (status != STATUS_DONE)
		return status;
	json_t *by_name = json_object();
	for (uint32_t i = 0; i < state->quotas.n; i++)
		(void)row_of(by_name, state, ((const struct quota *)store_at(&state->quotas, i))->tenant);
	for (uint32_t i = 0; i < state->vips.n; i++) {
		struct quota_usage usage = { 0 };
		quota_usage_add_vip(&usage, store_vip(state, i));
		add_usage(row_of(by_name, state, store_vip(state, i)->tenant), &usage,
		          share_quota_bytes(store_vip(state, i), NULL));
	}
	for (uint32_t i = 0; i < state->groups.n; i++)
		add_usage(row_of(by_name, state, store_group(state, i)->tenant), &(struct quota_usage){ .n[QUOTA_GROUPS] = 1 },
		          share_quota_bytes(NULL, store_group(state, i)));
	struct error err = { 0 };
	if (state->schema >= SCHEMA_OWNERS && add_shares(cli, by_name, &err) != 0) {
		json_decref(by_name);
		return cli_report(&err);
	}
	const char **names = memory_array(json_object_size(by_name), sizeof *names);
	size_t n = 0;
	for (void *at = json_object_iter(by_name); names != NULL && at != NULL; at = json_object_iter_next(by_name, at))
		names[n++] = json_object_iter_key(at);
	json_t *rows = json_array();
	if (n > 0)
		qsort(names, n, sizeof *names, compare_names);
	for (size_t i = 0; i < n; i++)
		json_array_append(rows, json_object_get(by_name, names[i]));
	memory_free(names);
	json_decref(by_name);
	cli_print_rows(
		cli,
		"TENANT <VIPS <MAX-VIPS <ENDPOINTS <MAX-ENDPOINTS <PORTS <MAX-PORTS <GROUPS <MAX-GROUPS <BYTES <MAX-MB "
		"<HISTORY-BYTES <EVENTS <REQUESTS <DELAYED",
		rows);
	return STATUS_DONE;
}

const struct command grant_commands[] = {
	{ "grant", "list", NULL, 0, 0, "list the rights of hosts, placers and tenants", "grant list", list_grants },
	{ "grant", "set", "ROLE/NAME", 0, GRANT_OPTIONS,
	  "grant rights to a tenant's certificate, or restrict a placer. Omitted options keep their values",
	  "grant set tenant/shop --vip-prefixes 203.0.113.0/28 --prefixes 10.1.0.0/16", set_grant },
	{ "grant", "delete", "ROLE/NAME", 0, 0, "delete a grant", "grant delete tenant/shop", delete_grant },
	{ "tenant", "list", NULL, 0, 0, "list the tenants with their usage and quotas", "tenant list", list_tenants },
	{ "tenant", "traffic", "[NAME]", 0, 0, "show the connections, packets and bytes of each tenant's VIPs",
	  "tenant traffic shop", tenant_traffic_show },
	{ "tenant", "set", "NAME", 0, QUOTA_OPTIONS, "set a tenant's quotas. The value \"none\" removes one",
	  "tenant set shop --max-vips 10 --max-ports 200000", set_tenant },
	{ 0 },
};
