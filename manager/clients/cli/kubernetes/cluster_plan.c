// anantactl kubernetes plan: reports what each existing Service would get.
#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/node_state.h"
#include "common/model/value_text.h"
#include "manager/clients/api/facts/gap_view.h"
#include "manager/clients/cli/kubernetes/cluster.h"
#include "manager/clients/cli/kubernetes/listing.h"
#include "manager/clients/cli/kubernetes/metallb/differences.h"
#include "manager/clients/cli/kubernetes/metallb/values_file.h"
#include "manager/clients/cli/kubernetes/preview.h"
#include "manager/core/joining/token_rules.h"
#include "manager/clients/kubernetes/core/sync/gap_text.h"

struct migration {
	struct kube_listing listing;
	struct metallb_values metallb; // all 0 if the input has none of its objects
	struct preview preview;
	const struct node_list *muxes;
};

static void migration_fini(struct migration *m)
{
	metallb_values_fini(&m->metallb);
	kube_listing_fini(&m->listing);
}

// ---- one address ----

enum reach { REACH_CERTAIN, REACH_UNVERIFIED, REACH_NONE };

// MetalLB answers on all interfaces, so its clients may be on an interface that has no address. The loop skips each
// mux's first interface, which is the uplink.
static bool has_unnumbered_link(const struct node_list *muxes)
{
	for (uint32_t i = 0; i < muxes->n; i++)
		for (uint32_t k = 1; k < muxes->items[i].announce.n_interfaces; k++)
			if (!muxes->items[i].announce.interfaces[k].subnet.is_set)
				return true;
	return false;
}

static enum reach note_gap(const struct migration *m, const struct vip_config *vip, json_t *notes)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char text[KUBE_PROBLEM_BYTES];
	const struct store *site = &m->preview.state.store;
	struct announce_gaps gaps = ANNOUNCE_GAPS_OF_NO_MUX;
	bool has_mux = false;
	ip_addr_format(&vip->vip, addr);
	for (uint32_t i = 0; i < m->muxes->n; i++) {
		if (!node_state_has_routes(node_state_parse(m->muxes->items[i].state)))
			continue;
		gaps = announce_gaps_merge(gaps, gap_view_predict(&m->muxes->items[i], site, vip));
		has_mux = true;
	}
	if (!has_mux) {
		json_array_append_new(notes, json_sprintf("%s: no mux is in service; `anantactl status` shows why", addr));
		return REACH_UNVERIFIED;
	}
	enum announce_gap gap = announce_gaps_worst(gaps);
	if (gap == GAP_ON_LINK)
		gap = GAP_ON_LINK_ACCEPTED;
	if (gap == GAP_OFF_LINK && m->metallb.values != nullptr && !has_unnumbered_link(m->muxes))
		gap = GAP_OFF_LINK_ACCEPTED;
	if (gap != GAP_NONE)
		json_array_append_new(notes, json_sprintf("%s: %s", addr, kube_gap_format(gap, vip, text)));
	if (gap == GAP_NO_SESSION || gap == GAP_OFF_LINK) // the old load balancer may still have the sessions and clients
		return REACH_UNVERIFIED;
	return announce_gap_row(gap)->level == LEVEL_REACHABLE ? REACH_CERTAIN : REACH_NONE;
}

static enum reach note_reach(const struct migration *m, const struct preview_service *v, const struct vip_config *vip,
                             json_t *notes)
{
	const enum reach reach = note_gap(m, vip, notes);
	json_t *lost = metallb_find_lost_method(m->metallb.values, &m->preview.state.store, vip, v->object);
	if (lost == nullptr)
		return reach;
	json_array_append_new(notes, lost);
	return REACH_NONE;
}

// ---- one Service ----

// Returns true for an annotation that the other load balancer wrote for its own use.
static bool is_record(const char *name)
{
	static const char *const names[] = {
		"ip-allocated-from-pool", "vipHost", "hwaddr", "requestedIP", "active-endpoint", "active-endpoint-ipv6"
	};
	for (size_t i = 0; i < countof(names); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return false;
}

static bool is_for_load_balancer(const char *key)
{
	static const char *const prefixes[] = { "metallb.",          "kube-vip.io/", "lbipam.cilium.io/",
		                                    "io.cilium/lb-ipam", "purelb.io/",   "loxilb.io/" };
	for (size_t i = 0; i < countof(prefixes); i++)
		if (strncmp(key, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return false;
}

static void note_annotations(const struct preview_service *v, json_t *notes)
{
	json_t *annotations = json_object_get(json_object_get(v->object, "metadata"), "annotations");
	for (void *at = json_object_iter(annotations); at != nullptr; at = json_object_iter_next(annotations, at)) {
		const char *key = json_object_iter_key(at);
		const char *slash = strchr(key, '/');
		if (kube_annotation_is_overruled(annotations, v->before, key))
			json_array_append_new(notes, json_sprintf("Ananta ignores the annotation %s in favour of another", key));
		if (is_for_load_balancer(key) && slash != nullptr && !is_record(slash + 1) && !kube_annotation_is_read(key))
			json_array_append_new(notes, json_sprintf("Ananta does not read the annotation %s", cli_shown(key)));
	}
}

// An annotation of a load balancer that was replaced long ago can still request something.
static void note_requests(const struct preview_service *v, json_t *notes)
{
	const json_t *annotations = json_object_get(json_object_get(v->object, "metadata"), "annotations");
	for (enum kube_option option = KUBE_OPTION_POOL; option <= KUBE_OPTION_ADDRESSES; option++) {
		const char *key = kube_annotation_in_force(annotations, v->before, option);
		if (key != nullptr)
			json_array_append_new(notes, json_sprintf("Ananta follows the annotation %s, which requests %s", key,
			                                          cli_shown(json_get_text(annotations, key))));
	}
}

static json_t *explain_loss(const struct preview *p, const struct ip_addr *addr)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct vip_config *vip = store_lookup_vip(&p->state.store, addr);
	const struct pool *pool = pool_index_find(&p->state.index.pools, &(struct addr_range){ *addr, *addr }, nullptr);
	ip_addr_format(addr, text);
	if (vip != nullptr)
		return json_sprintf("%s goes to the VIP \"%s\" of tenant %s", text, vip->name, vip->tenant);
	if (pool == nullptr || !pool_lists_tenant(pool, p->mapping.tenant))
		return json_sprintf("%s is in no pool that the cluster may use", text);
	return json_sprintf("the Service's requests or the rules of pool %s keep it from %s", pool->name, text);
}

// An error leaves an address in the status, so only a VIP shows that it would work.
static bool is_served_at(const struct preview *p, const struct preview_service *v, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(&p->state.store, addr);
	for (uint32_t i = 0; vip != nullptr && strcmp(vip->owner, p->mapping.owner) == 0 && i < v->after.n_addrs; i++)
		if (ip_addr_equal(&v->after.addrs[i], addr))
			return true;
	return false;
}

static const char *name_outcome(const struct preview_service *v, size_t n_before, size_t n_after, size_t n_lost,
                                enum reach reach)
{
	if (!v->after.has_condition)
		return "skipped";
	if (n_lost == 0 && reach == REACH_NONE)
		return "unreachable";
	if (n_before == 0)
		return n_after > 0 ? "gets" : "waits";
	if (n_lost == 0)
		return reach == REACH_CERTAIN ? "keeps" : "unverified";
	return n_after > n_before - n_lost ? "changes" : "loses";
}

// Without MetalLB's objects a plan checks only the addresses, since the old load balancer may still have the sessions.
static bool counts_as_problem(const struct migration *m, enum reach reach)
{
	return reach == REACH_NONE || (reach == REACH_UNVERIFIED && m->metallb.values != nullptr);
}

// Sets *is_harmed if the Service has an address, and would lose it or have a problem.
static json_t *describe_service(const struct migration *m, const struct preview_service *v, bool *is_harmed)
{
	const struct preview *p = &m->preview;
	const struct kube_service *s = v->before;
	json_t *before = json_array();
	json_t *after = json_array();
	json_t *notes = json_array();
	const char *pool = nullptr;
	enum reach reach = REACH_CERTAIN;
	for (const struct kube_ingress *in = s->ingress; in < s->ingress + s->n_ingress; in++) {
		if (ip_addr_is_unspecified(&in->addr))
			continue;
		json_array_append_new(before, json_string(IP_ADDR_TEXT(&in->addr)));
		if (v->after.has_condition && !is_served_at(p, v, &in->addr))
			json_array_append_new(notes, explain_loss(p, &in->addr));
	}
	const size_t n_lost = json_array_size(notes);
	if (n_lost > 0)
		note_requests(v, notes);
	for (const struct ip_addr *addr = v->after.addrs; addr < v->after.addrs + v->after.n_addrs; addr++) {
		if (!is_served_at(p, v, addr))
			continue;
		json_array_append_new(after, json_string(IP_ADDR_TEXT(addr)));
		const struct vip_config *vip = store_lookup_vip(&p->state.store, addr);
		const enum reach own = note_reach(m, v, vip, notes);
		reach = own > reach ? own : reach;
		pool = pool != nullptr ? pool : vip->pool;
	}
	const bool has_problem =
		v->after.has_condition && strcmp(v->after.reason, "NoEndpoints") != 0; // it has no pods here
	if (has_problem)
		json_array_append_new(notes, json_string(v->after.message));
	if (v->has_class_to_add)
		json_array_append_new(notes, json_sprintf("add %s to the controller's setting class", cli_shown(s->class)));
	if (v->after.has_condition)
		note_annotations(v, notes);
	else if (s->class != nullptr && !s->is_deleting && json_array_size(before) > 0)
		json_array_append_new(
			notes,
			json_sprintf(
				"if the load balancer that you replace serves the class %s, add that to the controller's setting class",
				cli_shown(s->class)));
	*is_harmed |= json_array_size(before) > 0 && (n_lost > 0 || has_problem || counts_as_problem(m, reach));
	const char *outcome = name_outcome(v, json_array_size(before), json_array_size(after), n_lost, reach);
	return json_pack("{s:s, s:s, s:s?, s:o, s:o, s:s?, s:s, s:s?, s:o}", "namespace", s->meta.namespace, "service",
	                 s->meta.name, "class", s->class, "before", before, "after", after, "pool", pool, "outcome",
	                 outcome, "reason", has_problem ? v->after.reason : nullptr, "notes", notes);
}

// ---- the command ----

// Prints the differences from MetalLB's setup. The JSON output is a list of Services and has no place for them, so they
// become warnings there.
static void report_metallb(const struct cli *cli, const struct migration *m)
{
	json_auto_t *differences = metallb_find_differences(m->metallb.values, &cli->state, m->muxes);
	if (cli->options->is_json) {
		json_array_extend(differences, m->metallb.notes);
		for (size_t i = 0; i < json_array_size(differences); i++)
			cli_complain("warning: %s", cli_shown(json_string_value(json_array_get(differences, i))));
	} else {
		for (size_t i = 0; i < json_array_size(differences); i++)
			printf("%sdifference: %s\n", i == 0 ? "\n" : "",
			       cli_shown(json_string_value(json_array_get(differences, i))));
		putchar('\n');
		metallb_values_print(&m->metallb, stdout);
	}
}

static enum status report_services(const struct cli *cli, const struct migration *m)
{
	const struct preview *p = &m->preview;
	bool is_harmed = false;
	json_auto_t *rows = json_array();
	for (uint32_t i = 0; i < p->n_services; i++)
		json_array_append_new(rows, describe_service(m, &p->services[i], &is_harmed));
	cli_print_rows(cli, "NAMESPACE SERVICE BEFORE AFTER POOL OUTCOME", json_incref(rows));
	const char *gap = "\n";
	for (size_t i = 0; !cli->options->is_json && i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		const json_t *notes = json_object_get(row, "notes");
		for (size_t k = 0; k < json_array_size(notes); k++, gap = "")
			printf("%s%s/%s: %s\n", gap, json_get_text(row, "namespace"), json_get_text(row, "service"),
			       json_string_value(json_array_get(notes, k)));
	}
	if (m->metallb.values != nullptr)
		report_metallb(cli, m);
	return is_harmed ? STATUS_WRONG : STATUS_DONE;
}

// Fetches the muxes, and all objects that can keep a VIP from getting an address.
static enum status query_site(struct cli *cli, const char *name)
{
	static const enum object_kind kinds[] = {
		OBJECT_VIP, OBJECT_REST, OBJECT_QUOTA, OBJECT_DIP, OBJECT_HOST, OBJECT_MUX
	};
	const struct nodes_request muxes = { .role = ROLE_MUX, .detail = DETAIL_BRIEF, .vip_page = 1 };
	struct error err = {};
	const struct identity who = token_tenant_identity(name);
	enum status status = kube_cluster_query(cli);
	if (status != STATUS_DONE)
		return status;
	if (!grant_has_tenant(store_lookup_grant(&cli->state, &who), name)) {
		cli_complain("there is no cluster \"%.70s\"; see `anantactl kubernetes list`", cli_shown(name));
		return STATUS_REFUSED;
	}
	for (size_t i = 0; i < countof(kinds); i++) {
		status = cli_query_more(cli, query_all(kinds[i], 0));
		if (status != STATUS_DONE)
			return status;
	}
	if (client_list_nodes(cli->client, &muxes, &cli->nodes, &err) != 0)
		return cli_report(&err);
	return STATUS_DONE;
}

// MetalLB has no default pool, so any of its pools will do.
static const struct pool *find_default_pool(const struct store *site, const char *cluster, const json_t *values)
{
	const struct pool *pool = store_lookup_pool(site, POOL_DEFAULT);
	if (pool != nullptr && pool_lists_tenant(pool, cluster))
		return pool;
	for (uint32_t i = 0; i < site->pools.n; i++) {
		pool = store_at(&site->pools, i);
		if (pool_lists_tenant(pool, cluster) &&
		    json_object_get(json_object_get(values, "pools"), pool->name) != nullptr)
			return pool;
	}
	return nullptr;
}

static enum status report_preview(struct cli *cli, const char *name, struct migration *m)
{
	struct preview *p = &m->preview;
	struct error err = {};
	const struct pool *pool = find_default_pool(&cli->state, name, m->metallb.values);
	const char *given = options_get(cli->options, "--pool");
	if ((given != nullptr || pool == nullptr) && kube_cluster_choose_pool(&cli->state, name, given, &pool, &err) != 0)
		return cli_report(&err);
	text_copy(p->mapping.cluster, sizeof p->mapping.cluster, name);
	memcpy(p->mapping.pool, pool->name, sizeof pool->name);
	p->pools = json_object_get(m->metallb.values, "pools");
	p->namespaces = m->listing.namespaces;
	enum status status = STATUS_USAGE;
	if (preview_run(p, &cli->state, m->listing.services, &err) == 0)
		status = report_services(cli, m);
	else
		cli_complain("%s", cli_shown(err.text));
	preview_fini(p);
	return status;
}

// MetalLB's objects only refine a plan, so the plan goes on if they have a fault.
static void read_metallb(struct migration *m)
{
	struct error err = {};
	if (json_array_size(m->listing.metallb) == 0 || metallb_values_make(m->listing.metallb, &m->metallb, &err) == 0)
		return;
	cli_complain("warning: the plan ignores MetalLB's objects: %s", cli_shown(err.text));
	metallb_values_fini(&m->metallb);
}

enum status kube_cluster_plan(struct cli *cli, const char *name)
{
	SCOPED(migration_fini) struct migration m = { .muxes = &cli->nodes };
	enum status status = kube_listing_read(cli->options, LISTING_FOR_PLAN, &m.listing);
	if (status != STATUS_DONE)
		return status;
	read_metallb(&m);
	status = query_site(cli, name);
	if (status != STATUS_DONE)
		return status;
	return report_preview(cli, name, &m);
}
