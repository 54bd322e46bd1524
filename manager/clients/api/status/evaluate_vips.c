#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/objects/machine.h"
#include "common/model/value_text.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/api/facts/dip_health.h"
#include "manager/clients/api/facts/route_view.h"
#include "manager/clients/api/facts/vm_address.h"
#include "manager/core/state/vip_health.h"

// Describes the first DIP of the endpoint that gets no connections, like "10.1.1.11 detached" or "10.1.1.11 unhealthy
// since ...: tcp 8080: connection refused". Returns the repair for that DIP, or null if the usual repair applies.
static const char *describe_dips(const struct store *state, const struct vip_config *vip, const struct endpoint *e,
                                 bool names_standbys, char *buf, size_t size)
{
	char health[DIP_HEALTH_TEXT_BYTES];
	uint32_t n = 0;
	const char *repair = nullptr;
	buf[0] = '\0';
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct ip_addr *dip = &e->dips[i].dip;
		const struct dip_health h = dip_health_of_backend(state, &vip->vip, e, &e->dips[i]);
		if (h.is_standby ? !names_standbys : !dip_health_is_faulty(&h))
			continue;
		if (n == 0 && h.is_standby)
			repair = DIP_HEALTH_STANDBY_REPAIR;
		else if (n == 0 && h.gone != nullptr)
			repair = "the fault is with the backend's host: see the finding about that host";
		else if (n == 0 && h.closed != nullptr)
			repair = dip_info_is_machine(store_lookup_dip(state, dip))
			             ? "run `anantactl doctor --local` on that server"
			             : "start the VM, or attach it with the right interface";
		else if (n == 0 && h.is_detached)
			repair =
				"take the backend out of the VIP, or bring it back with `anantactl join` or `anantactl host attach`";
		else if (n == 0 && dip_info_is_machine(store_lookup_dip(state, dip)))
			repair = DIP_HEALTH_SERVER_REPAIR;
		else if (n == 0)
			repair = "check the service in the VM: it must run, listen on that port, and pass the probe";
		if (n++ == 0)
			text_format(buf, size, ": %s %s", IP_ADDR_TEXT(dip), dip_health_format(&h, false, health));
	}
	size_t used = strlen(buf);
	if (n > 1)
		text_format(buf + used, size - used, ", and %u more", n - 1);
	return repair;
}

// Returns the first gone host of the endpoint's DIPs, if gone hosts explain all its faulty DIPs. Returns null if the
// endpoint has another fault too.
static const char *find_gone_host(const struct store *state, const struct vip_config *vip, const struct endpoint *e)
{
	const char *host = nullptr;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct dip_health h = dip_health_of_backend(state, &vip->vip, e, &e->dips[i]);
		if (h.gone == nullptr && dip_health_is_faulty(&h))
			return nullptr;
		if (h.gone != nullptr && host == nullptr)
			host = h.gone->key.name;
	}
	return host;
}

static const char *describe_new_connections(const struct endpoint_verdict *v)
{
	if (v->is_refusing)
		return "new connections are refused";
	if (v->state == ENDPOINT_ALL_DOWN)
		return "no backend is healthy, so new connections go to all of them";
	return v->state == ENDPOINT_ABSENT
	           ? "new connections get no answer"
	           : "no backend is available, so new connections go to the same backends as before";
}

// Returns true if the leader has ejected a DIP of the endpoint, which must still have eligible DIPs. An unhealthy DIP
// keeps its traffic finding only if the leader has ejected it.
static bool has_outlier(const struct status_facts *facts, const struct vip_config *vip, const struct endpoint *e)
{
	const struct traffic_key key = { .vip = vip->vip, .port = e->port, .protocol = e->protocol };
	const struct traffic_finding *t =
		sorted_lookup(&key, facts->failing.items, facts->failing.n, sizeof *t, traffic_key_compare_endpoints);
	return t != nullptr && store_lookup_unhealthy(facts->state, &t->key.dip, &vip->vip, e) != nullptr;
}

static int evaluate_endpoint(const struct status_facts *facts, const struct vip_config *vip, const struct endpoint *e,
                             struct findings *f)
{
	const struct store *state = facts->state;
	char object[80];
	char command[96];
	char addr[IP_ADDR_TEXT_BYTES];
	char dips[176];
	const struct endpoint_verdict v = generations_verdict(state, vip, e);
	const bool is_down = endpoint_is_down(&v);
	const uint32_t n_unhealthy =
		(uint32_t)(v.n_dips - v.n_fit - v.n_drained - v.n_idle_backups) - vip_health_count_standbys(state, vip, e);
	if (!is_down && n_unhealthy == 0)
		return 0;
	ip_addr_format(&vip->vip, addr);
	text_format(object, sizeof object, "vip %s %s %u", addr, protocol_name(e->protocol), e->port);
	text_format(command, sizeof command, "vip show %s", addr);
	if (e->n_dips == 0)
		return findings_advise(f, "add a backend to the endpoint, or remove the endpoint",
		                       findings_add(f, FAULT_ENDPOINT_DOWN, 0, object, command,
		                                    "it has no backends: new connections are refused"));
	const char *repair = describe_dips(state, vip, e, n_unhealthy == 0, dips, sizeof dips);
	if (v.n_fit > 0 && has_outlier(facts, vip, e))
		repair = "see the finding about this endpoint's clients. The backend gets another try within four minutes";
	int code;
	if (is_down)
		code = findings_add(f, FAULT_ENDPOINT_DOWN, 0, object, command, "%s%s", describe_new_connections(&v), dips);
	else
		code = findings_add(f, FAULT_DIPS_DOWN, 0, object, command, "%u of %u backends get%s no new connections%s%s",
		                    n_unhealthy, v.n_dips, n_unhealthy == 1 ? "s" : "",
		                    v.n_serving_backups > 0 ? ", so backups serve" : "", dips);
	return findings_blame(f, find_gone_host(state, vip, e), findings_advise(f, repair, code));
}

static int evaluate_vm(const struct store *state, const struct vip_config *vip, struct findings *f)
{
	char buf[DIP_HEALTH_TEXT_BYTES];
	char addr[IP_ADDR_TEXT_BYTES];
	char object[80];
	char command[96];
	const char *trouble = vm_address_trouble(state, vip, buf);
	if (trouble == nullptr)
		return 0;
	text_format(object, sizeof object, "vip %s", ip_addr_format(&vip->vip, addr));
	text_format(command, sizeof command, "vip show %s", addr);
	return findings_add(f, FAULT_VM_DOWN, 0, object, command, "its VM gets no packets: %s %s",
	                    ip_addr_format(&vip->vm.dip, addr), trouble);
}

static int add_withdrawn(const struct status_facts *facts, const struct vip_config *vip, struct findings *f)
{
	char cover[ROUTE_VIEW_TEXT_BYTES];
	char addr[IP_ADDR_TEXT_BYTES];
	char object[80];
	char command[96];
	text_format(object, sizeof object, "vip %s", ip_addr_format(&vip->vip, addr));
	text_format(command, sizeof command, "vip show %s", addr);
	if (route_view_explain_cover(facts->nodes, facts->state, vip, cover) == nullptr)
		return findings_add(f, FAULT_VIP_WITHDRAWN, 0, object, command,
		                    "all its backends are down, so no mux announces it");
	const int code =
		findings_add(f, FAULT_VIP_WITHDRAWN, 0, object, command, "all its backends are down, but %s", cover);
	return findings_advise(
		f, "repair or add a backend. For a withdrawal to work, keep the VIP outside the muxes' routes.prefixes", code);
}

// Adds a finding for each VIP that the managers have black-holed or diverted because of a flood. An operator's own mark
// is not a fault.
static int evaluate_marks(const struct paged_array *marks, const char *word, struct findings *f)
{
	for (uint32_t i = 0; i < marks->n; i++) {
		const struct store_mark *m = store_mark_at(marks, i);
		char addr[IP_ADDR_TEXT_BYTES];
		char object[80];
		char command[96];
		if (m->key.name[0] == '\0')
			continue;
		ip_addr_format(&m->key.addr, addr);
		text_format(object, sizeof object, "vip %s", addr);
		text_format(command, sizeof command, "vip show %s", addr);
		TRY(findings_add(f, FAULT_VIP_AWAY, m->info.since_ms, object, command, "the managers have %s it: %s", word,
		                 m->info.cause));
	}
	return 0;
}

// Only a mux on a shared uplink names a tunnelled VIP, and only such a mux can have backends on its own server.
static bool may_stay_at_holder(const struct status_facts *facts, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(facts->state, addr);
	for (uint32_t i = 0; (vip == nullptr || !vip->stays_at_holder) && i < facts->nodes->n; i++)
		if (!ip_addr_is_unspecified(&facts->nodes->items[i].announce.tunnelled_vip))
			return true;
	return false;
}

static int evaluate_traffic(const struct status_facts *facts, const struct traffic_finding *t, struct findings *f)
{
	char object[80];
	char command[96];
	if (!traffic_finding_is_fault(t))
		return 0;
	text_format(object, sizeof object, "vip %s", TRAFFIC_FINDING_OBJECT_TEXT(t));
	if (t->cause == FINDING_BLOCKED)
		text_format(command, sizeof command, "dip show %s", IP_ADDR_TEXT(&t->key.dip));
	else
		text_format(command, sizeof command, "vip show %s", IP_ADDR_TEXT(&t->key.vip));
	const int code =
		findings_add(f, traffic_finding_fault(t), t->since_ms, object, command, "%s", TRAFFIC_FINDING_TEXT(t));
	if (t->cause == FINDING_NO_RETURN && may_stay_at_holder(facts, &t->key.vip))
		return findings_advise_holder(f, &t->key.vip, code);
	return code;
}

// A single address that is in use is no shortage: the pool was made for one VIP.
static int evaluate_pool(const struct pool *pool, struct findings *f)
{
	char object[80];
	char command[96];
	text_format(object, sizeof object, "pool %s", pool->name);
	text_format(command, sizeof command, "pool show %s", pool->name);
	for (int i = 0; i < 2; i++) {
		const struct pool_usage *u = &pool->usage[i];
		if (u->n_addrs > 1 && u->n_free == 0)
			TRY(findings_add(f, FAULT_POOL_FULL, 0, object, command,
			                 "no IPv%d address is free: %llu used, %llu resting", i == 0 ? 4 : 6,
			                 (unsigned long long)u->n_used, (unsigned long long)u->n_resting));
	}
	return 0;
}

int evaluate_vips(const struct status_facts *facts, struct findings *f)
{
	const struct store *state = facts->state;
	TRY(evaluate_marks(&state->blackholed_vips, "withdrawn", f));
	TRY(evaluate_marks(&state->diverted_vips, "diverted", f));
	for (uint32_t i = 0; i < facts->failing.n; i++)
		TRY(evaluate_traffic(facts, &facts->failing.items[i], f));
	for (uint32_t i = 0; i < state->pools.n; i++)
		TRY(evaluate_pool(store_at(&state->pools, i), f));
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		for (uint32_t k = 0; k < vip->n_endpoints; k++)
			TRY(evaluate_endpoint(facts, vip, &vip->endpoints[k], f));
		if (generations_is_withdrawn(state, vip))
			TRY(add_withdrawn(facts, vip, f));
		if (vip_config_has_vm(vip))
			TRY(evaluate_vm(state, vip, f));
	}
	return 0;
}
