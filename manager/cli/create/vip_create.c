// anantactl vip create: completes the document of vip_line.h from the cluster's state, and submits it as `vip apply` does.
#include <stdlib.h>
#include <string.h>

#include "common/model/pools/pool.h"
#include "common/model/trust/token.h"
#include "common/packet/headers.h"
#include "common/tls/credentials.h"
#include "manager/api/names/vm_lookup.h"
#include "manager/api/plan/body.h"
#include "manager/cli/commands/apply_commands.h"
#include "manager/cli/shell/change_report.h"
#include "manager/cli/shell/member_names.h"
#include "manager/cli/vips/lookup.h"
#include "manager/cli/create/served_wait.h"
#include "manager/cli/create/vip_line.h"
#include "manager/cli/shell/network_names.h"
#include "manager/cli/vips/vip_commands.h"
#include "manager/cli/shell/shared_rows.h"
#include "manager/client/access_client.h"
#include "manager/client/network_cache.h"
#include "manager/documents/vip_json.h"
#include "manager/documents/vip_network.h"

// ---- completing the document ----

// With --network, the addresses of the command line are private ones. They are DIPs from here on.
static int enter_network(const struct network *n, struct vip_line *line, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	for (struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		const struct ip_addr typed = s->addr;
		if (s->name[0] == '\0' && !network_to_dip(n, &typed, &s->addr) && network_find_block(n, &typed) < 0)
			return error_set(err, ERR_INVALID, "--to: %s lies in none of the subnets of network %s",
			                 ip_addr_format(&typed, text), n->name);
	}
	return 0;
}

static int fetch(struct cli *cli, const char *name, const struct vip_line *line, struct error *err)
{
	struct ip_addr addrs[LIMIT_DIPS_PER_ENDPOINT];
	struct query by_addr = { .kind = OBJECT_DIP, .by = QUERY_KEY, .with = WITH_POLICY | WITH_NETWORK, .addrs = addrs };
	const struct ip_addr id = vip_name_id("", name);
	int code = client_query(cli->client, query_addr(OBJECT_VIP, QUERY_NAMED, &id, WITH_NETWORK), &cli->state, err);
	if (code == 0 && client_has_everything(cli->client))
		return error_set(err, ERR_VERSION,
		                 "the leader does not know names of VIPs; upgrade all managers, or use `anantactl vip apply`");
	for (const struct line_server *s = line->servers; code == 0 && s < line->servers + line->n_servers; s++) {
		if (s->name[0] == '\0')
			addrs[by_addr.n_addrs++] = s->addr;
		else
			code = vm_lookup_fetch(cli->client, s->name, &cli->state, err);
	}
	if (code == 0 && by_addr.n_addrs > 0)
		code = client_query_more(cli->client, by_addr, &cli->state, err);
	return code != 0 ? code : lookup_fetch_pools(cli, err);
}

// Any address on the command line decides. Otherwise IPv4 is preferred.
static bool wants_v4(struct vm_scope in, const struct vip_line *line, const struct pool *pool)
{
	struct ip_addr addr;
	bool has_ip6_only = false;
	struct vm_scope ip4 = in;
	ip4.family = VM_IP4;
	if (!ip_addr_is_unspecified(&line->vip))
		return ip_addr_is_v4(&line->vip);
	for (const struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		if (s->name[0] == '\0')
			return ip_addr_is_v4(&s->addr);
		has_ip6_only |= vm_lookup_count(ip4, s->name, &addr) == 0 && vm_lookup_count(in, s->name, &addr) > 0;
	}
	if (pool == NULL)
		return !has_ip6_only;
	return pool->usage[0].n_addrs > 0 && !(has_ip6_only && pool->usage[1].n_addrs > 0);
}

// `--port 80,443 --to a:8080,a:8443` is a natural guess at mapping two ports.
static int check_repetition(const struct vip_line *line, const struct line_server *s, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	for (const struct line_server *other = line->servers; other < s; other++)
		if (other->port != s->port && ip_addr_equal(&other->addr, &s->addr))
			return error_set(
				err, ERR_INVALID,
				"--to: %s is listed twice; to map several ports, list it once and write --port 80:8080,443:8443",
				ip_addr_format(&s->addr, text));
	return 0;
}

// A VIP can use only its own tenant's DIPs, and those without a tenant.
static int choose_tenant(struct cli *cli, const struct vip_line *line, const char **ret_tenant, struct error *err)
{
	for (uint32_t i = 0; i < line->n_servers; i++) {
		*ret_tenant = store_owner(&cli->state, &line->servers[i].addr);
		if (**ret_tenant != '\0')
			return 0;
	}
	return cli_default_tenant(cli, ret_tenant, err);
}

// If the servers are members, the document names their network, and lists their private addresses.
static int name_network(const struct cli *cli, struct vip_line *line, struct error *err)
{
	const struct network *n = vm_lookup_network(&cli->state, &line->servers[0].addr);
	if (n == NULL && options_has(cli->options, "--private"))
		return error_set(err, ERR_INVALID, "--private: the backends are in no private network");
	for (struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		const struct ip_addr dip = s->addr;
		if (vm_lookup_network(&cli->state, &dip) != n || (n != NULL && !network_to_address(n, &dip, &s->addr)))
			return error_set(err, ERR_INVALID, "--to: all backends must be in the same private network, or in none");
	}
	if (n == NULL)
		return 0;
	json_object_set_new(line->document, "in", json_string(n->name));
	struct ip_addr address; // --address ADDRESS%NETWORK has become a DIP
	if (options_has(cli->options, "--private") && network_find_subnet(n, &line->vip) < 0 &&
	    network_to_address(n, &line->vip, &address))
		json_object_set_new(line->document, "private", json_from_addr(&address));
	return 0;
}

static int complete(struct cli *cli, const struct network *network, struct vip_line *line, struct error *err)
{
	struct vm_scope in = { &cli->state, .network = network, .prefers_running = true };
	const struct pool *pool = NULL;
	const char *tenant = options_get(cli->options, "--tenant");
	if (!options_has_any(cli->options, "--address", "--private") &&
	    lookup_pool(&cli->state, options_get(cli->options, "--pool"), &pool, err) != 0)
		return err->code;
	if (pool != NULL)
		json_object_set_new(line->document, "pool", json_string(pool->name));
	in.family = wants_v4(in, line, pool) ? VM_IP4 : VM_IP6;
	for (struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		const int code = s->name[0] != '\0' ? vm_lookup(in, s->name, &s->addr, err)
		                                    : vm_lookup_check_address(in.state, &s->addr, err);
		if (code != 0)
			return error_prefix(err, "--to: ");
	}
	if (tenant == NULL && choose_tenant(cli, line, &tenant, err) != 0)
		return err->code;
	json_object_set_new(line->document, "tenant", json_string(tenant));
	if (name_network(cli, line, err) != 0)
		return err->code;
	vip_line_add_dips(line);
	return 0;
}

// ---- applying it ----

static const struct vip_config *find_namesake(const struct store *state, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < state->vips.n; i++)
		if (vip_name_compare(store_vip(state, i), vip) == 0)
			return store_vip(state, i);
	return NULL;
}

// The managers refuse these, too, but they can speak only of versions.
static int check_conflicts(struct cli *cli, struct vip_config vip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (!vip_is_unplaced(&vip) &&
	    client_query_more(cli->client, query_addr(OBJECT_VIP, QUERY_KEY, &vip.vip, 0), &cli->state, err) != 0)
		return err->code;
	const struct vip_config *old = find_namesake(&cli->state, &vip);
	const struct vip_config *holder = store_lookup_vip(&cli->state, &vip.vip);
	if (holder != NULL && holder != old)
		return error_set(err, ERR_CONFLICT, "--address: another VIP has it; see `anantactl vip show %s`",
		                 ip_addr_format(&vip.vip, text));
	if (old == NULL || options_has(cli->options, "--replace"))
		return 0;
	if (vip_is_unplaced(&vip))
		vip.vip = old->vip;
	if (vip_config_equal(old, &vip))
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "\"%.60s\" exists with another configuration, at %s; add --replace to overwrite it, and --dry-run "
	                 "to see the difference first",
	                 vip.name, ip_addr_format(&old->vip, text));
}

// Without --pool, a replaced VIP stays in its pool, whichever the default is.
static void keep_pool(const struct cli *cli, json_t *document, struct vip_config *vip)
{
	const struct vip_config *old = find_namesake(&cli->state, vip);
	if (old == NULL || old->pool[0] == '\0' || options_has_any(cli->options, "--pool", "--private"))
		return;
	memcpy(vip->pool, old->pool, sizeof vip->pool);
	json_object_set_new(document, "pool", json_string(old->pool));
}

// The endpoint's probe and as_is count as named only if an option has set them.
static void warn_of_endpoint(const struct options *o, const json_t *before, const json_t *after, json_t *warnings)
{
	char subject[2 * NAME_BYTES];
	json_t *named = json_pack("{s:b, s:b, s:o*, s:o*}", "name", true, "dips", true, "probe",
	                          options_has(o, "--probe") ? json_true() : NULL, "as_is",
	                          options_has(o, "--as-is") ? json_true() : NULL);
	(void)text_format(subject, sizeof subject, "endpoint %s", json_get_text(before, "name"));
	body_warn_of_omissions(subject, before, after, named, warnings);
	json_decref(named);
}

static bool has_same_ports(const json_t *a, const json_t *b)
{
	return strcmp(json_get_text(a, "protocol"), json_get_text(b, "protocol")) == 0 &&
	       json_get_number(a, "port") == json_get_number(b, "port") &&
	       strcmp(json_get_text(a, "ports"), json_get_text(b, "ports")) == 0;
}

// A command line cannot say all that a document can, and one that only changes the backends easily omits a label.
static void warn_of_omissions(const struct cli *cli, json_t *document, const struct vip_config *vip, json_t *warnings)
{
	const struct vip_config *old = find_namesake(&cli->state, vip);
	if (old == NULL)
		return;
	json_t *before = vip_network_make_document(vip_network_lookup(&cli->state, old), old);
	json_t *after = vip_json_make(vip);
	const json_t *old_endpoints = json_object_get(before, "endpoints");
	const json_t *endpoints = json_object_get(after, "endpoints");
	json_object_del(before, "vip");
	if (!options_has(cli->options, "--labels"))
		json_object_del(document, "labels");
	body_warn_of_omissions("the VIP", before, after, document, warnings);
	for (size_t i = 0; i < json_array_size(old_endpoints); i++)
		for (size_t k = 0; k < json_array_size(endpoints); k++)
			if (has_same_ports(json_array_get(old_endpoints, i), json_array_get(endpoints, k)))
				warn_of_endpoint(cli->options, json_array_get(old_endpoints, i), json_array_get(endpoints, k),
				                 warnings);
	json_decref(before);
	json_decref(after);
}

static bool lists_url(const struct vip_config *vip, const char *url)
{
	char text[JOIN_GATEWAY_TEXT_BYTES];
	for (const struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		for (uint32_t i = 0; e->protocol == IP_PROTO_TCP && i < e->n_dips; i++) {
			const struct join_machine backend = { .addr = e->dips[i].dip, .gateway_port = e->dips[i].port };
			if (strcmp(join_gateway_url(&backend, text), url) == 0)
				return true;
		}
	}
	return false;
}

// The console listens on 8443, which is also a common port of web servers. It would pass the probe in their place.
// This is only advice, so a query that fails gives no warning.
static json_t *warn_of_consoles(struct cli *cli, const struct vip_config *vip)
{
	struct access_reply reply;
	struct error err = { 0 };
	json_t *warnings = json_array();
	if (credentials_certificate(cli->credentials)->identity.role != IDENTITY_OPERATOR ||
	    access_client_ask(cli->client, &(struct access_request){ .step = ACCESS_GATEWAYS }, &reply, &err) != 0)
		return warnings;
	for (const struct http_gateway *g = reply.gateways; g < reply.gateways + reply.n_gateways; g++)
		if (lists_url(vip, g->url))
			json_array_append_new(
				warnings, json_sprintf("%s is Ananta's console, which the VIP's clients now reach. If you meant "
			                           "another service, move one of the two to another port",
			                           g->url));
	access_reply_fini(&reply);
	return warnings;
}

static enum status submit(struct cli *cli, const char *name, json_t *document, struct vip_config *vip)
{
	json_t *made = NULL;
	bool has_probe = false;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		has_probe |= vip->endpoints[i].probe.type != PROBE_NONE;
	const bool replaces = options_has(cli->options, "--replace") && find_namesake(&cli->state, vip) != NULL;
	json_t *advice = warn_of_consoles(cli, vip);
	warn_of_omissions(cli, document, vip, advice);
	enum status status = vip_submit(cli, vip, !replaces, &made);
	if (status != STATUS_DONE) {
		json_decref(advice);
		return status;
	}
	const bool is_unchanged = strcmp(json_get_text(made, "result"), "unchanged") == 0;
	const char *what = is_unchanged ? "unchanged" : replaces ? "replaced" : "created";
	const struct ip_addr addr = json_get_addr(made, "vip");
	const uint64_t version = json_get_number(made, "version");
	json_t *result =
		json_pack("{s:n, s:s, s:s, s:n, s:[]}", "vip", "name", name, "result", what, "version", "warnings");
	json_object_del(made, "result");
	json_object_update_new(result, made);
	json_array_extend(json_object_get(result, "warnings"), advice);
	json_decref(advice);
	if (!cli->options->is_json)
		printf("vip %s %s (version %llu)\n", member_name_of_field(result, "vip"), what, (unsigned long long)version);
	(void)fflush(stdout);
	change_report_notes(cli, result);
	status = served_wait(cli, &addr, version, has_probe && !is_unchanged, cli->options->is_json ? result : NULL);
	if (cli->options->is_json)
		cli_print_json(result);
	else
		json_decref(result);
	return status;
}

static enum status plan(struct cli *cli, const json_t *document)
{
	struct config_set set;
	struct error err = { 0 };
	char *text = json_dumps(document, JSON_COMPACT);
	const int code = text != NULL ? config_set_parse(text, strlen(text), "vip create", &set, &err)
	                              : error_set(&err, ERR_NO_MEMORY, "out of memory");
	free(text);
	return code == 0 ? apply_set(cli, &set) : cli_report(&err);
}

static enum status complain(const struct error *err)
{
	cli_complain("vip create: %s", member_names_in(err->text));
	return STATUS_USAGE;
}

// The VIP has private addresses, as its document does, and is compared with stored ones.
static int review(struct cli *cli, const struct vip_config *vip, struct error *err)
{
	struct vip_config *stored = vip_config_clone(vip);
	if (stored == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	int code = vip_network_to_dips(vip_network_lookup(&cli->state, vip), stored, err);
	if (code != 0 && strcmp(err->field, "private") == 0)
		error_rename_field(err, "--address");
	if (code == 0)
		code = check_conflicts(cli, *stored, err);
	vip_config_destroy(stored);
	return code;
}

static enum status create(struct cli *cli, const char *name, struct vip_line *line)
{
	struct error err = { 0 };
	struct vip_config *vip;
	struct network_name in;
	const struct network *network = NULL;
	const bool has_network = options_has(cli->options, "--network");
	enum status status =
		has_network ? cli_parse_network(cli, options_get(cli->options, "--network"), &in) : STATUS_DONE;
	if (status == STATUS_DONE)
		status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	if (has_network && network_cache_find(cli->client, in.name, in.tenant, &network, &err) != 0)
		return cli_report(&err);
	if (has_network && enter_network(network, line, &err) != 0)
		return complain(&err);
	if (fetch(cli, name, line, &err) != 0 || complete(cli, network, line, &err) != 0)
		return cli_report(&err);
	for (uint32_t i = 0; i < line->n_servers; i++)
		if (check_repetition(line, &line->servers[i], &err) != 0)
			return complain(&err);
	if (vip_json_read(line->document, "", &vip, &err) != 0)
		return complain(&err);
	keep_pool(cli, line->document, vip);
	const int code = review(cli, vip, &err);
	if (code == 0 && !options_has(cli->options, "--dry-run"))
		return submit(cli, name, line->document, vip);
	vip_config_destroy(vip);
	return code == 0 ? plan(cli, line->document) : cli_report(&err);
}

static enum status vip_create(struct cli *cli, const char *name)
{
	struct vip_line line;
	struct error err = { 0 };
	const enum status status =
		vip_line_parse(&line, name, cli->options, &err) == 0 ? create(cli, name, &line) : complain(&err);
	vip_line_fini(&line);
	return status;
}

// clang-format off
const struct command vip_create_commands[] = {
	{ "vip", "create", CHANGES, TOPIC_PUBLISH,
	  "create a VIP without a document, wait until it is served, and print its address",
	  "vip create web --port 80 --to 192.0.2.11:8080,server2:8080", .run = vip_create,
	  OPERANDS(OPERAND("NAME", VALUE_TEXT, .completion = OFFER_VIP)),
	  OPTIONS(OPTION("--wait", "SECONDS", VALUE_WAIT, "limit the wait, which is 30 s by default"),
	          OPTION_DRY_RUN,
	          OPTION("--tenant", "NAME", VALUE_TEXT,
	                 "the VIP's tenant (default: that of the backends or the certificate, else \"default\")",
	                 .on_empty = EMPTY_PASSED),
	          OPTION("--to", "SERVER[:PORT],...", VALUE_PLACE,
	                 "the backends: addresses (IPv6 in brackets), names or URLs. PORT defaults to TARGET, or else "
	                 "to the VIP's", .presence = REQUIRED, .is_list = true),
	          OPTION("--port", "PORT[:TARGET][/udp],...", VALUE_TEXT,
	                 "the VIP's ports, such as 80, 53/udp or 5000-5999. 443:8443 maps port 443 to the servers' "
	                 "8443. Each port becomes an endpoint", .presence = REQUIRED, .is_list = true),
	          OPTION("--address", "ADDRESS", VALUE_ADDRESS, "use this address instead of the pool's next one"),
	          FLAG("--as-is", "do not translate: the backends accept packets for the VIP itself"),
	          OPTION("--pool", "NAME", VALUE_TEXT,
	                 "the pool that gives the address (default: \"default\", or the only pool)",
	                 .on_empty = EMPTY_PASSED, .completion = OFFER_POOL),
	          OPTION("--announce", "HOW", VALUE_TEXT, "bgp or segment (default: the setting vips.announce)"),
	          OPTION("--labels", "KEY=VALUE,...", VALUE_TEXT, "labels for --selector", .is_list = true),
	          OPTION("--probe", "TYPE[:PORT][/PATH]", VALUE_TEXT,
	                 "the health check, such as tcp, http/healthz, http:10256/healthz, a URL, dns or none. With "
	                 "PORT:TARGET, a list gives each port its own. A single TCP port gets tcp by default, or "
	                 "passive health with --as-is"),
	          OPTION("--when-all-down", "WHAT", VALUE_TEXT, "send (the default), refuse or withdraw"),
	          FLAG("--replace", "replace the whole configuration of a VIP that has this name. It keeps its address"),
	          OPTION("--network", "NAME", VALUE_TEXT, "the private network of the backends, as NAME or NAME@TENANT"),
	          FLAG("--private", "give the VIP an address of --network, which only its members reach"),
	          OPTION("--serve", "all|holder", VALUE_TEXT,
	                 "all servers get connections (the default), or only the one that holds the address")) },
	{ 0 },
};
// clang-format on
