#include "manager/clients/api/vips/changes/vip_publish.h"

#include <stdcountof.h>
#include <string.h>

#include "common/io/os/scoped.h"
#include "common/model/objects/machine.h"
#include "common/model/pools/pool.h"
#include "common/model/trust/token.h"
#include "common/model/value_text.h"
#include "common/packet/headers.h"
#include "manager/clients/api/vips/changes/apply.h"
#include "manager/clients/api/vips/changes/vip_line.h"
#include "manager/clients/api/vips/changes/vip_writes.h"
#include "manager/clients/api/facts/defaults.h"
#include "manager/clients/api/names/vip_lookup.h"
#include "manager/clients/api/names/vm_lookup.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/api/plan/holder_fields.h"
#include "manager/clients/rpc/access_client.h"
#include "manager/clients/rpc/network_cache.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/omitted_probes.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/vip_network.h"
#include "manager/clients/documents/omitted_protections.h"

SCOPED_PTR_DEFINE(struct vip_config *, vip_config_destroy)

#define ADDRESSES_PER_QUERY 512

struct publication {
	struct api_call *call;
	const json_t *args;
	struct identity caller;
	struct vip_line line;
	const struct network *network; // the network that the arguments name, or NULL
	struct vip_config *vip; // the finished document, with private addresses
	bool has_namesake;
	json_t *warnings;
};

static void publication_fini(struct publication *p)
{
	vip_line_fini(&p->line);
	vip_config_destroy(p->vip);
	json_decref(p->warnings);
}

// ---- completing the document ----

// If a network is given, the servers' addresses are private. This converts them to DIPs for the later steps.
static int enter_network(struct publication *p)
{
	struct vip_line *line = &p->line;
	if (line->network.name[0] == '\0')
		return 0;
	TRY(network_cache_find(p->call->client, line->network.name, line->network.tenant, &p->network, &p->call->err));
	const struct network *n = p->network;
	for (struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		const struct ip_addr typed = s->addr;
		if (s->name[0] == '\0' && !network_to_dip(n, &typed, &s->addr) && network_find_block(n, &typed) < 0)
			return api_refuse(p->call, "%s: %s lies in none of the subnets of network %s", line_server_argument(s),
			                  IP_ADDR_TEXT(&typed), n->name);
	}
	return 0;
}

static int fetch_objects(struct api_call *call, const struct vip_line *line)
{
	struct ip_addr addrs[ADDRESSES_PER_QUERY];
	struct query by_addr = { .kind = OBJECT_DIP, .by = QUERY_KEY, .with = WITH_POLICY | WITH_NETWORK, .addrs = addrs };
	const struct ip_addr id = vip_name_id("", json_get_text(line->document, "name"));
	TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_NAMED, &id, WITH_NETWORK)));
	for (const struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		if (s->name[0] == '\0')
			addrs[by_addr.n_addrs++] = s->addr;
		else
			TRY(vm_lookup_fetch(call->client, s->name, &call->state, &call->err));
		if (by_addr.n_addrs == ADDRESSES_PER_QUERY) {
			TRY(api_query_more(call, by_addr));
			by_addr.n_addrs = 0;
		}
	}
	if (by_addr.n_addrs > 0)
		TRY(api_query_more(call, by_addr));
	return defaults_fetch_pools(call->client, &call->state, &call->err);
}

static int choose_pool(const struct store *state, const char *name, const struct pool **ret_pool, struct error *err)
{
	*ret_pool = name != nullptr ? store_lookup_pool(state, name) : defaults_lookup_pool(state);
	if (*ret_pool != nullptr)
		return 0;
	if (name != nullptr)
		return error_set(err, ERR_NOT_FOUND, "pool: there is no pool \"%.63s\"; see `anantactl pool list`", name);
	if (state->pools.n > 0)
		return error_advise(
			err, ERR_NOT_FOUND, ERROR_OPTION_POOL,
			"none of the %u pools is called \"default\"; choose one of `anantactl pool list` with --pool",
			state->pools.n);
	return error_advise(err, ERR_NOT_FOUND, ERROR_OPTION_ADDRESS,
	                    "there is no pool to take an address from; give an unused address with --address, or run "
	                    "`anantactl pool create default FIRST-LAST`");
}

// The tenant only chooses among VMs that share a name. The managers decide whether a VIP may use another tenant's VM.
static struct vm_scope make_scope(const struct publication *p, const char *name, enum vm_family family)
{
	struct ip_addr addr;
	struct vm_scope in = { &p->call->state, .network = p->network, .prefers_running = true,
		                   .tenant = json_string_value(json_object_get(p->line.document, "tenant")) };
	if (vm_lookup_count(in, name, &addr) == 0)
		in.tenant = nullptr;
	in.family = family;
	return in;
}

static bool has_family(const struct publication *p, const char *name, enum vm_family family)
{
	struct ip_addr addr;
	return vm_lookup_count(make_scope(p, name, family), name, &addr) > 0;
}

// Chooses the address family. Any address among the arguments decides it. Otherwise IPv4 is preferred.
static enum vm_family choose_family(const struct publication *p, const struct pool *pool)
{
	const struct vip_line *line = &p->line;
	bool has_ip6_only = false;
	if (!ip_addr_is_unspecified(&line->vip))
		return vm_family_of(&line->vip);
	for (const struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		if (s->name[0] == '\0')
			return vm_family_of(&s->addr);
		has_ip6_only |= !has_family(p, s->name, VM_IP4) && has_family(p, s->name, VM_IP6);
	}
	if (pool != nullptr && pool->usage[0].n_addrs == 0)
		return VM_IP6;
	if (pool != nullptr && pool->usage[1].n_addrs == 0)
		return VM_IP4;
	return has_ip6_only ? VM_IP6 : VM_IP4;
}

static int resolve_servers(struct publication *p, enum vm_family family)
{
	struct error *err = &p->call->err;
	for (struct line_server *s = p->line.servers; s < p->line.servers + p->line.n_servers; s++) {
		const int code = s->name[0] != '\0' ? vm_lookup(make_scope(p, s->name, family), s->name, &s->addr, err)
		                                    : vm_lookup_check_address(&p->call->state, &s->addr, err);
		if (code != 0)
			return error_prefix(err, "%s: ", line_server_argument(s));
	}
	return 0;
}

// A VIP can use only its own tenant's DIPs, and those without a tenant.
static int choose_tenant(struct publication *p)
{
	struct api_call *call = p->call;
	const char *tenant = "";
	if (json_given(p->line.document, "tenant") != nullptr)
		return 0;
	for (uint32_t i = 0; tenant[0] == '\0' && i < p->line.n_servers; i++)
		tenant = store_owner(&call->state, &p->line.servers[i].addr);
	if (tenant[0] == '\0')
		TRY(defaults_find_tenant(call->client, &p->caller, &call->state, &tenant, &call->err));
	json_object_set_new(p->line.document, "tenant", json_string(tenant));
	return 0;
}

// If the servers are members of a private network, the document names that network and lists their private addresses.
static int name_network(const struct store *state, struct vip_line *line, struct error *err)
{
	const bool is_private = json_given(line->document, "private") != nullptr;
	const struct network *n = vm_lookup_network(state, &line->servers[0].addr);
	if (n == nullptr && is_private)
		return error_set(err, ERR_INVALID, "private: the backends are in no private network");
	for (struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		const struct ip_addr dip = s->addr;
		if (vm_lookup_network(state, &dip) != n || (n != nullptr && !network_to_address(n, &dip, &s->addr)))
			return error_set(err, ERR_INVALID, "%s: all backends must be in the same private network, or in none",
			                 line_server_argument(s));
	}
	if (n == nullptr)
		return 0;
	json_object_set_new(line->document, "in", json_string(n->name));
	struct ip_addr address; // ADDRESS%NETWORK has become a DIP
	if (is_private && network_find_subnet(n, &line->vip) < 0 && network_to_address(n, &line->vip, &address))
		json_object_set_new(line->document, "private", json_from_addr(&address));
	return 0;
}

static int complete_document(struct publication *p)
{
	struct api_call *call = p->call;
	const struct pool *pool = nullptr;
	if (json_given(p->args, "address") == nullptr && !json_get_flag(p->args, "private")) {
		TRY(choose_pool(&call->state, json_string_value(json_object_get(p->args, "pool")), &pool, &call->err));
		json_object_set_new(p->line.document, "pool", json_string(pool->name));
	}
	TRY(resolve_servers(p, choose_family(p, pool)));
	TRY(choose_tenant(p));
	TRY(name_network(&call->state, &p->line, &call->err));
	if (vip_line_add_dips(&p->line, &call->err) != 0 || vip_json_read(p->line.document, "", &p->vip, &call->err) != 0)
		return api_bad_request(call);
	return 0;
}

// ---- comparing it with the stored VIPs ----

static const struct vip_config *find_namesake(const struct store *state, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < state->vips.n; i++)
		if (vip_name_compare(store_vip(state, i), vip) == 0)
			return store_vip(state, i);
	return nullptr;
}

// The arguments cannot name access lists and limits, so a replaced VIP keeps them.
static int keep_protections(struct publication *p)
{
	const struct vip_config *old = find_namesake(&p->call->state, p->vip);
	if (old == nullptr)
		return 0;
	json_auto_t *before = vip_json_make(old);
	const json_t *endpoints = json_object_get(p->line.document, "endpoints");
	for (size_t i = 0; i < json_array_size(endpoints); i++)
		omitted_protections_inherit(json_object_get(before, "endpoints"), json_array_get(endpoints, i));
	json_object_set(p->line.document, "limits", json_object_get(before, "limits"));
	vip_config_destroy(TAKE(p->vip));
	return vip_json_read(p->line.document, "", &p->vip, &p->call->err) == 0 ? 0 : api_bad_request(p->call);
}

// Unless a pool is given, a replaced VIP stays in its own pool, even if another pool is the default.
static void keep_pool(struct publication *p)
{
	const struct vip_config *old = find_namesake(&p->call->state, p->vip);
	if (old == nullptr || old->pool[0] == '\0' || json_given(p->args, "pool") != nullptr || p->vip->is_private)
		return;
	memcpy(p->vip->pool, old->pool, sizeof p->vip->pool);
	json_object_set_new(p->line.document, "pool", json_string(old->pool));
}

static void fill_probes(struct publication *p)
{
	const struct omitted_probes omitted = omitted_probes_find(p->line.document, p->vip);
	omitted_probes_fill(&omitted, find_namesake(&p->call->state, p->vip), p->vip);
}

static bool has_server_as_backend(const struct store *state, const struct vip_line *line)
{
	for (const struct line_server *s = line->servers; s < line->servers + line->n_servers; s++) {
		const struct dip_info *dip = store_lookup_address(state, &s->addr);
		if (!s->is_for_snat && dip != nullptr && dip_info_is_machine(dip))
			return true;
	}
	return false;
}

// A server drops the connections that as_is delivers unless it has the VIP's address, so its agent assigns the address
// by default. An existing VIP keeps its own choice, so that repeating the command changes nothing.
static void choose_assignment(struct publication *p)
{
	const struct vip_config *old = find_namesake(&p->call->state, p->vip);
	if (!json_get_flag(p->args, "as_is") || json_given(p->args, "assign_address") != nullptr)
		return;
	if (old != nullptr && !json_get_flag(p->args, "replace"))
		p->vip->assigns_address = old->assigns_address;
	else
		p->vip->assigns_address = has_server_as_backend(&p->call->state, &p->line);
	if (p->vip->assigns_address)
		json_object_set_new(p->line.document, "assign_address", json_string("active"));
}

// Refuses an address or a name that is in use. The managers would refuse it too, but their error speaks only of
// versions.
static int check_conflicts(struct publication *p, struct vip_config *vip)
{
	struct api_call *call = p->call;
	if (!vip_is_unplaced(vip))
		TRY(api_query_more(call, query_addr(OBJECT_VIP, QUERY_KEY, &vip->vip, 0)));
	const struct vip_config *old = find_namesake(&call->state, vip);
	const struct vip_config *holder = store_lookup_vip(&call->state, &vip->vip);
	if (holder != nullptr && holder != old)
		return error_set(&call->err, ERR_CONFLICT, "address: another VIP has it; see `anantactl vip show %s`",
		                 IP_ADDR_TEXT(&vip->vip));
	p->has_namesake = old != nullptr;
	if (old == nullptr || json_get_flag(p->args, "replace"))
		return 0;
	if (vip_is_unplaced(vip))
		vip->vip = old->vip;
	if (vip_config_equal(old, vip))
		return 0;
	return error_advise(&call->err, ERR_CONFLICT, ERROR_OPTION_REPLACE,
	                    "\"%.60s\" exists with another configuration, at %s; add --replace to overwrite it", vip->name,
	                    IP_ADDR_TEXT(&old->vip));
}

static int compare_with_stored(struct publication *p)
{
	struct error *err = &p->call->err;
	SCOPED_PTR(vip_config_destroy) struct vip_config *with_dips = vip_config_clone(p->vip);
	if (with_dips == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const int code = vip_network_to_dips(vip_network_lookup(&p->call->state, p->vip), with_dips, err);
	if (code != 0 && strcmp(err->field, "private") == 0)
		error_rename_field(err, "address");
	return code != 0 ? code : check_conflicts(p, with_dips);
}

// ---- warnings ----

// Warns of backends that lose their role as a backup, or their weight, which the arguments cannot express.
static void warn_of_backends(const char *subject, const json_t *before, const json_t *after, json_t *warnings)
{
	json_auto_t *changes = document_diff(json_object_get(before, "dips"), json_object_get(after, "dips"));
	for (size_t i = 0; i < json_array_size(changes); i++) {
		const json_t *change = json_array_get(changes, i);
		const char *field = strrchr(json_get_text(change, "field"), ']') + 1;
		if (strcmp(field, ".weight") == 0 || (strcmp(field, ".backup") == 0 && !json_get_flag(change, "to")))
			json_array_append_new(warnings, json_sprintf("%s is replaced as a whole, which changes its backend %s",
			                                             subject, DOCUMENT_CHANGE_TEXT(change)));
	}
}

// The endpoint's probe and as_is count as named only if an argument has set them.
static void warn_of_endpoint(const json_t *args, const json_t *before, const json_t *after, json_t *warnings)
{
	char subject[2 * NAME_BYTES];
	json_auto_t *named = json_pack("{s:b, s:b, s:O*, s:O*}", "name", true, "dips", true, "probe",
	                               json_given(args, "probe"), "as_is", json_given(args, "as_is"));
	text_format(subject, sizeof subject, "endpoint %s", json_get_text(before, "name"));
	body_warn_of_omissions(subject, before, after, named, warnings);
	warn_of_backends(subject, before, after, warnings);
}

static bool has_same_ports(const json_t *a, const json_t *b)
{
	return strcmp(json_get_text(a, "protocol"), json_get_text(b, "protocol")) == 0 &&
	       json_get_number(a, "port") == json_get_number(b, "port") &&
	       strcmp(json_get_text(a, "ports"), json_get_text(b, "ports")) == 0;
}

// Warns of the fields that a replaced VIP loses. The arguments cannot express everything that a document can, and a
// request that only changes the backends easily omits a label.
static void warn_of_omissions(const struct publication *p)
{
	const struct vip_config *old = find_namesake(&p->call->state, p->vip);
	if (old == nullptr)
		return;
	json_auto_t *before = vip_network_make_document(vip_network_lookup(&p->call->state, old), old);
	json_auto_t *after = vip_json_make(p->vip);
	const json_t *old_endpoints = json_object_get(before, "endpoints");
	const json_t *endpoints = json_object_get(after, "endpoints");
	json_object_del(before, "vip");
	body_warn_of_omissions("the VIP", before, after, p->line.document, p->warnings);
	if (p->vip->n_snat_dips > 0)
		body_warn_of_omissions("snat", json_object_get(before, "snat"), json_object_get(after, "snat"),
		                       json_object_get(p->line.document, "snat"), p->warnings);
	for (size_t i = 0; i < json_array_size(old_endpoints); i++) {
		const json_t *e = json_array_get(old_endpoints, i);
		size_t k = 0;
		while (k < json_array_size(endpoints) && !has_same_ports(e, json_array_get(endpoints, k)))
			k++;
		if (k < json_array_size(endpoints))
			warn_of_endpoint(p->args, e, json_array_get(endpoints, k), p->warnings);
		else if (json_array_size(endpoints) > 0)
			json_array_append_new(p->warnings, json_sprintf("the VIP is replaced as a whole, and loses its endpoint %s",
			                                                json_get_text(e, "name")));
	}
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
static void warn_of_consoles(const struct publication *p)
{
	struct access_reply reply;
	struct error err = {};
	if (p->caller.role != IDENTITY_OPERATOR ||
	    access_client_ask(p->call->client, &(struct access_request){ .step = ACCESS_GATEWAYS }, &reply, &err) != 0)
		return;
	for (const struct http_gateway *g = reply.gateways; g < reply.gateways + reply.n_gateways; g++)
		if (lists_url(p->vip, g->url))
			json_array_append_new(
				p->warnings, json_sprintf("%s is Ananta's console, which the VIP's clients now reach. If you meant "
			                              "another service, move one of the two to another port",
			                              g->url));
	access_reply_fini(&reply);
}

// ---- submitting it ----

// Plans the VIP as a transaction, because only a transaction offers a preview.
static int plan_vip(struct publication *p, json_t **ret_result)
{
	static const char *const fields[] = { "result", "version", "dry_run", "schema", "plan" };
	SCOPED(config_set_fini) struct config_set set = {};
	json_auto_t *planned = nullptr;
	SCOPED_PTR(free) char *text = json_dumps(p->line.document, JSON_COMPACT);
	if (text == nullptr)
		return error_set(&p->call->err, ERR_NO_MEMORY, "out of memory");
	TRY(config_set_parse(text, strlen(text), "the VIP", &set, &p->call->err));
	const struct apply_request request = { &set, .takes_over = json_get_flag(p->args, "take_over"), .is_dry_run = true,
		                                   .is_preview = json_get_flag(p->args, "preview") };
	api_call_clear(p->call);
	TRY(apply_run(p->call, &request, &planned));
	*ret_result =
		json_pack("{s:O?}", "vip", json_object_get(json_array_get(json_object_get(planned, "names"), 0), "vip"));
	for (size_t i = 0; i < countof(fields); i++)
		json_object_set(*ret_result, fields[i], json_object_get(planned, fields[i]));
	return 0;
}

static int put_vip(struct publication *p, json_t **ret_result)
{
	json_auto_t *args = json_pack("{s:s, s:o, s:b}", "vip", p->vip->name, "document", vip_json_make(p->vip),
	                              "take_over", (int)json_get_flag(p->args, "take_over"));
	if (!p->has_namesake || !json_get_flag(p->args, "replace"))
		json_object_set_new(args, "if_version", json_integer(0)); // the VIP must be new, or equal
	const int code = vip_writes_put(p->call, args, ret_result);
	if (error_reason(&p->call->err) == REASON_PRECONDITION) // the caller has named no version
		p->call->err.reason = REASON_OBJECT_CHANGED;
	return code;
}

static int submit_vip(struct publication *p, json_t **ret_result)
{
	json_auto_t *made = nullptr;
	const bool is_plan = json_get_flag(p->args, "dry_run") || json_get_flag(p->args, "preview");
	TRY(is_plan ? plan_vip(p, &made) : put_vip(p, &made));
	const bool is_new = is_plan ? !p->has_namesake : p->call->is_created;
	if (strcmp(json_get_text(made, "result"), "unchanged") != 0)
		json_object_set_new(made, "result", json_string(is_new ? "created" : "replaced"));
	*ret_result = json_pack("{s:n, s:s, s:n, s:n, s:[]}", "vip", "name", p->vip->name, "result", "version", "warnings");
	json_object_update(*ret_result, made);
	json_object_set_new(*ret_result, "document", vip_json_make(p->vip));
	body_add_warnings(*ret_result, p->warnings);
	return 0;
}

static int attempt_publication(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(publication_fini) struct publication p = { .call = call, .args = args, .warnings = json_array() };
	if (vip_line_parse(&p.line, args, &call->err) != 0)
		return api_bad_request(call);
	TRY(defaults_find_caller(call, &p.caller));
	TRY(enter_network(&p));
	TRY(fetch_objects(call, &p.line));
	TRY(complete_document(&p));
	TRY(keep_protections(&p));
	keep_pool(&p);
	fill_probes(&p);
	choose_assignment(&p);
	TRY(compare_with_stored(&p));
	warn_of_consoles(&p);
	warn_of_omissions(&p);
	if (strchr(json_get_text(args, "name"), '@') == nullptr)
		vip_lookup_note_literal(call, p.vip->name, p.vip->tenant, p.warnings);
	return submit_vip(&p, ret_result);
}

// If somebody else takes the name first, the next attempt finds that VIP.
int vip_publish_run(struct api_call *call, json_t *args, json_t **ret_result)
{
	TRY(holder_fields_check(call, args));
	return edit_run(call, args, attempt_publication, ret_result);
}
