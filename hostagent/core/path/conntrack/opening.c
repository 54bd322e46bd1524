#include "hostagent/core/path/conntrack/opening.h"

#include "common/base/check.h"

#include "hostagent/core/path/packet/read_only.h"

// What the shown port depends on beside the client's own: the same for every process, so that an agent that has lost its table
// may well find it again.
static uint64_t service_word(const struct agent *a, const struct flow_tuple *t)
{
	uint64_t vip = t->remote6 != nullptr ? hash_bytes(agent_addr6(a, t->vip), IP6_ADDR_BYTES, 0) : t->vip.value;
	return hash_mix64(vip ^ (uint64_t)t->vip_port << 48);
}

// Another port on the same side of 1024, by which some services know who may ask (NFS, rsh): never 0, nor the port itself.
static be16 other_port(be16 port, uint64_t hash)
{
	uint32_t number = be16_to(port);
	uint32_t first = number < 1024 ? 1 : 1024;
	uint32_t n = number < 1024 ? 1023 : 65536 - 1024;
	uint32_t step = 1 + (uint32_t)(hash % (n - 1));
	return be16_from((uint16_t)(first + (number + n - first + step) % n));
}

// Returns true if the filters have a flow with this tuple at the VM that the flow table lacks. The worker has not read
// that flow yet, or it is an open kernel-only flow.
static bool is_used_in_kernel(const struct agent *a, const struct flow_tuple *t)
{
	if (a->cache == nullptr)
		return false;
	struct shared_tuple at_vm = { .local_port = t->dip_port, .remote_port = t->shown_port, .protocol = t->protocol };
	addr_handles_expand(agent_handles(a), t->dip, (uint8_t *)&at_vm.local);
	if (t->remote6 != nullptr)
		memcpy(&at_vm.remote, t->remote6, sizeof at_vm.remote);
	else
		addr_handles_expand(agent_handles(a), t->remote, (uint8_t *)&at_vm.remote);
	const int place = record_table_find(a->records, &at_vm);
	if (place == NO_RECORD)
		return false;
	const struct shared_record *r = record_table_at(a->records, (uint32_t)place);
	return r->is_new || r->kernel_only_state == FLOW_UDP;
}

// A port with which the VM has no flow of this client.
static bool find_shown_port(const struct agent *a, struct decision *d)
{
	struct flow_tuple t = d->tuple;
	if (t.protocol != IP_PROTO_TCP && t.protocol != IP_PROTO_UDP)
		return false;
	const uint64_t service = service_word(a, &t);
	for (uint32_t i = 0; i < SHOWN_PORT_TRIES; i++) {
		t.shown_port = other_port(t.remote_port, hash_mix64(service + i));
		if (decision_spares(d, flow_of_tuple(a, &t, FLOW_REPLY)) != nullptr || is_used_in_kernel(a, &t))
			continue;
		d->tuple = t;
		return true;
	}
	return false;
}

// Is there nothing behind it that the VM, or anybody else, would miss?
static bool is_forgotten(const struct agent *a, const struct flow_entry *old)
{
	const enum flow_state state = flow_entry_state(old);
	return state == FLOW_RESET || state == FLOW_REFUSED || flow_entry_is_guess(old) || moves_is_away(a, old->dip);
}

// Returns true if a flow in this state gives way to a new one that has no other client port to use.
static bool gives_way(enum flow_state state, enum claim claim)
{
	if (flow_state_is_over(state))
		return true;
	if (state == FLOW_SYN)
		return claim == CLAIM_DELIVERED;
	return claim >= CLAIM_LATEST && flow_state_is_udp(state);
}

bool opening_displaces(const struct agent *a, struct decision *d, const struct flow_entry *old, enum claim claim)
{
	if (old == nullptr || decision_spares(d, old) == nullptr)
		return true;
	if (!is_forgotten(a, old)) {
		if (claim == CLAIM_SHOWN_PORT && find_shown_port(a, d))
			return true;
		if (!gives_way(flow_entry_state(old), claim))
			return false;
	}
	CHECK(d->n_displaced < DECISION_DISPLACED_MAX);
	d->displaced[d->n_displaced++] = old;
	d->notes |= NOTE_DISPLACED;
	return true;
}

bool opening_plan(const struct agent *a, struct decision *d, enum claim claim, uint32_t state, enum opening opening)
{
	const uint8_t n_before = d->n_displaced;
	if (!opening_displaces(a, d, flow_of_tuple(a, &d->tuple, FLOW_INBOUND), CLAIM_UNUSED) ||
	    !opening_displaces(a, d, flow_of_tuple(a, &d->tuple, FLOW_REPLY), claim)) {
		d->n_displaced = n_before;
		return false;
	}
	for (enum flow_direction direction = FLOW_INBOUND; direction <= FLOW_REPLY; direction++) {
		const struct flow_key key = flow_tuple_key(&d->tuple, direction);
		d->hashes[direction] = flow_table_hash(&a->flows, &key);
	}
	opening_decide(d, state, opening);
	return true;
}

// The higher it is, the likelier the port is a client's. Linux connects from even ports of 32768 to 60999. Privileged clients, such as those of NFS,
// take one of 600 to 1023, where few services listen: IPP, LDAP, DNS over TLS, rsync, and FTP and mail over TLS.
static uint32_t client_rank(be16 wire_port)
{
	const uint32_t port = be16_to(wire_port);
	const bool is_service = port == 631 || port == 636 || port == 853 || port == 873 || (port >= 989 && port <= 995);
	if (port >= 600 && port < 1024 && !is_service)
		return 32767;
	return port >= 32768 && port <= 60999 && port % 2 == 0 ? port + UINT16_MAX : port;
}

enum flow_direction opening_guess_first(const struct flow_tuple *t)
{
	return client_rank(t->dip_port) > client_rank(t->remote_port) ? FLOW_REPLY : FLOW_INBOUND;
}
