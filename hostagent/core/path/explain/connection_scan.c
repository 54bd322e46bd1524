#include "hostagent/core/path/explain/connection_scan.h"

#include "common/bpf/cache/record_table.h"
#include "common/model/objects/connection_order.h"
#include "hostagent/core/path/cache/kernel_only.h"
#include "hostagent/core/path/conntrack/closing.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/persistence.h"
#include "hostagent/core/path/conntrack/review.h"
#include "hostagent/core/path/packet/addresses.h"

// ---- which flows ----

static struct connection_end end_of(const struct agent *a, struct addr_ref addr, be16 port)
{
	struct connection_end end = { .port = be16_to(port) };
	addr_handles_expand(agent_handles(a), addr, end.addr.bytes);
	return end;
}

static struct connection_end remote_end_of(const struct agent *a, const struct flow_entry *e)
{
	if (self_call_is_flow(a, e))
		return end_of(a, e->dip, e->remote_port);
	struct connection_end end = { ip_addr_from_v4(addr_ref_ip4(e->remote)), be16_to(e->remote_port) };
	if (flow_entry_is_ip6(e))
		memcpy(end.addr.bytes, flow_table_addrs(&a->flows, e)->remote, sizeof end.addr.bytes);
	return end;
}

static bool end_matches(const struct end_filter *f, struct connection_end end)
{
	return (f->port == 0 || f->port == end.port) && end_filter_has_addr(f, &end.addr);
}

static enum connection_direction direction_of(const struct flow_entry *e)
{
	return flow_entry_is_begun_by_vm(e) ? CONNECTION_OUTBOUND : CONNECTION_INBOUND;
}

// Applies the whole filter except for the remote.
static bool service_matches(const struct agent *a, const struct connections_request *r, const struct flow_entry *e)
{
	if (r->protocol != 0 && r->protocol != flow_entry_protocol(e))
		return false;
	if (r->direction != CONNECTION_ANY && r->direction != direction_of(e))
		return false;
	return end_matches(&r->vip, end_of(a, e->vip, e->vip_port)) && end_matches(&r->dip, end_of(a, e->dip, e->dip_port));
}

static bool flow_matches(const struct agent *a, const struct connections_request *r, const struct flow_entry *e)
{
	if (e->state == FLOW_FREE || addr_ref_equal(e->vip, e->dip) || flow_entry_is_passed(e))
		return false;
	return service_matches(a, r, e) && end_matches(&r->remote, remote_end_of(a, e));
}

struct tenant_hashes {
	bool has_all;
	uint32_t n;
	uint64_t items[LIMIT_GRANT_TENANTS];
};

// Hashes the request's tenants as the authorizations have them.
static void hash_tenants(const struct agent *a, const struct connections_request *r, struct tenant_hashes *ret_hashes)
{
	ret_hashes->has_all = false;
	ret_hashes->n = r->n_tenants;
	for (uint32_t i = 0; i < r->n_tenants; i++) {
		const char *name = r->tenants[i].name;
		ret_hashes->has_all |= strcmp(name, GRANT_ALL_TENANTS) == 0;
		ret_hashes->items[i] = agent_config_hash_name(a->config, name);
	}
}

// An outside address is nobody's VIP, and so has no such authorization.
static bool is_of_tenants(const struct agent *a, const struct tenant_hashes *tenants, const struct flow_entry *e)
{
	const struct ground key = { .vip = e->vip, .dip = e->dip, .protocol = AUTHORIZATION_PAIR };
	const struct ground *pair = agent_config_find_authorization(a->config, &key);
	bool is_own = tenants->has_all;
	for (uint32_t i = 0; pair != nullptr && !is_own && i < tenants->n; i++)
		is_own = tenants->items[i] == pair->tenant;
	return pair != nullptr && is_own;
}

// Both hosts of a move have the VM's flows, and the one where it runs lists them.
static bool is_shown(const struct agent *a, const struct connections_request *r, const struct tenant_hashes *tenants,
                     const struct flow_entry *e)
{
	if (!agent_owns_dip(a, e->dip) || moves_is_away(a, e->dip))
		return false;
	return !r->is_restricted || is_of_tenants(a, tenants, e);
}

// ---- what the backend sees ----

// Returns the client's port after the filters' remap (hostagent/bpf/remaps.h), which only the flow's record knows.
static uint16_t find_remapped_port(const struct agent *a, const struct listed_connection *c)
{
	struct shared_tuple t = { .local_port = be16_from(c->dip.port),
		                      .remote_port = be16_from(c->remote_at_vm.port),
		                      .protocol = c->protocol };
	memcpy(&t.local, c->as_is ? &c->vip.addr : &c->dip.addr, sizeof t.local);
	memcpy(&t.remote, &c->remote.addr, sizeof t.remote);
	return be16_to(record_table_find_port(a->records, &t));
}

// network/self_source.h has the rule for a machine's call to itself.
static void apply_machine_view(const struct agent *a, const struct connection_scan *s, const struct flow_entry *e,
                               struct listed_connection *c)
{
	if (a->records != nullptr)
		c->remote_at_vm.port = find_remapped_port(a, c);
	if (!ip_addr_equal(&c->remote.addr, &c->dip.addr))
		return;
	const bool can_see_vip = !c->as_is && flow_entry_port_at_vm(e) != e->dip_port;
	if (can_see_vip && agent_config_vip_has(a->config, e->vip, VIP_IS_SELF_SOURCE))
		c->remote_at_vm.addr = c->vip.addr;
	else
		c->remote_at_vm.addr = s->hairpins[flow_entry_is_ip6(e)];
}

// Returns true if the flow has entered the page.
static bool list_flow(const struct agent *a, struct connection_scan *s, const struct flow_entry *e)
{
	const char *state = flow_state_name(flow_entry_state(e));
	if (s->request.state[0] != '\0' && !connection_state_matches(s->request.state, state))
		return false;
	const struct listed_connection offered = { .vip = end_of(a, e->vip, e->vip_port),
		                                       .dip = end_of(a, e->dip, e->dip_port),
		                                       .remote = remote_end_of(a, e),
		                                       .protocol = flow_entry_protocol(e),
		                                       .direction = (uint8_t)direction_of(e),
		                                       .phase = closing_is_open(e) ? CONNECTION_OPEN : CONNECTION_CLOSED };
	struct listed_connection *c = connection_page_offer(&s->reply, &s->request, &offered);
	if (c == nullptr)
		return false;
	const uint32_t began_s = a->flows.began_s[e - a->flows.entries];
	c->as_is = flow_entry_is_as_is(e);
	c->idle_s = flow_entry_idle_s(&a->flows, e);
	c->age_s = a->flows.now_s - (began_s & ~FLOW_BEGAN_EARLIER);
	c->is_age_exact = (began_s & FLOW_BEGAN_EARLIER) == 0;
	if (c->age_s < c->idle_s)
		c->age_s = c->idle_s;
	text_copy(c->state, sizeof c->state, state);
	c->remote_at_vm.addr = self_call_is_flow(a, e) ? c->vip.addr : c->remote.addr;
	c->remote_at_vm.port = be16_to(flow_entry_port_at_vm(e));
	if (c->direction == CONNECTION_INBOUND && agent_config_is_machine(a->config, e->dip))
		apply_machine_view(a, s, e, c);
	return true;
}

// ---- the scan ----

static void count_kernel_only(const struct agent *a, struct connection_scan *s, const struct tenant_hashes *tenants)
{
	for (uint32_t number = 1; a->cache != nullptr && number <= a->meters->high_water; number++) {
		const struct meter *m = &a->meters->items[number];
		if (m->n_unlisted == 0)
			continue;
		const struct flow_entry like = { .vip = m->key.vip,
			                             .dip = m->key.dip,
			                             .vip_port = m->key.port,
			                             .dip_port =
			                                 be16_from((uint16_t)(be16_to(m->key.port) + m->kernel_only_port_shift)),
			                             .protocol = IP_PROTO_UDP };
		if (service_matches(a, &s->request, &like) && is_shown(a, &s->request, tenants, &like))
			s->reply.n_kernel_only += m->n_unlisted;
	}
}

// Applies the filter to a client of an endpoint that has no entry in the flow table.
static bool tuple_matches(const struct agent *a, const struct connection_scan *s, const struct tenant_hashes *tenants,
                          const struct flow_tuple *t)
{
	struct flow_entry like;
	flow_entry_make(t, FLOW_UDP, &like);
	const struct connection_end client = { persistence_key(a, t).client, be16_to(t->remote_port) };
	return service_matches(a, &s->request, &like) && end_matches(&s->request.remote, client) &&
	       is_shown(a, &s->request, tenants, &like);
}

// Closes the kernel-only flows in the next slice of the records. Returns true after the last one.
static bool scan_records(struct agent *a, struct connection_scan *s, const struct tenant_hashes *tenants)
{
	if (s->request.action == CONNECTIONS_LIST || a->cache == nullptr || !kernel_only_has_open_flows(a))
		return true;
	const uint32_t end = s->record_at + CONNECTION_SCAN_MATCHES;
	while (s->record_at < record_table_count_blocks(a->records) * RECORD_SLOTS) {
		if (s->record_at == end)
			return false;
		struct shared_record *r = record_table_at(a->records, s->record_at++);
		struct flow_tuple t;
		if (r->kernel_only_state != FLOW_UDP || !kernel_only_read_tuple(a, r, &t) || !tuple_matches(a, s, tenants, &t))
			continue;
		s->reply.n_closed++;
		struct flow_entry *e = s->request.action == CONNECTIONS_CLOSE ? kernel_only_promote(a, r) : nullptr;
		if (e != nullptr)
			closing_close_flow(a, e);
	}
	return true;
}

static void close_flow(struct agent *a, struct connection_scan *s, struct flow_entry *e)
{
	s->reply.n_closed += closing_is_open(e);
	if (closing_is_open(e) && s->request.action == CONNECTIONS_CLOSE)
		closing_close_flow(a, e);
}

// Returns true after the last flow.
static bool scan_flows(struct agent *a, struct connection_scan *s, const struct tenant_hashes *tenants)
{
	const struct connections_request *r = &s->request;
	const uint32_t end = s->at + CONNECTION_SCAN_ENTRIES;
	for (uint32_t n_matches = 0, n_listed = 0; s->at < a->flows.high_water;) {
		if (s->at == end || n_matches == CONNECTION_SCAN_MATCHES || n_listed == CONNECTION_SCAN_LISTED)
			return false;
		struct flow_entry *e = &a->flows.entries[s->at++];
		if (!flow_matches(a, r, e))
			continue;
		n_matches++;
		if (!is_shown(a, r, tenants, e) || (r->is_restricted && flow_review_awaits_handover(a, e)))
			continue;
		if (r->action == CONNECTIONS_LIST)
			n_listed += list_flow(a, s, e);
		else
			close_flow(a, s, e);
	}
	return true;
}

static void list_stick(const struct agent *a, struct connection_scan *s, const struct stick_entry *e)
{
	const struct listed_connection c = { .vip = { e->key.vip, be16_to(e->vip_port) },
		                                 .dip = { e->key.dip, be16_to(e->dip_port) },
		                                 .remote.addr = e->key.client,
		                                 .remote_at_vm.addr = e->key.client,
		                                 .protocol = e->protocol,
		                                 .direction = CONNECTION_INBOUND,
		                                 .phase = CONNECTION_REMEMBERED,
		                                 .idle_s = a->flows.now_s - e->seen_s,
		                                 .age_s = a->flows.now_s - e->seen_s,
		                                 .state = "remembered" };
	(void)connection_page_offer(&s->reply, &s->request, &c);
}

// Returns true after the last remembered client.
static bool scan_sticks(struct agent *a, struct connection_scan *s, const struct tenant_hashes *tenants)
{
	const struct connections_request *r = &s->request;
	const bool are_listed = !r->is_restricted && connection_state_matches(r->state, "remembered");
	if (r->action == CONNECTIONS_COUNT_OPEN || (r->action == CONNECTIONS_LIST && !are_listed))
		return true;
	for (const uint32_t end = s->stick_at + CONNECTION_SCAN_MATCHES; s->stick_at < a->sticks.capacity;) {
		if (s->stick_at == end)
			return false;
		struct stick_entry *e = &a->sticks.entries[s->stick_at++];
		struct flow_tuple t;
		if (!stick_entry_is_live(e, a->flows.now_s) || !persistence_read_tuple(a, e, &t) ||
		    !tuple_matches(a, s, tenants, &t))
			continue;
		if (r->action == CONNECTIONS_CLOSE)
			e->timeout_s = 0;
		else
			list_stick(a, s, e);
	}
	return true;
}

bool connection_scan_slice(struct agent *a, struct connection_scan *s)
{
	struct tenant_hashes tenants;
	hash_tenants(a, &s->request, &tenants);
	if (!scan_records(a, s, &tenants) || !scan_flows(a, s, &tenants) || !scan_sticks(a, s, &tenants))
		return false;
	count_kernel_only(a, s, &tenants);
	s->reply.action = s->request.action;
	s->reply.is_paged = true;
	s->record_at = s->at = s->stick_at = 0;
	return true;
}
