#include "hostagent/core/path/moves/moves.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/objects/covered.h"
#include "hostagent/core/path/conntrack/losses.h"

#define BUSY_US 1000u
#define REST_US 1000000u

struct move {
	struct ip_addr dip;
	struct addr_ref ref;
	uint64_t number; // this and is_here are the last values seen in the store
	bool is_here;
	struct mono_time since; // when number or is_here changed
	// On the host that takes the VM:
	void *from;
	bool is_open;
	bool is_claim_sent;
	bool has_denied; // a flow that came over this link was denied
	bool is_claim_repeated; // because a flow was denied
	uint32_t n_copies; // copies that were restarted because a flow was denied
	uint32_t n_fetches; // on this link
	bool is_probed; // the giver has answered one of them
	bool has_tunnel; // one of its probes has arrived
	struct mono_time fetch_at;
	uint64_t claim; // the number of the unanswered claim; 0: none
	struct mono_time claimed;
	struct mono_time connect_at;
	uint32_t n_lost; // times that a mux has not reached the DIP, since its last packet by the first host
	bool has_unchecked; // copies, whose leases are still to be checked
	uint32_t n_checked; // entries of the table
	uint64_t told_number; // in the managers' last update
	uint64_t leases_number; // told_number when the managers last sent all leases
	struct mono_time check_at;
	// On the host that gives the VM away:
	void *to;
	struct flow_copy copy;
	struct mono_time pass_at;
	// On both hosts:
	uint32_t n_forwarded;
	struct mono_time quiet_since;
	// Towards the managers:
	uint64_t committed;
	struct mono_time ask_at;
};

static bool is_me(const struct moves *m, const char *host)
{
	return strcmp(host, m->host) == 0;
}

static const struct dip_info *info_of(const struct moves *m, const struct move *v)
{
	return store_lookup_dip(m->store, &v->dip);
}

static struct move *find_move(const struct moves *m, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < m->n; i++)
		if (ip_addr_equal(&m->list[i].dip, dip))
			return &m->list[i];
	return nullptr;
}

// Returns the other of the two hosts between which the VM moves. Returns "" if this host is neither of them, if there
// is no other host, or if that host is revoked.
static const char *peer_of(const struct moves *m, const struct dip_info *info)
{
	const char *peer = is_me(m, info->move.other_host) ? info->host : "";
	if (is_me(m, info->host))
		peer = info->move.other_host;
	return store_host_is_revoked(m->store, peer) ? "" : peer;
}

static bool is_expected(const struct moves *m, const struct dip_info *info)
{
	return info->move.is_incoming && is_me(m, info->move.other_host);
}

static bool do_routes_follow(const struct moves *m, const char *name, const struct dip_info *info)
{
	const struct node_info *host = store_lookup_host(m->store, name);
	return host != nullptr && settings_route_follows(&m->store->settings, host, &info->dip);
}

// Returns the address to which the DIP's packets are forwarded at the named host, or nullptr if that host has no
// address of the needed family.
static const struct ip_addr *tunnel_end(const struct moves *m, const struct dip_info *info, const char *name)
{
	const struct node_info *host = store_lookup_host(m->store, name);
	const struct ip_addr *way = dip_info_has_via(info) ? &info->via : &info->dip;
	if (host == nullptr)
		return nullptr;
	if (ip_addr_is_same_family(way, &host->addr))
		return &host->addr;
	return ip_addr_is_v4(way) || ip_addr_is_unspecified(&host->addr6) ? nullptr : &host->addr6;
}

struct traffic_seen {
	struct addr_ref dip;
	uint32_t n_forwarded;
	struct route_note probes; // since the last look
};

static void read_traffic(struct agent *a, void *arg)
{
	struct traffic_seen *t = arg;
	t->n_forwarded = *moves_count(a, t->dip);
}

static void read_probes(struct agent *a, void *arg)
{
	struct traffic_seen *t = arg;
	t->probes = probed_routes_take(&a->probed_routes, t->dip);
}

static bool see_traffic(const struct moves *m, struct traffic_seen *t)
{
	return m->io.run(t->dip, read_traffic, t, m->io.user) && m->io.run(ADDR_REF_NONE, read_probes, t, m->io.user);
}

static bool has_switched(uint64_t number)
{
	return (number & ((1u << MOVE_SWITCH_BITS) - 1)) != 0;
}

static void send_message(const struct moves *m, void *link, const struct move_message *message)
{
	uint8_t bytes[MOVE_MESSAGE_BYTES_MAX];
	m->io.send(link, bytes, move_wire_write(message, bytes), m->io.user);
}

static void send_signal(const struct moves *m, void *link, const struct move *v, enum move_kind kind, uint64_t number)
{
	send_message(m, link, &(struct move_message){ .kind = kind, .dip = v->dip, .number = number });
}

static void forget_from(struct move *v)
{
	v->from = nullptr;
	v->is_open = v->is_claim_sent = v->is_probed = v->has_tunnel = false;
	v->has_denied = false;
	v->n_fetches = 0;
}

static void forget_to(struct move *v)
{
	v->to = nullptr;
	memory_free(v->copy.sent);
	v->copy = (struct flow_copy){};
}

static void stop_taking(const struct moves *m, struct move *v)
{
	if (v->from != nullptr)
		m->io.close(v->from, m->io.user);
	forget_from(v);
	v->claim = 0;
}

static void stop_giving(const struct moves *m, struct move *v)
{
	if (v->to != nullptr)
		m->io.close(v->to, m->io.user);
	forget_to(v);
}

// ---- The store ----

static void begin_claim(struct move *v, uint64_t number, struct mono_time now)
{
	v->claim = number;
	v->claimed = v->connect_at = now;
	v->is_claim_sent = v->is_claim_repeated = false;
}

// The giver does not say which connections it has forgotten, and some of its flows may never come.
static void note_losses(struct agent *a, void *dip)
{
	losses_on_dip(a, *(const struct addr_ref *)dip);
}

static void follow_store(struct moves *m, struct move *v, struct mono_time now)
{
	const struct dip_info *info = info_of(m, v);
	const uint64_t number = info->move.number;
	const bool is_here = is_me(m, info->host);
	const bool is_same = move_is_same_preparation(v->number, number);
	const bool has_arrived = is_here && !v->is_here && has_switched(number);
	v->n_copies = is_same ? v->n_copies : 0;
	if (!is_same || peer_of(m, info)[0] == '\0') {
		stop_taking(m, v);
		stop_giving(m, v);
	}
	if (number == v->number && is_here == v->is_here)
		return;
	if (v->claim != 0 && (v->claim < number || (v->claim == number && !is_here)))
		stop_taking(m, v);
	v->number = number;
	v->is_here = is_here;
	v->n_lost = 0;
	v->since = v->quiet_since = v->ask_at = now;
	if (!has_arrived)
		return;
	(void)m->io.run(v->ref, note_losses, &v->ref, m->io.user);
	m->io.on_arrived(info, m->io.user);
}

static void switch_dip(struct moves *m, struct move *v, const char *host, uint64_t number, enum move_wait wait,
                       struct mono_time now)
{
	struct dip_info dip = *info_of(m, v);
	dip_info_switch(&dip, host, number);
	dip.move.wait = (uint8_t)wait;
	if (m->io.place(&dip, m->io.user))
		follow_store(m, v, now);
}

// Returns the wait that applies to the DIP after the update `next`. `own` is this agent's present record of the DIP, or
// null.
static enum move_wait wait_after(const struct moves *m, const struct dip_info *own, const struct dip_info *next)
{
	if (!is_me(m, next->host) || next->move.other_host[0] == '\0' || !has_switched(next->move.number))
		return MOVE_WAIT_NONE;
	const bool is_known = own != nullptr && is_me(m, own->host) && own->move.number == next->move.number;
	return is_known ? (enum move_wait)own->move.wait : MOVE_WAIT_EARLY;
}

void moves_merge(struct moves *m, struct change_list *changes)
{
	for (uint32_t i = 0; i < changes->n; i++) {
		struct change *c = &changes->items[i];
		if (c->key.kind != OBJECT_DIP || c->is_delete)
			continue;
		struct move *v = find_move(m, &c->key.addr);
		const struct dip_info *own = store_lookup_dip(m->store, &c->key.addr);
		if (v != nullptr && own != nullptr) {
			v->committed = v->told_number = c->dip.move.number;
			if (c->dip.move.other_interface[0] != '\0' && move_is_later_switch(own->move.number, c->dip.move.number))
				dip_info_switch(&c->dip, own->host, own->move.number);
		}
		c->dip.move.wait = (uint8_t)wait_after(m, own, &c->dip);
	}
}

static bool has_part(const struct moves *m, const struct dip_info *info)
{
	return info != nullptr && dip_info_moves_with(info, m->host);
}

int moves_on_store(struct moves *m, struct mono_time now)
{
	for (uint32_t i = m->n; i > 0; i--) {
		struct move *v = &m->list[i - 1];
		if (has_part(m, info_of(m, v)))
			continue;
		stop_taking(m, v);
		stop_giving(m, v);
		*v = m->list[--m->n];
	}
	for (uint32_t i = 0; i < m->store->dips.n; i++) {
		const struct dip_info *info = store_dip(m->store, i);
		if (!has_part(m, info))
			continue;
		struct move *v = find_move(m, &info->dip);
		if (v == nullptr) {
			struct move *list = memory_grow(m->list, m->n, &m->capacity, sizeof *list);
			if (list == nullptr)
				return ERR_NO_MEMORY;
			m->list = list;
			v = &list[m->n++];
			*v = (struct move){ .dip = info->dip,
				                .told_number = info->move.number,
				                .has_unchecked = has_switched(info->move.number),
				                .since = now,
				                .quiet_since = now,
				                .ref = addr_handles_give(m->handles, info->dip.bytes) };
		}
		follow_store(m, v, now);
	}
	return 0;
}

void moves_fini(struct moves *m)
{
	for (uint32_t i = 0; i < m->n; i++) {
		stop_taking(m, &m->list[i]);
		stop_giving(m, &m->list[i]);
	}
	memory_free(m->list);
	m->list = nullptr;
	m->n = m->capacity = 0;
}

// ---- Giving ----

struct portion {
	struct flow_copy *copy;
	bool is_last;
	struct move_message message;
};

static void read_portion(struct agent *a, void *arg)
{
	struct portion *p = arg;
	p->is_last = flow_copy_read(a, p->copy, &p->message);
}

enum pass { PASS_GOES_ON, PASS_COMPLETE, PASS_STUCK };

static enum pass give_portion(struct moves *m, struct move *v)
{
	struct portion p = { .copy = &v->copy, .message = { .kind = MOVE_FLOWS, .dip = v->dip, .number = v->number } };
	if (!m->io.run(v->ref, read_portion, &p, m->io.user))
		return PASS_STUCK;
	if (p.message.n_records > 0)
		send_message(m, v->to, &p.message);
	m->counters.move_flows_sent += p.message.n_records;
	return p.is_last ? PASS_COMPLETE : PASS_GOES_ON;
}

static bool begin_giving(struct moves *m, struct move *v, void *link, struct mono_time now)
{
	if (v->to == link)
		return true;
	stop_giving(m, v);
	v->copy = (struct flow_copy){ .dip = v->ref, .sent = memory_array(m->flow_capacity, sizeof *v->copy.sent) };
	v->to = v->copy.sent != nullptr ? link : nullptr;
	v->pass_at = now;
	return v->to != nullptr;
}

static bool answer_fetch(struct moves *m, struct move *v, void *link, const char *peer, struct mono_time now)
{
	const struct ip_addr *end = tunnel_end(m, info_of(m, v), peer);
	if (!begin_giving(m, v, link, now))
		return false;
	if (end != nullptr && m->probe_tunnel != nullptr)
		m->probe_tunnel(info_of(m, v), end, m->io.user);
	send_signal(m, link, v, MOVE_FLOWS, v->number);
	return true;
}

// Switches the DIP to the peer, and sends the remaining flows. After the switch, nothing changes the DIP's flows on
// this host.
static bool yield_dip(struct moves *m, struct move *v, const char *peer, uint64_t number, struct mono_time now)
{
	if (number > v->number && info_of(m, v)->move.other_interface[0] != '\0')
		switch_dip(m, v, peer, number, MOVE_WAIT_NONE, now);
	if (number != v->number || v->is_here)
		return false;
	enum pass pass = PASS_GOES_ON;
	for (v->copy.at = 0; pass == PASS_GOES_ON;)
		pass = give_portion(m, v);
	if (pass == PASS_COMPLETE)
		send_signal(m, v->to, v, MOVE_YIELDED, number);
	return pass == PASS_COMPLETE;
}

static uint64_t poll_giver(struct moves *m, struct move *v, struct mono_time now)
{
	if (v->to == nullptr || !v->is_here)
		return REST_US;
	if (mono_is_before(now, v->pass_at))
		return mono_elapsed_us(now, v->pass_at);
	if (m->io.is_busy(v->to, m->io.user))
		return BUSY_US;
	const uint64_t us = give_portion(m, v) == PASS_GOES_ON ? MOVE_PORTION_US : MOVE_PASS_US;
	v->pass_at = mono_add_us(now, us);
	return us;
}

// ---- Taking ----

struct taking {
	const struct move *move;
	const struct store *store;
	struct move_message *message;
	uint32_t n_denied;
	bool is_ready;
	uint32_t n_left;
};

static void take_portion(struct agent *a, void *arg)
{
	struct taking *t = arg;
	t->is_ready = flow_copy_make_ready(a);
	if (!t->is_ready)
		return;
	t->n_denied = flow_copy_admit(a, t->store, t->move->ref, t->message);
	t->n_left = flow_copy_take(a, t->move->ref, t->message, !t->move->is_here);
}

// An address without a handle is in no configuration.
static struct addr_ref ref_of_vip(const struct moves *m, const struct ip_addr *vip)
{
	return ip_addr_is_v4(vip) ? addr_ref_of_ip4(ip_addr_to_v4(vip)) : addr_handles_lookup(m->handles, vip->bytes);
}

static bool take_flows(struct moves *m, struct move *v, struct move_message *message)
{
	struct taking t = { .move = v, .store = m->store, .message = message };
	v->is_probed |= message->n_records == 0;
	for (uint32_t i = 0; i < message->n_records; i++)
		message->records[i].vip_ref = ref_of_vip(m, &message->records[i].vip);
	while (!t.is_ready) // the worker turns to packets in between
		if (!m->io.run(v->ref, take_portion, &t, m->io.user))
			return false;
	m->counters.move_flows_taken += message->n_records - t.n_left;
	m->counters.move_flows_denied += t.n_denied;
	v->has_unchecked = true;
	v->n_checked = 0;
	v->has_denied |= t.n_denied > 0;
	m->counters.move_flows_refused += t.n_left;
	return true;
}

void moves_on_frame(struct moves *m, const char *interface, struct mono_time now)
{
	for (uint32_t i = 0; i < m->n; i++) {
		struct move *v = &m->list[i];
		const struct dip_move *move = &info_of(m, v)->move;
		if (!is_me(m, move->other_host) || strcmp(move->other_interface, interface) != 0 || v->claim != 0 ||
		    !has_switched(v->number + 1) || (!move->is_incoming && mono_elapsed_us(v->since, now) < MOVE_STALE_US))
			continue;
		begin_claim(v, v->number + 1, now);
		m->counters.moves_claimed++;
	}
}

static enum move_obstacle blocker_of(const struct moves *m, const struct move *v)
{
	const struct dip_info *info = info_of(m, v);
	if (!is_expected(m, info))
		return MOVE_BLOCKER_NONE;
	if (peer_of(m, info)[0] == '\0')
		return MOVE_BLOCKER_REVOKED;
	if (!v->is_probed)
		return MOVE_BLOCKER_LINK;
	if (v->has_tunnel || is_me(m, info->move.first_host) || do_routes_follow(m, info->host, info))
		return MOVE_BLOCKER_NONE;
	return tunnel_end(m, info, m->host) == nullptr ? MOVE_BLOCKER_FAMILY : MOVE_BLOCKER_TUNNEL;
}

enum move_obstacle moves_find_blocker(const struct moves *m, const struct ip_addr *dip)
{
	const struct move *v = find_move(m, dip);
	return v != nullptr ? blocker_of(m, v) : MOVE_BLOCKER_NONE;
}

// The first FETCH on a link starts the copy. It is repeated until the giver has answered and its probe has arrived.
static void send_fetch(struct moves *m, struct move *v, struct mono_time now)
{
	struct traffic_seen t = { .dip = v->ref };
	if ((v->n_fetches > 0 && mono_is_before(now, v->fetch_at)) || blocker_of(m, v) == MOVE_BLOCKER_NONE ||
	    !see_traffic(m, &t))
		return;
	v->has_tunnel |= v->n_fetches > 0 && t.n_forwarded != v->n_forwarded;
	v->n_forwarded = t.n_forwarded;
	v->fetch_at = mono_add_us(now, MOVE_PASS_US);
	if (v->has_tunnel)
		return;
	v->n_fetches++;
	send_signal(m, v->from, v, MOVE_FETCH, v->number);
}

// The giver may have heard of a VIP or an endpoint before this agent has. On a new link it sends all flows again.
static void copy_anew(struct moves *m, struct move *v, struct mono_time now)
{
	m->io.close(v->from, m->io.user);
	forget_from(v);
	v->connect_at = mono_add_us(now, MOVE_PASS_US);
}

// A wait without a claim follows a switch by the managers, or a restart of this agent.
static void poll_claim(struct moves *m, struct move *v, struct mono_time now)
{
	const struct dip_info *info = info_of(m, v);
	if (v->claim == 0 && info->move.wait != MOVE_WAIT_NONE)
		begin_claim(v, v->number, now);
	const uint64_t waited_us = mono_elapsed_us(v->claimed, now);
	if (v->claim == 0 || waited_us < MOVE_TIMEOUT_US)
		return;
	enum move_wait wait = waited_us < MOVE_EARLY_US ? MOVE_WAIT_EARLY : MOVE_WAIT_LATE;
	if (waited_us >= MOVE_CLAIM_US || peer_of(m, info)[0] == '\0')
		wait = MOVE_WAIT_NONE;
	m->counters.moves_unanswered += !v->is_here;
	if (!v->is_here || wait < info->move.wait)
		switch_dip(m, v, m->host, v->claim, wait, now);
	if (wait == MOVE_WAIT_NONE)
		stop_taking(m, v);
}

static uint64_t poll_taker(struct moves *m, struct move *v, struct mono_time now)
{
	poll_claim(m, v, now);
	const uint64_t waited_us = mono_elapsed_us(v->claimed, now);
	const struct dip_info *info = info_of(m, v);
	if (v->claim == 0 && !is_expected(m, info))
		return REST_US;
	const struct node_info *peer = store_lookup_host(m->store, peer_of(m, info));
	if (v->from == nullptr && peer != nullptr && !mono_is_before(now, v->connect_at)) {
		v->from = m->io.connect(peer, m->io.user);
		v->connect_at = mono_add_us(now, MOVE_PASS_US);
	}
	if (v->has_denied && v->claim == 0 && v->n_copies < MOVE_COPIES_MAX) {
		v->n_copies++;
		copy_anew(m, v, now);
	}
	if (v->is_open && v->claim == 0)
		send_fetch(m, v, now);
	if (v->is_open && v->claim != 0 && !v->is_claim_sent) {
		send_signal(m, v->from, v, MOVE_CLAIM, v->claim);
		v->is_claim_sent = true;
	}
	return v->claim != 0 && waited_us < MOVE_TIMEOUT_US ? MOVE_TIMEOUT_US - waited_us : MOVE_PASS_US;
}

bool moves_await_leases(const struct moves *m)
{
	for (const struct move *v = m->list; v != nullptr && v < m->list + m->n; v++)
		if (v->leases_number != v->told_number)
			return true;
	return false;
}

// The managers send all leases of a DIP after each change of the DIP. The leases that follow its switch include every
// lease that the giver can have used.
void moves_on_leases(struct moves *m, struct mono_time now)
{
	for (struct move *v = m->list; v != nullptr && v < m->list + m->n; v++) {
		if (v->leases_number != v->told_number)
			v->check_at = mono_add_us(now, MOVE_LEASES_US);
		v->leases_number = v->told_number;
	}
}

struct checking {
	const struct store *store;
	struct lease_check check;
	bool is_complete;
};

static void check_portion(struct agent *a, void *arg)
{
	struct checking *c = arg;
	c->is_complete = flow_copy_end_unleased(a, c->store, &c->check);
}

static uint64_t poll_leases(struct moves *m, struct move *v, struct mono_time now)
{
	struct checking c = { .store = m->store, .check = { .dip = v->ref, .at = v->n_checked } };
	if (!v->has_unchecked || !v->is_here || v->leases_number != v->number)
		return REST_US;
	if (mono_is_before(now, v->check_at))
		return mono_elapsed_us(now, v->check_at);
	(void)m->io.run(v->ref, check_portion, &c, m->io.user); // else the portion is repeated
	m->counters.move_flows_denied += c.check.n_ended;
	v->n_checked = c.check.at;
	v->has_unchecked = !c.is_complete;
	return MOVE_PORTION_US;
}

// ---- Links ----

void moves_on_open(struct moves *m, void *link)
{
	for (uint32_t i = 0; i < m->n; i++)
		m->list[i].is_open |= m->list[i].from == link;
}

void moves_on_close(struct moves *m, void *link)
{
	for (uint32_t i = 0; i < m->n; i++) {
		if (m->list[i].from == link)
			forget_from(&m->list[i]);
		if (m->list[i].to == link)
			forget_to(&m->list[i]);
	}
}

// Handles a message from the peer. Returns false if the link should be closed.
static bool handle_message(struct moves *m, void *link, const char *peer, struct move_message *message,
                           struct mono_time now)
{
	struct move *v = find_move(m, &message->dip);
	if (v == nullptr || peer[0] == '\0' || strcmp(peer, peer_of(m, info_of(m, v))) != 0 ||
	    !move_is_same_preparation(message->number, v->number))
		return false;
	switch (message->kind) {
	case MOVE_FETCH: return link != v->from && answer_fetch(m, v, link, peer, now);
	case MOVE_CLAIM:
		return link != v->from && begin_giving(m, v, link, now) && yield_dip(m, v, peer, message->number, now);
	case MOVE_FLOWS: return link == v->from && take_flows(m, v, message);
	case MOVE_YIELDED: break;
	}
	if (link != v->from || v->claim == 0 || message->number != v->claim)
		return false;
	const bool repeats = v->has_denied && !v->is_claim_repeated;
	v->is_claim_repeated = true;
	if (repeats)
		copy_anew(m, v, now);
	switch_dip(m, v, m->host, v->claim, repeats ? MOVE_WAIT_EARLY : MOVE_WAIT_NONE, now);
	if (!repeats)
		stop_taking(m, v);
	return true;
}

void moves_on_bytes(struct moves *m, void *link, const char *peer, const uint8_t *bytes, size_t n, struct mono_time now)
{
	struct move_message message;
	if (move_wire_read(bytes, n, &message) == 0 && handle_message(m, link, peer, &message, now))
		return;
	m->counters.move_messages_refused++;
	moves_on_close(m, link);
	m->io.close(link, m->io.user);
}

// ---- The managers ----

// Replies to the host's outside address come here wherever the VM is.
static enum move_step step_of_forwarder(struct moves *m, struct move *v, const struct dip_info *info,
                                        struct mono_time now)
{
	const struct node_info *host = store_lookup_host(m->store, m->host);
	const bool is_first = is_me(m, info->move.first_host);
	const bool follows = m->network_follows || do_routes_follow(m, m->host, info);
	const bool stays =
		is_first && (!follows || (host != nullptr && outside_addr_for(&host->outside, &v->dip) != nullptr));
	const bool is_other = is_me(m, info->move.other_host);
	struct traffic_seen t = { .dip = v->ref };
	if (is_other ? info->move.is_incoming : stays)
		return MOVE_NONE;
	if (!stays && (!see_traffic(m, &t) || t.n_forwarded != v->n_forwarded)) {
		v->n_forwarded = t.n_forwarded;
		v->quiet_since = now;
	}
	if (mono_elapsed_us(v->since, now) < MOVE_LINGER_US || mono_elapsed_us(v->quiet_since, now) < MOVE_QUIET_US)
		return MOVE_NONE;
	return stays ? MOVE_DONE : MOVE_DONE_ALL;
}

bool moves_is_unreached(const struct moves *m, const struct ip_addr *dip)
{
	const struct move *v = find_move(m, dip);
	const struct dip_info *info = v != nullptr ? info_of(m, v) : nullptr;
	return info != nullptr && v->n_lost >= MOVE_LOST_MAX && info->move.first_host[0] != '\0';
}

// Returns true if an operator has changed the DIP's route: a mux's probe has come directly, and no packet has come by
// way of the first host for MOVE_QUIET_US. Also counts lost probes.
static bool is_rerouted(struct moves *m, struct move *v, const struct dip_info *info, struct mono_time now)
{
	struct traffic_seen t = { .dip = v->ref };
	if (info->move.first_host[0] == '\0' || do_routes_follow(m, info->move.first_host, info) ||
	    mono_elapsed_us(v->quiet_since, now) < MOVE_QUIET_US || !see_traffic(m, &t))
		return false;
	const bool is_quiet = t.n_forwarded == v->n_forwarded && mono_is_before(v->since, v->quiet_since);
	v->n_forwarded = t.n_forwarded;
	v->quiet_since = now;
	v->n_lost = is_quiet && !t.probes.is_direct ? v->n_lost + t.probes.n_lost : 0;
	return is_quiet && t.probes.is_direct;
}

static uint64_t poll_managers(struct moves *m, struct move *v, struct mono_time now)
{
	if (mono_is_before(now, v->ask_at))
		return mono_elapsed_us(now, v->ask_at);
	const struct dip_info *info = info_of(m, v);
	struct dip_info step = { .dip = v->dip, .move.number = v->number };
	text_copy(step.host, sizeof step.host, m->host);
	if (!v->is_here)
		step.move.step = (uint8_t)step_of_forwarder(m, v, info, now);
	else if (has_switched(v->number) && v->committed != v->number)
		step.move.step = MOVE_SWITCH;
	else if (is_rerouted(m, v, info, now))
		step.move.step = MOVE_DONE_ALL;
	if (step.move.step != MOVE_NONE)
		m->io.ask(&step, m->io.user);
	v->ask_at = mono_add_us(now, MOVE_ASK_US);
	return MOVE_ASK_US;
}

void moves_on_answer(struct moves *m, const struct dip_info *step)
{
	struct move *v = find_move(m, &step->dip);
	if (v != nullptr && step->move.step == MOVE_SWITCH && step->move.number == v->number)
		v->committed = v->number;
}

uint64_t moves_poll(struct moves *m, struct mono_time now)
{
	static uint64_t (*const parts[])(struct moves *, struct move *, struct mono_time) = { poll_taker, poll_leases,
		                                                                                  poll_giver, poll_managers };
	uint64_t due_us = MOVES_NEVER;
	for (uint32_t i = 0; i < m->n; i++)
		for (size_t k = 0; k < countof(parts); k++) {
			const uint64_t us = parts[k](m, &m->list[i], now);
			due_us = us < due_us ? us : due_us;
		}
	return due_us;
}
