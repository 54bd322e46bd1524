#include "tests/pair/invariants.h"

#include "tests/pair/clients.h"
#include "tests/pair/connections.h"
#include "tests/pair/events.h"
#include "tests/pair/lan.h"
#include "tests/pair/os/processes.h"
#include "tests/pair/os/sockets.h"
#include "tests/pair/report.h"
#include "tests/pair/service.h"

enum { CONNECTS_MAX = 3000 }; // between two checks; the probes and a search for a leader need some hundreds

#define OVERLAP_US (2 * SECOND_US) // the limit of docs/internals/priorities.md

struct status {
	int code;
	json_t *json; // NULL: the server is not connected
};

static const struct server *last_active[VIPS_MAX];

static bool knows_vip(const struct server *s, const struct vip *v)
{
	return !v->is_newer || !events_record(s)->is_behind;
}

// A drained server is the last resort when the other server is lost, but not when only that one's service fails.
static bool can_serve(const struct server *s, const struct vip *v)
{
	if (events_record(s)->is_drained && events_is_whole())
		return false;
	return server_is_connected(s) && s->has_service && knows_vip(s, v);
}

static bool is_in_service(const struct server *s, const struct vip *v)
{
	return can_serve(s, v) && !events_record(s)->is_drained && !events_are_drains_uncertain();
}

static bool is_served(const struct outcome *o)
{
	return o->n_served_by[0] + o->n_served_by[1] == o->n_tried;
}

// NULL: no single server has served all clients.
static const struct server *find_active(const struct outcome *o)
{
	EACH_SERVER (s)
		if (o->n_served_by[s - servers] == o->n_tried)
			return s;
	return NULL;
}

// ---- The clients ----

// The limit of docs/guides/recovery.md. In a split site, only one server knows the newer VIP. The agents also
// disagree on the owners of a bucket, so one may pass a client on to the other's stopped service.
static void check_service(const struct vip *v, const struct outcome *o, bool is_split)
{
	const bool needs_both = is_split && (v->is_newer || !v->stays_at_holder);
	const bool must_serve = (can_serve(&servers[0], v) || can_serve(&servers[1], v)) &&
	                        (!needs_both || (servers[0].has_service && servers[1].has_service));
	if (!is_served(o) && must_serve)
		report_violation("clients fail although a server can serve", v->name);
	if (o->is_claimed_by[0] && o->is_claimed_by[1])
		report_violation("both servers answer for the address", v->name);
	if (is_served(o) && !o->is_claimed_by[o->holder - servers])
		report_violation("the router sends to a server that does not answer for the address", v->name);
	EACH_SERVER (s)
		if (events_record(s)->is_drained && o->n_served_by[s - servers] > 0 && is_in_service(server_peer(s), v))
			report_violation("a drained server gets clients although the other can serve", v->name);
}

static bool must_stay_at(const struct server *s, const struct vip *v)
{
	if (s == NULL || events_record(s)->n_events > 0)
		return false;
	return is_in_service(s, v) && v->preferred != server_peer(s);
}

// The limit of docs/guides/holder.md. Only an outage of this length can end just as the holder's hellos time out.
static bool is_documented_move(const struct server *standby, const struct outcome *o)
{
	const uint64_t outage_us = events_record(standby)->outage_us;
	if (outage_us < 97 * MS_US || outage_us > 140 * MS_US)
		return false;
	return o->n_moves == 2 && o->last_move_us - o->first_move_us <= 20 * MS_US;
}

static void check_active(const struct vip *v, const struct outcome *o, const struct outcome *meanwhile, bool is_split)
{
	const struct server *before = last_active[v - vips];
	const struct server *active = find_active(o);
	last_active[v - vips] = active;
	if (!is_served(o))
		return;
	const bool needs_tunnels = is_split && !o->holder->has_service; // and the other server's mux may be drained
	if (active != o->holder && !needs_tunnels)
		report_violation("the standby gets clients", v->name);
	if (v->preferred != NULL && active != v->preferred && is_in_service(v->preferred, v))
		report_violation("the preferred server can serve, but is not active", v->name);
	if (!must_stay_at(before, v))
		return;
	if (active != before)
		report_violation("an event at the standby has moved the address", v->name);
	else if (meanwhile->n_moves > 0 && !is_documented_move(server_peer(before), meanwhile))
		report_violation("an event at the standby has moved the address for a moment", v->name);
	else if (meanwhile->n_served_by[before - servers] != meanwhile->n_tried)
		report_violation("an event at the standby has cost the active server clients", v->name);
}

static void check_writer(const struct vip *v, const struct outcome *o)
{
	const struct server *writer = find_active(o);
	if (is_served(o) && writer == NULL)
		report_violation("new clients reach two priorities", v->name);
	if (is_served(o) && writer != v->preferred && is_in_service(v->preferred, v))
		report_violation("the backup gets clients although the first priority can serve", v->name);
	if (connections_take_overlap_us(v) > OVERLAP_US)
		report_violation("both servers take writes for longer than the limit", v->name);
}

static void check_group(const struct vip *v, const struct outcome *outcomes)
{
	const struct outcome *o = &outcomes[v - vips];
	EACH_VIP (other)
		if (other->sync_group == v->sync_group && is_served(o) && outcomes[other - vips].holder != o->holder)
			report_violation("the addresses of one service are at different servers", v->name);
}

// Muxes still forward the packets of a withdrawn VIP, so such a VIP avoids a server only while the other one serves.
static bool must_avoid(const struct server *s, const struct vip *v)
{
	const struct server *peer = server_peer(s);
	if (events_record(s)->had_service)
		return false;
	if (strcmp(v->when_all_down, "withdraw") == 0)
		return events_record(peer)->n_events == 0 && is_in_service(peer, v);
	return strcmp(v->when_all_down, "refuse") == 0;
}

// Its service may be a replica, which would accept the client.
static void check_refusal(const struct vip *v, const struct outcome *meanwhile)
{
	EACH_SERVER (s)
		if (meanwhile->n_refused_by[s - servers] > 0 && must_avoid(s, v))
			report_violation("a client reaches a service whose probe has long been failing", v->name);
}

// ---- Open connections ----

// The limit of docs/reference/failures.md: health.host_dead_s counts from the last sign of life to the next one.
#define PATIENCE_US (14 * SECOND_US)

static bool has_other_served(const struct open_connection *c, const struct outcome *o, const struct outcome *meanwhile)
{
	const ptrdiff_t other = server_peer(c->server) - servers;
	return o->n_served_by[other] + meanwhile->n_served_by[other] > 0;
}

static bool must_survive(const struct vip *v, const struct open_connection *c)
{
	const struct server *s = c->server;
	if (!service_has_accepted(s, c->port) || !server_is_connected(s) || events_record(s)->away_us >= PATIENCE_US)
		return false;
	if (!v->closes && !lan_drops_tunnels) // otherwise a move of the address ends it
		return true;
	const bool is_first = v->has_backup && s == v->preferred && events_record(s)->n_events == 0 && is_in_service(s, v);
	return is_first || must_stay_at(s, v) || (!events_record(server_peer(s))->had_service && is_in_service(s, v));
}

static void check_connections(const struct vip *v, const struct outcome *o, const struct outcome *meanwhile)
{
	for (const struct open_connection *c = connections_of(v); c < connections_of(v) + OPEN_PER_VIP; c++) {
		if (c->server == NULL)
			continue;
		if (must_survive(v, c) && !c->is_answered)
			report_violation(c->is_reset ? "a connection is reset although its service has it"
			                             : "a connection hangs although its service has it",
			                 v->name);
		if (v->closes && c->is_answered && has_other_served(c, o, meanwhile) && find_active(o) != c->server)
			report_violation("a connection stays at the former holder, although the VIP closes them", v->name);
	}
}

// ---- status ----

static const char *text_of(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));
	return text != NULL ? text : "";
}

static const json_t *find_row(const json_t *rows, const char *key, const char *value)
{
	for (size_t i = 0; i < json_array_size(rows); i++)
		if (strcmp(text_of(json_array_get(rows, i), key), value) == 0)
			return json_array_get(rows, i);
	return NULL;
}

static bool reports_failure(const json_t *findings, const struct vip *v)
{
	for (size_t i = 0; i < json_array_size(findings); i++) {
		const json_t *f = json_array_get(findings, i);
		if (strcasecmp(text_of(f, "severity"), "fail") == 0 && strcmp(text_of(f, "vip"), v->address) == 0)
			return true;
	}
	return false;
}

static bool calls_active(const json_t *status, const struct vip *v, const struct server *s)
{
	const json_t *roles = json_object_get(json_object_get(status, "vips"), "roles");
	const json_t *rows = json_object_get(find_row(roles, "vip", v->address), "servers");
	return strcmp(text_of(find_row(rows, "name", s->name), "role"), "active") == 0;
}

static bool is_faultless(void)
{
	EACH_SERVER (s)
		if (!s->has_service || events_record(s)->is_drained)
			return false;
	return events_is_whole() && !events_are_drains_uncertain();
}

static struct status ask_status(const struct server *s)
{
	struct status status = { 0 };
	if (!server_is_connected(s))
		return status;
	status.code = site_ctl(s, &status.json, "status");
	const json_t *findings = json_object_get(status.json, "findings");
	for (size_t i = 0; i < json_array_size(findings); i++) {
		const json_t *f = json_array_get(findings, i);
		trace("  %s %s %s: %s", text_of(f, "severity"), text_of(f, "what"), text_of(f, "object"), text_of(f, "text"));
	}
	return status;
}

// No manager can lead if one has dropped its log to copy the other's, and that one was rolled back meanwhile.
static bool may_lack_leader(void)
{
	EACH_SERVER (s)
		if (events_record(s)->was_interrupted && events_record(server_peer(s))->is_behind)
			return events_is_whole();
	return false;
}

// Do the servers keep different states until the operator repairs the site?
static bool reports_split(const struct status *status)
{
	const json_t *findings = json_object_get(status->json, "findings");
	if (may_lack_leader() && find_row(findings, "what", "no-leader") != NULL)
		return true;
	return find_row(findings, "what", "site-split") != NULL || find_row(findings, "what", "rolled-back") != NULL;
}

static void check_vips_of_status(const struct server *s, const json_t *status, const struct outcome *outcomes)
{
	const json_t *findings = json_object_get(status, "findings");
	EACH_VIP (v) {
		const bool works = is_served(&outcomes[v - vips]);
		if (works && reports_failure(findings, v))
			report_violation("status says that a VIP fails, but it serves", v->name);
		if (!works && !reports_failure(findings, v) && knows_vip(s, v))
			report_violation("status does not say that a VIP fails", v->name);
		const struct server *active = last_active[v - vips];
		if (active != NULL && (!calls_active(status, v, active) || calls_active(status, v, server_peer(active))))
			report_violation("status does not name the active server", v->name);
	}
}

// A split site's status sees only one server's nodes, and a manager without a log knows no VIP.
static void check_status(const struct server *s, const struct status *status, const struct outcome *outcomes)
{
	const bool is_split = reports_split(status);
	const bool has_no_vips = !json_is_object(json_object_get(status->json, "vips"));
	if (is_split && events_is_whole() && !events_may_split())
		report_violation("the site is split, although a manager had all changes", s->name);
	if (is_split && status->code == 0)
		report_violation("status passes in a split site", s->name);
	if (status->code != 0 && is_faultless() && !is_split)
		report_violation("status reports a fault although all is well", s->name);
	if (status->code == 0 && !events_is_whole())
		report_violation("status misses the loss of a server", s->name);
	if (!is_split && !(has_no_vips && events_record(s)->was_interrupted))
		check_vips_of_status(s, status->json, outcomes);
}

void invariants_check(void)
{
	struct outcome outcomes[VIPS_MAX];
	struct outcome meanwhile[VIPS_MAX];
	struct status statuses[N_SERVERS];
	clients_try(meanwhile, outcomes);
	EACH_SERVER (s)
		statuses[s - servers] = ask_status(s);
	const bool is_split = reports_split(&statuses[0]) && reports_split(&statuses[1]);
	EACH_VIP (v) {
		const struct outcome *o = &outcomes[v - vips];
		trace("clients: %-16s of %2u, server1 serves %2u and server2 %2u; claimed by%s%s", v->name, o->n_tried,
		      o->n_served_by[0], o->n_served_by[1], o->is_claimed_by[0] ? " server1" : "",
		      o->is_claimed_by[1] ? " server2" : "");
		check_service(v, o, is_split);
		if (v->stays_at_holder)
			check_active(v, o, &meanwhile[v - vips], is_split);
		else if (v->has_backup && !is_split)
			check_writer(v, o);
		if (v->sync_group != NULL)
			check_group(v, outcomes);
		check_refusal(v, &meanwhile[v - vips]);
		if (!is_split) // the limit of docs/guides/recovery.md
			check_connections(v, o, &meanwhile[v - vips]);
	}
	EACH_SERVER (s) {
		if (server_is_connected(s))
			check_status(s, &statuses[s - servers], outcomes);
		json_decref(statuses[s - servers].json);
	}
	if (sockets_take_n_connects() > CONNECTS_MAX)
		report_violation("a program reconnects without a pause", "site");
	events_note_split(is_split);
	connections_renew();
	events_reset_counts();
}
