#include "tests/sim/machine.h"

#include <linux/pkt_cls.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/bpf/cache/mux_layout.h"
#include "common/model/shared_names.h"
#include "hostagent/core/chain/chain.h"
#include "tests/sim/networks.h"
#include "tests/sim/snat.h"

static_assert(SHARED_PRIORITY(true, false) < SHARED_PRIORITY(false, false), "the mux's filter is the first at ingress");
static_assert(SHARED_PRIORITY(false, true) < SHARED_PRIORITY(true, true), "and the agent's at egress");

enum { N_ROLES = 2, REDIRECTS_MAX = 8 };

struct ring {
	struct sim_packet *first;
	struct sim_packet *last;
};

struct machine {
	struct filters *filters[N_ROLES];
	bool is_waking[N_ROLES];
	struct ring rings[LINK_SELF + 1];
};

// A packet on its way through the kernel.
struct transit {
	struct sim *sim;
	uint32_t server;
	uint32_t connection;
	struct sim_packet *packet;
	struct native_frame frame;
};

static void lose(struct sim *s, struct sim_packet *p)
{
	s->stats.lost++;
	packet_give_back(s, p);
}

static enum native_role role_of(enum link link)
{
	return link == LINK_MUX ? NATIVE_MUX : NATIVE_AGENT;
}

// ---- Rings ----

static bool has_worker(const struct sim *s, uint32_t server, enum link link)
{
	return link == LINK_MUX ? mux_is_up(s, server) : host_is_up(s, server);
}

static void wake(struct sim *s, uint32_t server, enum native_role role)
{
	struct machine *m = &s->machines[server];
	const uint32_t node = role == NATIVE_MUX ? server : node_of_host(s, server);
	if (m->is_waking[role])
		return;
	m->is_waking[role] = true;
	sim_at(s, s->now_us + 1 + random_below(&s->kernels, s->options.worker_delay_us), EVENT_WAKE, node);
}

static void enqueue(const struct transit *t, enum link link)
{
	struct sim *s = t->sim;
	struct ring *ring = &s->machines[t->server].rings[link];
	if (link == LINK_MUX)
		s->stats.mux_handed_over++;
	else
		s->stats.agent_handed_over++;
	TRACE(s, t->connection, "    server %u hands it to its %s", t->server, link == LINK_MUX ? "mux" : "agent");
	if (!has_worker(s, t->server, link)) {
		TRACE(s, t->connection, "    which is away");
		lose(s, t->packet);
		return;
	}
	t->packet->next_in_ring = NULL;
	if (ring->first == NULL)
		ring->first = t->packet;
	else
		ring->last->next_in_ring = t->packet;
	ring->last = t->packet;
	wake(s, t->server, role_of(link));
}

void machine_punt(struct sim *s, uint32_t server, enum link link, struct sim_packet *p)
{
	const uint32_t connection = p->outbound != NONE ? p->outbound : packet_connection(p);
	enqueue(&(struct transit){ .sim = s, .server = server, .connection = connection, .packet = p }, link);
}

struct sim_packet *machine_receive(struct sim *s, uint32_t server, enum link link)
{
	struct ring *ring = &s->machines[server].rings[link];
	struct sim_packet *p = ring->first;
	if (p != NULL)
		ring->first = p->next_in_ring;
	return p;
}

static void lose_rings(struct sim *s, uint32_t server, enum native_role role)
{
	for (enum link link = LINK_MUX; link <= LINK_SELF; link++)
		while (role_of(link) == role && s->machines[server].rings[link].first != NULL)
			lose(s, machine_receive(s, server, link));
}

void machine_on_wake(struct sim *s, uint32_t node)
{
	const enum link link = node < s->options.n_muxes ? LINK_MUX : LINK_AGENT;
	const uint32_t server = link == LINK_MUX ? node : node - s->options.n_muxes;
	s->machines[server].is_waking[role_of(link)] = false;
	if (!has_worker(s, server, link))
		lose_rings(s, server, role_of(link));
	else if (link == LINK_MUX)
		mux_on_wake(s, server);
	else
		host_on_wake(s, server);
}

// ---- Filters ----

// A filter has done the work of the worker behind this link.
static void count_carried(const struct transit *t, enum link link, bool was_detour)
{
	struct sim *s = t->sim;
	for (struct sim_packet *p = s->machines[t->server].rings[link].first; p != NULL; p = p->next_in_ring)
		s->stats.overtaken += packet_connection(p) == t->connection;
	TRACE(s, t->connection, "    the %s filter of server %u carries it", link == LINK_MUX ? "mux's" : "agent's",
	      t->server);
	const bool is_away = !has_worker(s, t->server, link);
	if (link == LINK_MUX) {
		s->stats.mux_carried++;
		s->stats.by_mac += !header_is_tunnel(t->frame.data + ETH_BYTES);
		s->stats.carried_without_mux += is_away;
		mux_note_sent(s, t->server, t->frame.data);
	} else {
		s->stats.agent_carried++;
		s->stats.carried_without_agent += is_away;
		s->stats.detours_carried += was_detour;
	}
}

// Returns a number that grows with each packet that a mux's filters forward.
static uint64_t count_forwarded(const struct filters *f)
{
	const struct cache_cpu *cpu = f->steering.cache.cpus;
	return cpu != nullptr ? cpu->n_by_mac + cpu->outer_bytes : 0;
}

// An agent's filter has carried a packet if it has translated it, or has taken it out of its tunnel.
static int run_on_uplink(struct transit *t, enum link link, enum filter_id filter)
{
	struct filters *f = machine_filters(t->sim, t->server, role_of(link));
	if (f == NULL)
		return TC_ACT_UNSPEC;
	const uint8_t *ip = t->frame.data + ETH_BYTES;
	const be32 source = header_src(ip);
	const be32 destination = header_dst(ip);
	const uint64_t n_forwarded = count_forwarded(f);
	const bool is_detour = header_is_tunnel(ip) && (header_mark(ip) & CHAIN_MARK) != 0;
	const int verdict = filters_run(f, filter, &t->frame);
	t->packet->len = (uint16_t)t->frame.skb.len;
	const bool is_translated = !header_is_tunnel(ip) && (header_src(ip) != source || header_dst(ip) != destination);
	if (link == LINK_MUX ? count_forwarded(f) != n_forwarded : is_translated)
		count_carried(t, link, is_detour);
	return verdict;
}

static int run_ingress(struct transit *t)
{
	t->frame.skb.ingress_ifindex = LINK_UPLINK;
	const int verdict = run_on_uplink(t, LINK_MUX, FILTER_INGRESS);
	return verdict != TC_ACT_UNSPEC ? verdict : run_on_uplink(t, LINK_AGENT, FILTER_INGRESS);
}

static int run_egress(struct transit *t)
{
	const int verdict = run_on_uplink(t, LINK_SELF, FILTER_EGRESS);
	return verdict != TC_ACT_UNSPEC ? verdict : run_on_uplink(t, LINK_MUX, FILTER_EGRESS);
}

static int run_hook(struct transit *t, struct native_target hook)
{
	t->frame.skb.ifindex = hook.ifindex;
	if (hook.is_routed) {
		const uint32_t neighbor = dip_number(t->sim, header_dst(t->frame.data + ETH_BYTES));
		const struct mac macs[] = { neighbor != NONE ? sim_host_mac(t->sim, neighbor) : router_mac,
			                        sim_host_mac(t->sim, t->server) };
		memcpy(t->frame.data, macs, sizeof macs);
	}
	if (hook.ifindex == LINK_UPLINK)
		return hook.is_ingress ? run_ingress(t) : run_egress(t);
	struct filters *f = machine_filters(t->sim, t->server, role_of(hook.ifindex));
	if (hook.ifindex == LINK_SELF)
		return filters_run(f, hook.is_ingress ? FILTER_DELIVER : FILTER_REPLY, &t->frame);
	return hook.is_ingress ? filters_run(f, FILTER_SEND, &t->frame) : TC_ACT_OK;
}

// ---- Where a packet ends up ----

// The machine forwards nothing, and has no tunnels of its own.
static void to_socket(const struct transit *t)
{
	const uint8_t *ip = t->frame.data + ETH_BYTES;
	if (t->packet->len > ETH_BYTES + header_packet_bytes(ip)) // Linux ignores the rest, such as the names of a chain
		t->packet->len = (uint16_t)(ETH_BYTES + header_packet_bytes(ip));
	if (header_dst(ip) == t->sim->hosts[t->server].address && !header_is_tunnel(ip)) {
		vm_on_packet(t->sim, t->server, t->packet);
		return;
	}
	TRACE(t->sim, t->connection, "    no filter of server %u takes it", t->server);
	lose(t->sim, t->packet);
}

static void to_wire(const struct transit *t)
{
	struct sim *s = t->sim;
	const uint8_t *ip = t->frame.data + ETH_BYTES;
	if (header_src(ip) == s->hosts[t->server].address && !header_is_tunnel(ip)) {
		TRACE(s, t->connection, "    it leaves with the address of server %u", t->server);
		truth_violated(s, VIOLATION_OWN_ADDRESS, "a reply of connection %u left with the address of server %u",
		               t->connection, t->server);
		lose(s, t->packet);
		return;
	}
	const uint32_t neighbor = machine_of_mac(s, t->frame.data);
	t->packet->to_idx = t->server; // the sender, for links that are cut
	if (neighbor != NONE && !header_is_tunnel(ip))
		network_by_mac(s, t->packet, t->server, neighbor);
	else
		network_by_address(s, t->packet);
}

// Sends the copy that a mux's filter makes of a packet, as a probe of its path.
static void send_probe(void *user, const struct native_frame *frame, struct native_target target)
{
	const struct transit *t = user;
	network_by_mac(t->sim, packet_copy(t->sim, t->packet), t->server, machine_of_mac(t->sim, frame->data));
}

// Returns true if the frame is such a probe, its echo or the confirmation. These end in a filter.
static bool is_of_probe(const struct transit *t)
{
	const uint8_t *ip = t->frame.data + ETH_BYTES;
	const size_t ttl = header_is_ip6(ip) ? offsetof(struct ip6_header, hop_limit) : offsetof(struct ip4_header, ttl);
	return ip[ttl] == MAC_PROBE_TTL;
}

static void pass_hooks(struct sim *s, uint32_t server, struct sim_packet *p, struct native_target hook)
{
	struct transit t = { .sim = s, .server = server, .connection = packet_connection(p), .packet = p };
	CHECK(t.connection < s->n_begun);
	t.frame.data = packet_frame(p);
	t.frame.capacity = (uint32_t)sizeof p->bytes - p->offset;
	t.frame.skb.len = p->len;
	t.frame.on_clone = send_probe;
	t.frame.user = &t;
	t.frame.skb.ingress_ifindex = hook.is_ingress ? hook.ifindex : 0;
	int verdict = run_hook(&t, hook);
	for (uint32_t n = 0; verdict == TC_ACT_REDIRECT; n++) {
		CHECK(n < REDIRECTS_MAX);
		hook = t.frame.target;
		verdict = run_hook(&t, hook);
	}
	if (verdict == TC_ACT_SHOT && is_of_probe(&t))
		packet_give_back(s, p);
	else if (verdict == TC_ACT_SHOT)
		lose(s, p);
	else if (hook.is_ingress)
		to_socket(&t);
	else if (hook.ifindex == LINK_UPLINK)
		to_wire(&t);
	else
		enqueue(&t, hook.ifindex);
}

uint32_t machine_of_mac(const struct sim *s, const uint8_t *mac)
{
	const uint32_t server = (uint32_t)mac[MAC_BYTES - 2] << 8 | mac[MAC_BYTES - 1];
	const struct mac its = sim_host_mac(s, server);
	return server < s->options.n_hosts && memcmp(mac, &its, MAC_BYTES) == 0 ? server : NONE;
}

void machine_from_wire(struct sim *s, uint32_t server, struct sim_packet *p)
{
	const struct mac from_router[] = { sim_host_mac(s, server), router_mac };
	if (machine_of_mac(s, packet_frame(p)) != server)
		memcpy(packet_frame(p), from_router, sizeof from_router);
	pass_hooks(s, server, p, (struct native_target){ .ifindex = LINK_UPLINK, .is_ingress = true });
}

void machine_from_socket(struct sim *s, uint32_t server, struct sim_packet *p)
{
	pass_hooks(s, server, p, (struct native_target){ .ifindex = LINK_UPLINK, .is_routed = true });
}

void machine_from_worker(struct sim *s, uint32_t server, enum link link, struct sim_packet *p)
{
	pass_hooks(s, server, p, (struct native_target){ .ifindex = link, .is_ingress = true });
}

// ---- Life ----

static void detach(struct sim *s, uint32_t server, enum native_role role)
{
	lose_rings(s, server, role);
	filters_free(s->machines[server].filters[role]);
	s->machines[server].filters[role] = NULL;
}

void machine_attach(struct sim *s, struct filters *f)
{
	if (machine_filters(s, f->server, f->role) == f)
		return;
	detach(s, f->server, f->role);
	s->machines[f->server].filters[f->role] = f;
}

struct filters *machine_filters(const struct sim *s, uint32_t server, enum native_role role)
{
	return sim_agents_have_filters(s) ? s->machines[server].filters[role] : NULL;
}

void machine_lose_power(struct sim *s, uint32_t server)
{
	if (!sim_agents_have_filters(s))
		return;
	detach(s, server, NATIVE_MUX);
	detach(s, server, NATIVE_AGENT);
}

void machines_create(struct sim *s)
{
	s->machines = memory_array(s->options.n_hosts, sizeof *s->machines);
	CHECK(s->machines != NULL);
}

void machines_destroy(struct sim *s)
{
	for (uint32_t i = 0; i < s->options.n_hosts; i++)
		machine_lose_power(s, i);
	memory_free(s->machines);
}
