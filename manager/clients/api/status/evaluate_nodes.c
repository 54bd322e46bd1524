#include <stdcountof.h>
#include <string.h>

#include "common/base/prose.h"
#include "common/base/scope.h"
#include "common/model/event_object.h"
#include "common/model/node_state.h"
#include "common/model/objects/machine.h"
#include "common/model/stored_causes.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/facts/host_reach.h"
#include "manager/clients/api/status/servers.h"
#include "manager/clients/rpc/live_view.h"
#include "manager/core/joining/dormant.h"

struct node_words {
	char object[80];
	char command[96];
};

static struct node_words words_of(enum node_role role, const char *name)
{
	const char *kind = role == ROLE_MUX ? "mux" : "host";
	struct node_words w;
	text_format(w.object, sizeof w.object, "%s %s", kind, name);
	text_format(w.command, sizeof w.command, "%s show %s", kind, name);
	return w;
}

static uint64_t counter_of(const struct node_status *node, const char *name, uint64_t otherwise)
{
	return counter_value(node->counters, node->n_counters, name, otherwise);
}

static const char refused_repair[] = "it is running, but the managers refuse it: see the finding about its certificate";
static const char busy_repair[] =
	"it is connected, but slow or stuck: check its log, its load and its link to the managers";

static bool is_refused(const struct node_status *node)
{
	return trouble_lookup(node->troubles, node->n_troubles, TROUBLE_REFUSED, "managers") != nullptr;
}

// ---- muxes ----

// Returns the cause of the mux's latest event of this type since it last connected, or "" if there is none.
static const char *last_cause(const struct event_list *events, const char *mux, enum event_type type)
{
	for (uint32_t i = events != nullptr ? events->n : 0; i-- > 0;) {
		const struct cluster_event *e = &events->items[i];
		if (strcmp(e->object, mux) != 0)
			continue;
		if (event_is(e, type))
			return e->cause;
		if (event_is(e, EVENT_MUX_UP))
			break;
	}
	return "";
}

// Adds the finding for a mux that is not connected. A closed connection does not prove that the mux has stopped,
// because a mux that no longer hears the leader closes it too. A mux that stops withdraws its routes first.
static int evaluate_absent_mux(const struct status_facts *facts, const struct node_status *mux, struct findings *f)
{
	const struct node_words w = words_of(mux->role, mux->name);
	const enum link_end end = cause_read_link_end(last_cause(facts->events, mux->name, EVENT_MUX_DOWN));
	char state[NAME_BYTES] = "";
	(void)cause_read_mux_state(last_cause(facts->events, mux->name, EVENT_MUX_STATE), state, sizeof state);
	const char *how = "";
	const char *repair = nullptr;
	if (is_refused(mux)) {
		how = ": they refuse it";
		repair = refused_repair;
	} else if (node_state_parse(state) == NODE_WITHDRAWN) {
		how = ": it was shut down";
		repair = "start ananta-mux there, or run `anantactl mux remove` if it is retired";
	} else if (end == LINK_END_SILENT) {
		how = ": it fell silent without closing its connection";
		repair =
			"it may still be running: check its firewall, link and power, and run `anantactl doctor --local` there";
	} else if (end == LINK_END_CLOSED) {
		how = ": it closed its connection without shutting down";
		repair = "it may no longer hear the managers: check its firewall, and run `anantactl doctor --local` there";
	}
	const char *what = facts->live != nullptr ? "it does not report" : "it is not connected to the managers";
	const int code = findings_add(f, FAULT_MUX_DOWN, 0, w.object, w.command, "%s%s", what, how);
	return findings_blame(f, mux->name, findings_advise(f, repair, code));
}

static int evaluate_mux(const struct status_facts *facts, const struct node_status *mux, struct findings *f)
{
	const struct node_words w = words_of(mux->role, mux->name);
	const enum node_state state = node_state_parse(mux->state);
	if (state == NODE_DOWN)
		return evaluate_absent_mux(facts, mux, f);
	if (state == NODE_UNREACHABLE) {
		const int code = findings_add(f, FAULT_MUX_DOWN, 0, w.object, w.command, "it is connected but does not answer");
		return findings_blame(f, mux->name, findings_advise(f, busy_repair, code));
	}
	if (state == NODE_FENCED)
		return findings_add(f, FAULT_MUX_WITHDRAWN, 0, w.object, w.command,
		                    "it acknowledged changes too late, and announces no VIP until it has caught up");
	if (state == NODE_ISOLATED)
		return findings_add(f, FAULT_ISOLATED, 0, w.object, w.command,
		                    "no router has a BGP session with it, so it gets no traffic");
	if (state == NODE_NO_CONFIG || state == NODE_WITHDRAWN)
		return findings_add(f, FAULT_MUX_WITHDRAWN, 0, w.object, w.command, "it announces no VIP: %s", mux->state);
	if (counter_of(mux, "overloaded", 0) != 0)
		return findings_add(f, FAULT_MUX_OVERLOADED, 0, w.object, "top",
		                    "it drops packets of VIPs above their fair share");
	return 0;
}

// Returns true if the mux reports that it attracts traffic. A draining mux does so until the routers have reacted.
static bool is_announcing(const struct node_status *mux)
{
	const enum node_state state = node_state_parse(mux->state);
	return state == NODE_ANNOUNCING || state == NODE_DRAINING;
}

static int evaluate_muxes_together(const struct status_facts *facts, struct findings *f)
{
	uint32_t n = 0;
	uint32_t n_muxes = 0;
	for (uint32_t i = 0; i < facts->nodes->n; i++) {
		n_muxes += facts->nodes->items[i].role == ROLE_MUX;
		n += facts->nodes->items[i].role == ROLE_MUX && is_announcing(&facts->nodes->items[i]);
	}
	if (n > 0 || facts->live != nullptr || status_facts_totals(facts).n_vips == 0)
		return 0;
	const char *repair =
		n_muxes > 0 ? "repair the faults that are listed for each mux, or end a drain with `anantactl mux undrain`"
					: nullptr;
	const int code =
		findings_add(f, FAULT_NO_MUX, 0, "muxes", "mux list", "no mux is announcing VIPs (%u known)", n_muxes);
	return findings_explain(f, "all muxes", findings_advise(f, repair, code));
}

// Routers should use all muxes. If a mux gets next to nothing while the others are busy, the routers ignore its routes.
enum { ECMP_PPS_LEAST = 1000, ECMP_PART = 20 };

static uint64_t sum_talkers(const struct node_status *mux)
{
	uint64_t pps = 0;
	for (uint32_t i = 0; i < mux->n_talkers; i++)
		pps += mux->talkers[i].long_pps;
	return pps;
}

static int evaluate_ecmp(const struct status_facts *facts, struct findings *f)
{
	uint64_t sum = 0;
	uint32_t n = 0;
	for (uint32_t i = 0; i < facts->nodes->n; i++) {
		const struct node_status *mux = &facts->nodes->items[i];
		if (mux->role != ROLE_MUX || node_state_parse(mux->state) != NODE_ANNOUNCING)
			continue;
		if (mux->announce.segment_vips > 0)
			return 0; // each of them has one mux
		sum += sum_talkers(mux);
		n++;
	}
	for (uint32_t i = 0; n > 1 && sum / n >= ECMP_PPS_LEAST && i < facts->nodes->n; i++) {
		const struct node_status *mux = &facts->nodes->items[i];
		if (mux->role != ROLE_MUX || node_state_parse(mux->state) != NODE_ANNOUNCING ||
		    sum_talkers(mux) > sum / n / ECMP_PART)
			continue;
		const struct node_words w = words_of(mux->role, mux->name);
		TRY(findings_add(f, FAULT_MUX_UNUSED, 0, w.object, w.command,
		                 "routers send it %llu packets a second, while the average mux gets %llu",
		                 (unsigned long long)sum_talkers(mux), (unsigned long long)(sum / n)));
	}
	return 0;
}

// ---- hosts, and the ways to them ----

// Formats the size of a full packet, like "1,520 bytes". A mux of another version does not report that size.
static const char *format_size(const struct host_path *path, char buf[32])
{
	if (path->full_bytes >= 1000)
		text_format(buf, 32, "%u,%03u bytes", path->full_bytes / 1000, path->full_bytes % 1000);
	else
		text_copy(buf, 32, "full size");
	return buf;
}

static int evaluate_path(const struct host_path *path, enum path_state state, const struct node_status *mux,
                         struct findings *f)
{
	const struct node_words w = words_of(ROLE_AGENT, path->host);
	char size[32];
	int code;
	if (state == PATH_SMALL_ONLY) {
		const struct trouble *too_big = evaluate_find_too_big(mux);
		code = findings_add(f, FAULT_LARGE_PACKETS_LOST, 0, w.object, w.command,
		                    "only small packets arrive from mux %s; packets of %s are lost", mux->name,
		                    format_size(path, size));
		return findings_blame(f, too_big != nullptr ? too_big->object : nullptr, code);
	}
	if (state == PATH_SILENT)
		code = findings_add(f, FAULT_PATH_BROKEN, 0, w.object, w.command, "no encapsulated packet arrives from mux %s",
		                    mux->name);
	else
		code = findings_add(f, FAULT_ROUTE_MISSING, 0, w.object, w.command,
		                    "packets from mux %s reach the host's own address but not its DIPs", mux->name);
	return findings_explain(f, w.object, code);
}

static const struct store_mark *find_gone(const struct store *state, const char *host)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host);
	return store_lookup_mark(state, &key);
}

static bool lacks_gateway(const struct node_status *host, bool is_ip6)
{
	for (uint32_t i = 0; i < host->n_troubles; i++) {
		const struct trouble *t = &host->troubles[i];
		const struct event_object o = event_object_of_trouble(t);
		if (o.kind == EVENT_OBJECT_GATEWAY && ip_addr_is_v4(&o.addr) != is_ip6 && !cause_has_other_gateways(t->cause))
			return true;
	}
	return false;
}

// Returns true if a fault of the network has put the path into this state. A host without an agent or a gateway cannot
// answer probes, so its paths do not count.
static bool is_path_at_fault(const struct status_facts *facts, const struct host_path *path, enum path_state state)
{
	if (path->ip4 != state && path->ip6 != state)
		return false;
	const struct node_status *host = node_list_lookup(facts->nodes, ROLE_AGENT, path->host);
	if (host == nullptr) // a leader that gives totals leaves out hosts that are well
		return facts->totals.is_known;
	return !node_is_unreachable(host) && !(path->ip4 == state && lacks_gateway(host, false)) &&
	       !(path->ip6 == state && lacks_gateway(host, true));
}

// Two servers need no tunnel between them while every VIP stays at its holder.
static int evaluate_tunnel(const struct host_path *path, const struct node_status *mux, struct findings *f)
{
	const struct announce_status *a = &mux->announce;
	if (announce_needs_no_tunnels(a))
		return 0;
	const int code = evaluate_path(path, PATH_SILENT, mux, f);
	return ip_addr_is_unspecified(&a->tunnelled_vip) ? code : findings_advise_holder(f, &a->tunnelled_vip, code);
}

// Adds a finding for each host that has a path in this state. It quotes the first mux that reports the path and is not
// cut off itself.
static int evaluate_paths(const struct status_facts *facts, enum path_state state, struct findings *f)
{
	json_auto_t *seen = json_object();
	for (uint32_t i = 0; i < facts->nodes->n; i++) {
		const struct node_status *mux = &facts->nodes->items[i];
		for (uint32_t k = 0; k < mux->n_paths && !node_is_cut_off(mux); k++) {
			const struct host_path *path = &mux->paths[k];
			if (json_object_get(seen, path->host) != nullptr || !is_path_at_fault(facts, path, state))
				continue;
			const uint32_t n_before = f->n;
			const struct node_status *peer = node_list_lookup(facts->nodes, ROLE_MUX, path->host);
			if (state == PATH_SILENT && peer != nullptr && peer != mux)
				TRY(evaluate_tunnel(path, mux, f));
			else
				TRY(evaluate_path(path, state, mux, f));
			if (f->n > n_before && json_object_set_new(seen, path->host, json_true()) != 0)
				return ERR_NO_MEMORY;
		}
	}
	return 0;
}

// Returns the hosts whose loss affects more than their own VMs. The object maps a host to true if it is a DIP itself,
// and to false if it forwards for VMs that have moved away.
static json_t *find_affected(const struct store *state)
{
	json_t *hosts = json_object();
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		const struct store_mark *gone =
			dip->move.first_host[0] != '\0' ? store_lookup_gone_host(state, &dip->dip) : nullptr;
		if (gone != nullptr && strcmp(dip->move.first_host, gone->key.name) == 0)
			json_object_set_new(hosts, gone->key.name, json_false());
		else if (dip_info_is_machine(dip) && json_object_get(hosts, dip->host) == nullptr)
			json_object_set_new(hosts, dip->host, json_true());
	}
	return hosts;
}

static bool answers_a_mux(const struct status_facts *facts, const struct node_status *host)
{
	for (uint32_t i = 0; i < facts->nodes->n && facts->nodes->items[i].role == ROLE_MUX; i++) {
		const struct node_status *mux = &facts->nodes->items[i];
		for (uint32_t k = 0; k < mux->n_paths; k++) {
			const struct host_path *p = &mux->paths[k];
			if ((p->ip4 == PATH_HOST_ONLY || p->ip6 == PATH_HOST_ONLY) && strcmp(p->host, host->name) == 0)
				return true;
		}
	}
	return host->reach.n_reaching > 0;
}

struct diagnosis {
	const char *sign; // of life, as the beginning of a text
	const char *repair; // NULL: there is no such sign
};

static struct diagnosis diagnose_host(const struct status_facts *facts, const struct node_status *host)
{
	if (store_host_is_revoked(facts->state, host->name))
		return (struct diagnosis){ "", "it is revoked: issue a new certificate, and run `anantactl pki admit`" };
	if (!node_is_unreachable(host) && (lacks_gateway(host, false) || lacks_gateway(host, true)))
		return (struct diagnosis){ "its agent is connected, but no gateway answers it; ",
			                       "the host is running: see the finding about its gateway" };
	if (!node_is_unreachable(host))
		return (struct diagnosis){ "its agent is connected; ",
			                       "the host is running: repair the network between it and the muxes; see the findings "
			                       "about its paths and routes" };
	if (host->version != 0) // the leader names the version of a connected node only
		return (struct diagnosis){ "its agent is connected, but does not answer; ", busy_repair };
	if (is_refused(host))
		return (struct diagnosis){ "the managers refuse its agent; ", refused_repair };
	if (answers_a_mux(facts, host))
		return (struct diagnosis){ "its agent answers muxes, but not the managers; ",
			                       "the host is running: check its firewall, its address and its route to the managers "
			                       "with `anantactl doctor --local` there" };
	return (struct diagnosis){ "", nullptr };
}

// Rewrites the last finding to say that the server is down, and makes it the cause of the other findings about that
// server.
static void report_server_down(const char *name, struct findings *f)
{
	struct finding *last = &f->items[f->n - 1];
	char effect[sizeof last->text];
	memcpy(effect, last->text, sizeof effect);
	text_format(last->text, sizeof last->text,
	            "the server is down. Start it, or run `anantactl server replace %s` if it is lost. Meanwhile, %s", name,
	            effect);
	text_copy(last->repair, sizeof last->repair,
	          "check the server's power and network. If it is lost, run `anantactl server replace` with its name");
	last->is_of_culprit = true;
	text_copy(last->culprit, sizeof last->culprit, name);
}

// Without a leader, nobody can tell a dead host from one that serves other clients behind a partition.
static int report_missing_host(const struct status_facts *facts, const char *name, struct findings *f)
{
	const struct node_words w = words_of(ROLE_AGENT, name);
	if (find_gone(facts->state, name) == nullptr)
		return findings_add(f, FAULT_HOST_AWAY, 0, w.object, w.command, "its agent does not report");
	if (server_shows_life(facts, name))
		return findings_add(f, FAULT_HOST_GONE, 0, w.object, w.command,
		                    "its agent does not report, and answers no mux");
	const int code =
		findings_add(f, FAULT_HOST_GONE, 0, w.object, w.command, "it is down or cut off: no mux reaches it");
	return findings_explain(f, name, findings_advise(f, "check its power and network", code));
}

static int evaluate_host(const struct status_facts *facts, const json_t *affected, const struct node_status *host,
                         struct findings *f)
{
	char reach[HOST_REACH_TEXT_BYTES];
	const struct node_words w = words_of(host->role, host->name);
	const struct store_mark *gone = find_gone(facts->state, host->name);
	if (gone != nullptr ? mark_is_dormant(&gone->info) : !node_is_unreachable(host))
		return 0;
	if (facts->live != nullptr && !store_mark_is_awaited(gone))
		return report_missing_host(facts, host->name, f);
	const struct diagnosis d = diagnose_host(facts, host);
	const json_t *is_machine = json_object_get(affected, host->name);
	const char *who = "its VMs";
	if (is_machine != nullptr)
		who = json_is_true(is_machine) ? "its DIPs" : "its VMs, and those that it forwards for,";
	int code;
	host_reach_format(facts->state, host, reach);
	if (gone != nullptr && store_mark_is_awaited(gone))
		code = findings_add(f, FAULT_HOST_AWAITED, gone->info.since_ms, w.object, w.command,
		                    "%s, so its backends get no connections", reach);
	else if (gone != nullptr)
		code = findings_add(f, FAULT_HOST_GONE, gone->info.since_ms, w.object, w.command,
		                    "%s get no new connections: %s%s", who, d.sign,
		                    store_host_is_revoked(facts->state, host->name) ? gone->info.cause : reach);
	else
		code = findings_add(f, FAULT_HOST_AWAY, 0, w.object, w.command, "its agent does not answer the managers%s%s",
		                    reach[0] != '\0' ? "; " : "", reach);
	const bool is_server = server_has_mux(facts, host->name) || json_is_true(is_machine);
	const bool is_silent = d.repair == nullptr && (gone == nullptr || !store_mark_is_awaited(gone));
	if (code == 0 && is_server && is_silent && !facts->is_partial && !server_shows_life(facts, host->name))
		report_server_down(host->name, f);
	return findings_advise(f, d.repair, code);
}

// Adds a finding for each alarm that the node reports about itself.
static int evaluate_troubles(const struct node_status *node, const struct node_words *w, struct findings *f)
{
	for (uint32_t i = 0; i < node->n_troubles; i++) {
		const struct trouble *t = &node->troubles[i];
		char router[NAME_BYTES];
		if (trouble_is(t, TROUBLE_GATEWAY_DRAINED)) // it is a note
			continue;
		if (trouble_is(t, TROUBLE_PATH_LOSSY) || trouble_is(t, TROUBLE_PACKETS_TOO_BIG) || evaluate_is_about_prefix(t))
			continue; // evaluate_loss, evaluate_routers and evaluate_prefixes compare the muxes
		TRY(findings_add(f, fault_parse(t->what), t->since_ms, w->object, w->command, "%s: %s", t->object, t->cause));
		evaluate_name_router(node, t, router);
		TRY(findings_blame(f, router, 0));
		struct finding *added = &f->items[f->n - 1];
		memcpy(added->what, t->what, sizeof t->what); // a newer program's word has no row
		if (node->n_troubles == TROUBLES_MAX)
			prose_append(added->text, sizeof added->text, " (it reports only its first %d troubles)", TROUBLES_MAX);
	}
	return 0;
}

int evaluate_nodes(const struct status_facts *facts, struct findings *f)
{
	static const enum path_state faults[] = { PATH_SILENT, PATH_HOST_ONLY, PATH_SMALL_ONLY };
	json_auto_t *affected = find_affected(facts->state);
	TRY(evaluate_muxes_together(facts, f));
	for (uint32_t i = 0; i < facts->nodes->n; i++) {
		const struct node_status *node = &facts->nodes->items[i];
		const struct node_words w = words_of(node->role, node->name);
		if (node->role == ROLE_MUX)
			TRY(evaluate_mux(facts, node, f));
		else
			TRY(evaluate_host(facts, affected, node, f));
		TRY(evaluate_troubles(node, &w, f));
		TRY(evaluate_certificate(f, node->counters, node->n_counters, w.object, w.command));
	}
	for (size_t i = 0; i < countof(faults); i++)
		TRY(evaluate_paths(facts, faults[i], f));
	return facts->is_partial ? 0 : evaluate_ecmp(facts, f);
}
