// Turns what the managers know about failing VIPs into an alarm for each Service.
//
// An alarm begins and ends only after HOLD_US, so that a rollout or a restart causes no Event.
#include <stdcountof.h>

#include "common/base/prose.h"
#include "manager/clients/kubernetes/core/sync/health.h"

#include "common/base/sorted.h"
#include "common/model/value_text.h"
#include "manager/core/state/vip_health.h"
#include "manager/clients/kubernetes/core/sync/claims.h"

#define REASON_BLACK_HOLED "BlackHoled"
#define REASON_CLIENTS_FAIL "ClientsFail"
#define REASON_NODES_DOWN "NodesDown"
#define REASON_NODES_UNHEALTHY "NodesUnhealthy"
#define REASON_PORT_WITHOUT_PODS "PortWithoutPods"

#define TUNNEL_ADVICE "; if a firewall stops tunnels to it, set the annotation ananta.io/serve: holder"

#define HOLD_US 3000000
#define REWORD_US 60000000 // before another node or cause replaces that of an alarm
#define START_US ((TRAFFIC_DEADLINE_MS + 3000) * 1000ULL) // until kube-proxy has rules, and earlier failures are known
#define LINGER_US ((TRAFFIC_FAILURE_S + TRAFFIC_REFRESH_S) * 1000000ULL) // of a finding, after its last failure

// One look at one Service.
struct diagnosis {
	const struct store *state;
	const struct traffic_findings *findings;
	const struct sync_health *health;
	uint64_t n_failed; // in all its findings
	bool is_down; // a port has no node that is known to work
	struct sync_alarm alarm; // the first
};

__attribute__((format(printf, 4, 5))) static void raise_alarm(struct diagnosis *d, const char *reason,
                                                              const struct ip_addr *node, const char *format, ...)
{
	va_list args;
	if (d->alarm.reason != nullptr)
		return;
	d->alarm.reason = reason;
	if (node != nullptr)
		d->alarm.node = *node;
	va_start(args, format);
	prose_vformat(d->alarm.text, sizeof d->alarm.text, format, args);
	va_end(args);
}

// ---- one port ----

// Replies leave from the pod's node, so a firewall there sees only half of a connection.
static const char *advise_on_firewalls(const struct vip_config *vip)
{
	if (vip->stays_at_holder)
		return "; ananta.io/serve: holder needs a node with both a mux and a pod for each port";
	return "; behind stateful firewalls, set the annotation ananta.io/serve: holder, or the chart's value "
		   "defaults.serve=holder";
}

static void check_clients(struct diagnosis *d, const struct traffic_finding *f, const struct vip_config *vip,
                          const struct endpoint *e, const char *port)
{
	static const char *const causes[FINDING_CAUSES] = {
		[FINDING_OTHER] = "`anantactl status` has the cause",
		[FINDING_REFUSED] = "they are refused; check the targetPort, the pods and kube-proxy",
		[FINDING_UNANSWERED] = "they get no answer; check the firewall, the pod network and NetworkPolicies",
		[FINDING_NO_RETURN] = "the replies do not reach the clients; check the routes, and the routers' source filters",
		[FINDING_BLOCKED] = "no security group of the VM admits them",
		[FINDING_FLOW_LIMIT] = "a flow limit or egress limit of the agent drops them",
	};
	const bool may_be_closed = !e->as_is && (f->cause == FINDING_REFUSED || f->cause == FINDING_UNANSWERED);
	const struct store_mark *probe = store_lookup_unhealthy(d->state, &f->key.dip, &f->key.vip, e);
	const char *cause = causes[f->cause] != nullptr ? causes[f->cause] : causes[FINDING_OTHER];
	d->n_failed += f->n_failed;
	if (probe != nullptr)
		raise_alarm(d, REASON_CLIENTS_FAIL, &f->key.dip, "connections to %s fail, and so does its probe: %s", port,
		            probe->info.cause);
	else if (f->cause == FINDING_NO_RETURN)
		raise_alarm(d, REASON_CLIENTS_FAIL, &f->key.dip, "connections to %s fail: %s%s", port, cause,
		            advise_on_firewalls(vip));
	else
		raise_alarm(d, REASON_CLIENTS_FAIL, &f->key.dip, "connections to %s fail: %s%s", port, cause,
		            may_be_closed ? "; if node ports are closed, set ananta.io/delivery to VIP" : "");
}

// Names the first node, since all have failed. Some clusters have no health port, so a probe of one counts only
// once it has passed.
static void check_nodes(struct diagnosis *d, const struct vip_config *vip, const struct endpoint *e, const char *port)
{
	const enum endpoint_state state = vip_health_of_endpoint(d->state, vip, e).state;
	const bool is_probe_trusted = e->probe.type != PROBE_HTTP || d->health->have_probes_passed;
	if (state == ENDPOINT_SERVED)
		return;
	d->is_down = true;
	for (const struct endpoint_dip *at = e->dips; at < e->dips + e->n_dips; at++) {
		const struct store_mark *mark = store_lookup_unhealthy(d->state, &at->dip, &vip->vip, e);
		if (state == ENDPOINT_ALL_DOWN && mark != nullptr && is_probe_trusted)
			raise_alarm(d, REASON_NODES_UNHEALTHY, &at->dip, "%s, and no other node of %s is healthy", mark->info.cause,
			            port);
		if (state == ENDPOINT_ALL_DOWN)
			continue;
		mark = store_lookup_gone_host(d->state, &at->dip);
		const char *advice = mark != nullptr && !vip->stays_at_holder ? TUNNEL_ADVICE : "";
		if (mark == nullptr)
			mark = store_lookup_closed_port(d->state, &at->dip);
		raise_alarm(d, REASON_NODES_DOWN, &at->dip, "it gets no packets (%s), nor does any other node of %s%s",
		            mark != nullptr ? mark->info.cause : "it is detached", port, advice);
	}
}

static const struct traffic_finding *find_fault(const struct diagnosis *d, struct traffic_key key)
{
	const struct traffic_finding *f =
		sorted_lookup(&key, d->findings->items, d->findings->n, sizeof *f, traffic_key_compare_endpoints);
	return f != nullptr && traffic_finding_is_fault(f) ? f : nullptr;
}

static void check_port(struct diagnosis *d, const struct vip_config *vip, const struct kube_port *p, bool is_local)
{
	char port[NAME_BYTES];
	const struct endpoint *e = vip_config_lookup_endpoint(vip, p->protocol, p->port);
	const struct vip_config *impaired = store_lookup_vip(d->state, &vip->vip);
	const struct endpoint *seen =
		impaired != nullptr ? vip_config_lookup_endpoint(impaired, p->protocol, p->port) : nullptr;
	if (e == nullptr)
		return;
	text_format(port, sizeof port, "port %u/%s", p->port, protocol_name(p->protocol));
	d->is_down |= e->n_dips == 0;
	if (e->n_dips == 0 && is_local)
		raise_alarm(d, REASON_PORT_WITHOUT_PODS, nullptr,
		            "no usable node has a ready %s pod for %s; check the targetPort",
		            kube_family_name(kube_family_of(&vip->vip)), port);
	if (e->n_dips > 0 && seen != nullptr)
		check_nodes(d, impaired, seen, port);
	const struct traffic_finding *f =
		find_fault(d, (struct traffic_key){ .vip = vip->vip, .protocol = p->protocol, .port = p->port });
	if (f != nullptr)
		check_clients(d, f, vip, e, port);
}

// ---- one Service ----

static void check_vip(struct diagnosis *d, const struct kube_service *service, const struct vip_config *vip)
{
	const struct store_mark *hole = store_lookup_vip_mark(d->state, OBJECT_VIP_BLACKHOLE, &vip->vip);
	if (hole != nullptr)
		raise_alarm(d, REASON_BLACK_HOLED, nullptr, "the managers have withdrawn %s: %s", IP_ADDR_TEXT(&vip->vip),
		            hole->info.cause[0] != '\0' ? hole->info.cause : "an operator asked for it");
	for (uint32_t i = 0; i < service->n_ports; i++)
		check_port(d, vip, &service->ports[i], service->is_local);
	if (find_fault(d, (struct traffic_key){ .vip = vip->vip, .kind = TRAFFIC_OF_WHOLE }) != nullptr)
		raise_alarm(d, REASON_CLIENTS_FAIL, nullptr, "the rate limit of %s drops clients' packets",
		            IP_ADDR_TEXT(&vip->vip));
}

static bool has_ready_pods(const struct sync_entry *e)
{
	for (uint32_t i = 0; i < e->n_slices; i++)
		for (uint32_t k = 0; k < e->slices[i]->n_endpoints; k++)
			if (e->slices[i]->endpoints[k].is_ready)
				return true;
	return false;
}

static bool has_reason(const char *a, const char *b)
{
	return a != nullptr && b != nullptr && strcmp(a, b) == 0;
}

static bool shows_alarm(const struct sync_entry *e)
{
	static const char *const reasons[] = { REASON_BLACK_HOLED, REASON_CLIENTS_FAIL, REASON_NODES_DOWN,
		                                   REASON_NODES_UNHEALTHY, REASON_PORT_WITHOUT_PODS };
	for (size_t i = 0; i < countof(reasons); i++)
		if (has_reason(e->service->condition.reason, reasons[i]))
			return true;
	return false;
}

// Clients fail until a Service has an address, pods and kube-proxy's rules, and the finding lingers. It is excused
// until twice as many have failed, because agents delay the reports of smaller changes.
static bool is_excused(struct sync_health *h, const struct diagnosis *d, bool is_starting, struct mono_time now)
{
	if (is_starting)
		h->start_ends = mono_add_us(now, START_US);
	if (mono_is_before(now, h->start_ends))
		h->n_excused = d->n_failed;
	else if (d->n_failed == 0 || mono_elapsed_us(h->start_ends, now) > LINGER_US)
		h->n_excused = 0;
	return has_reason(d->alarm.reason, REASON_CLIENTS_FAIL) && d->n_failed > 0 && d->n_failed < 2 * h->n_excused;
}

// Has the state lasted this long? `since` is 0 while it does not hold.
static bool has_lasted(bool holds, struct mono_time *since, struct mono_time now, uint64_t least_us)
{
	if (!holds)
		since->us = 0;
	else if (since->us == 0)
		*since = now;
	return holds && mono_elapsed_us(*since, now) >= least_us;
}

static void adopt(struct kube_sync *s, struct sync_entry *e, const struct sync_alarm *alarm)
{
	struct sync_health *h = &e->health;
	const bool is_same_reason = alarm->reason == h->alarm.reason || has_reason(alarm->reason, h->alarm.reason);
	const bool is_same_cause = ip_addr_equal(&alarm->node, &h->alarm.node) && strcmp(alarm->text, h->alarm.text) == 0;
	const bool is_due = has_lasted(!is_same_reason, &h->differs_since, s->now, HOLD_US);
	const bool is_outdated = has_lasted(is_same_reason && !is_same_cause, &h->outdated_since, s->now, REWORD_US);
	if (!is_due && !is_outdated && sync_health_is_known(e))
		return;
	h->alarm = *alarm;
	h->differs_since.us = h->outdated_since.us = 0;
	sync_group_wake(s, e->group, false);
}

static void diagnose(struct kube_sync *s, struct sync_entry *e, struct diagnosis d)
{
	struct sync_health *h = &e->health;
	bool has_vip = false;
	h->have_probes_passed |= has_reason(e->service->condition.reason, REASON_NODES_UNHEALTHY);
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		const struct vip_config *vip = e->group->slots[f].vip;
		if (vip == nullptr || sync_is_foreign(s, e->group, f) || !sync_service_claims(e->service, &vip->vip))
			continue;
		has_vip = true;
		check_vip(&d, e->service, vip);
	}
	h->have_probes_passed |= has_lasted(has_vip && !d.is_down, &h->up_since, s->now, HOLD_US);
	const bool has_pods = has_ready_pods(e);
	const bool is_new = !h->was_diagnosed && !shows_alarm(e);
	if (is_excused(h, &d, is_new || !has_vip || !has_pods, s->now) || !has_pods)
		d.alarm = (struct sync_alarm){};
	adopt(s, e, &d.alarm);
	h->was_diagnosed = true;
}

// ---- all of them ----

static void mark_gone_dips(struct kube_sync *s, const struct store *state)
{
	for (struct kube_dip *dip = s->dips; dip < s->dips + s->n_dips; dip++) {
		const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, dip->host);
		const bool is_gone = store_lookup_mark(state, &key) != nullptr;
		s->are_nodes_stale |= is_gone != dip->is_gone;
		dip->is_gone = is_gone;
	}
}

void kube_sync_on_health(struct kube_sync *s, const struct store *state, const struct traffic_findings *findings,
                         struct mono_time now)
{
	s->now = now;
	if (!sync_is_active(s))
		return;
	mark_gone_dips(s, state);
	s->wants_review = !mono_is_before(now, s->review_due);
	for (uint32_t i = 0; i < s->entries.n; i++) {
		struct sync_entry *e = paged_array_at(&s->entries, i);
		if (e->is_wanted && e->group != nullptr)
			diagnose(s, e, (struct diagnosis){ .state = state, .findings = findings, .health = &e->health });
	}
}

bool sync_health_is_known(const struct sync_entry *e)
{
	return e->health.was_diagnosed || !shows_alarm(e);
}

void sync_health_report(const struct kube_sync *s, const struct sync_entry *e, struct kube_problems *problems)
{
	const struct sync_alarm *alarm = &e->health.alarm;
	if (alarm->reason == nullptr)
		return;
	if (ip_addr_is_unspecified(&alarm->node)) {
		kube_problems_add(problems, alarm->reason, "%s", alarm->text);
		return;
	}
	const char *node = IP_ADDR_TEXT(&alarm->node);
	for (const struct kube_backend *b = s->nodes->backends; b < s->nodes->backends + s->nodes->n; b++)
		if (ip_addr_equal(&b->dips[kube_family_of(&alarm->node)], &alarm->node))
			node = b->name;
	kube_problems_add(problems, alarm->reason, "node %.100s: %s", node, alarm->text);
}
