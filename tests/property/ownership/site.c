#include "tests/property/ownership/site.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/stored_causes.h"
#include "hostagent/core/path/network/locators.h"
#include "hostagent/core/path/network/port.h"
#include "manager/core/networks/network_rules.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/state/generations.h"
#include "mux/core/path/burst/burst_path.h"
#include "tests/unit/mux/fixture.h"

#define HOPS_MAX 32

const char *const site_tenants[N_TENANTS] = { "shop", "bank" };

static uint64_t wall_ms(const struct site *s)
{
	return (MUX_NOW_REAL_US + s->now.us) / 1000;
}

// ---- The managers ----

bool site_apply(struct site *s, const char *author, struct change *changes, uint32_t n)
{
	struct state_command command = { .time_ms = wall_ms(s) };
	struct apply_result result;
	if (!s->state.store.has_cluster)
		command.terms.schema = SCHEMA_KNOWN;
	CHECK(text_copy(command.author, sizeof command.author, author));
	for (uint32_t i = 0; i < n; i++)
		CHECK(change_list_append(&command.changes, &changes[i]) == 0);
	s->refusal = (struct error){ 0 };
	const int code = cluster_state_apply(&s->state, &command, &result, &s->refusal);
	if (code == 0)
		apply_result_fini(&result);
	state_command_fini(&command);
	return code == 0;
}

static void apply_as_leader(struct site *s, struct change c)
{
	CHECK(site_apply(s, "", &c, 1));
}

static bool is_connected(const struct site_host *h)
{
	return h->is_on && !h->is_revoked && !h->is_cut_off;
}

// Stands in for the leader's health service, which marks the DIPs whose interface an agent misses.
static void mark_closed_ports(struct site *s, const struct site_host *h)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_attached(&s->state, h->name, &i)) != NULL;) {
		const bool is_open = has_bit(h->interfaces, site_interface_number(dip->interface));
		const struct change mark = { .key = object_key_of_addr(OBJECT_UNHEALTHY, &dip->dip),
			                         .is_delete = is_open,
			                         .mark.cause = PORT_NO_INTERFACE };
		if (is_open == (store_lookup_mark(&s->state.store, &mark.key) != NULL))
			apply_as_leader(s, mark);
	}
}

static bool take_update(struct site *s, struct distribution *d, struct distribution_update *ret_update)
{
	if (!distribution_is_due(d, &s->state, LEASE_FLOOR_NONE))
		return false;
	CHECK(distribution_take_update(d, &s->state, LEASE_FLOOR_NONE, ret_update) == 0);
	CHECK(distribution_on_ack(d, ret_update->to_version, ret_update->lease_version, NULL) == 0);
	return true;
}

static void update_mux(struct fixture *mux, struct distribution_update *u)
{
	struct tables_change change;
	const struct tables_update update = { .store = &mux->store,
		                                  .change = &change,
		                                  .leases = &u->leases,
		                                  .replaces_leases = u->replaces_leases,
		                                  .handles = mux->handles };
	uint32_t n_ignored;
	CHECK(tables_change_init(&change, &mux->store, &u->changes, u->from_version == 0) == 0);
	CHECK(store_apply_update(&mux->store, &u->changes, u->from_version == 0, u->to_version) == 0);
	CHECK(tables_pair_prepare(&mux->pair, &update, &n_ignored) == 0);
	mux->worker.tables = mux->tables = mux->pair.spare;
	tables_pair_turn(&mux->pair, &update);
	tables_change_fini(&change);
}

static void distribute(struct site *s)
{
	struct distribution_update u;
	if (take_update(s, &s->mux_subscription, &u)) {
		update_mux(s->mux, &u);
		distribution_update_fini(&u);
	}
	for (struct site_host *h = s->hosts; h < s->hosts + N_HOSTS; h++) {
		if (s->lease_floor != s->state.snat.version)
			distribution_note_leases(&h->subscription, s->lease_floor, s->state.snat.version);
		if (is_connected(h) && take_update(s, &h->subscription, &u)) {
			site_host_on_update(h, &u);
			distribution_update_fini(&u);
		}
	}
	s->lease_floor = s->state.snat.version;
}

// The mux comes first.
static void list_held_versions(const struct site *s, struct held_versions held[1 + N_HOSTS])
{
	held[0] = (struct held_versions){ distribution_version(&s->mux_subscription, &s->state), UINT64_MAX };
	for (int i = 0; i < N_HOSTS; i++) {
		const struct site_host *h = &s->hosts[i];
		if (h->is_cut_off)
			held[1 + i] = (struct held_versions){ h->store.version, h->store.version };
		else
			held[1 + i] = (struct held_versions){ distribution_version(&h->subscription, &s->state), UINT64_MAX };
	}
}

static uint64_t find_host_version(const char *name, const void *site)
{
	const struct site *s = site;
	for (const struct site_host *h = s->hosts; h < s->hosts + N_HOSTS; h++)
		if (strcmp(h->name, name) == 0 && is_connected(h))
			return distribution_version(&h->subscription, &s->state);
	return 0;
}

// Stands in for the leader, which does this once a second.
static void follow_locator_plan(struct site *s)
{
	struct change_list changes = { 0 };
	struct held_versions held[1 + N_HOSTS];
	list_held_versions(s, held);
	const char *hosts[1 + N_HOSTS] = {};
	for (int i = 0; i < N_HOSTS; i++)
		hosts[1 + i] = s->hosts[i].name;
	const struct locator_acks acks = { find_host_version, s, held[0].acknowledged, held, 1 + N_HOSTS, hosts };
	CHECK(locator_plan_next(&s->locator_plan, &s->state.store, &s->state.index, &acks, &changes) == 0);
	for (uint32_t i = 0; i < changes.n; i++)
		apply_as_leader(s, changes.items[i]);
	change_list_fini(&changes);
}

// Stands in for the leader, which frees a resting block when all nodes have acknowledged its deletion.
static void free_rested_blocks(struct site *s)
{
	struct change_list rested = { 0 };
	struct held_versions held[1 + N_HOSTS];
	list_held_versions(s, held);
	CHECK(network_rules_list_rested(&s->state.store, held, 1 + N_HOSTS, &rested) == 0);
	for (uint32_t i = 0; i < rested.n; i++)
		apply_as_leader(s, rested.items[i]);
	// Half of the sites forget their idle blocks, as one with too many does, so the next network gets them at once.
	for (uint32_t i = 0; (s->seed & 2) == 0 && i < rested.n; i++)
		CHECK(cluster_state_replace(&s->state, &(struct change){ .key = rested.items[i].key, .is_delete = true }) == 0);
	change_list_fini(&rested);
}

static void converge(struct site *s)
{
	if (s->has_prefixes)
		follow_locator_plan(s);
	do {
		for (int i = 0; i < N_HOSTS; i++)
			if (is_connected(&s->hosts[i]))
				mark_closed_ports(s, &s->hosts[i]);
		distribute(s);
		free_rested_blocks(s);
		site_exchange_messages(s);
		for (int i = 0; i < N_HOSTS; i++)
			while (s->hosts[i].is_on && agent_review_flows(&s->hosts[i].dp.agent))
				;
	} while (s->mux_subscription.sent_version != s->state.store.version);
}

void site_settle(struct site *s, uint32_t duration_s)
{
	const uint64_t elapsed_us = duration_s * 1000000ull;
	if (generations_next_expire_ms(&s->state.store) <= wall_ms(s))
		CHECK(site_apply(s, "", NULL, 0));
	converge(s);
	s->mux->worker.now = s->now = mono_add_us(s->now, elapsed_us);
	for (int i = 0; i < N_HOSTS; i++)
		if (s->hosts[i].is_on)
			site_host_tick(&s->hosts[i], elapsed_us);
	converge(s);
}

void site_change_leader(struct site *s)
{
	struct state_snapshot snapshot;
	CHECK(cluster_state_get_snapshot(&s->state, &snapshot) == 0);
	CHECK(cluster_state_restore(&s->state, &snapshot) == 0);
	state_snapshot_fini(&snapshot);
	s->locator_plan = (struct locator_plan){ 0 };
}

void site_resubscribe(struct site *s)
{
	distribution_init(&s->mux_subscription, AUDIENCE_MUX, "mux", 0, 0, 0, &s->state);
	for (int i = 0; i < N_HOSTS; i++)
		distribution_init(&s->hosts[i].subscription, AUDIENCE_AGENT, s->hosts[i].name, 0, 0, 0, &s->state);
}

// ---- The network ----

static int find_address(const struct site *s, const uint8_t *bytes)
{
	const size_t n = s->is_ip6 ? IP6_ADDR_BYTES : sizeof(be32);
	for (int i = 0; i < N_ADDRESSES; i++)
		if (bytes[n - 1] == s->addrs[i].bytes[15] && memcmp(bytes, s->addrs[i].bytes + IP6_ADDR_BYTES - n, n) == 0)
			return i;
	return NONE;
}

static int destination_of(const struct site *s, const uint8_t *frame)
{
	return find_address(s, frame + ETH_BYTES + (s->is_ip6 ? 24 : 16));
}

// The product itself sends neither of these types.
static uint8_t icmp_type_of(const struct site *s, enum site_icmp icmp)
{
	if (icmp == SITE_ECHO)
		return s->is_ip6 ? ICMP6_ECHO : ICMP_ECHO;
	return s->is_ip6 ? ICMP6_TIME_EXCEEDED : ICMP_TIME_EXCEEDED;
}

// An error has the ports of the packet that it quotes. If the addresses of the two differ, its source counts as
// unknown.
static struct arrival arrive_icmp(const struct site *s, struct place place, const uint8_t *frame,
                                  const struct parsed *ip)
{
	const uint8_t *icmp = frame + ip->l4_off;
	const uint8_t *quoted = icmp + 8;
	const size_t source = s->is_ip6 ? 8 : 12;
	struct arrival a = { .place = place,
		                 .packet = { .src.address = find_address(s, frame + ETH_BYTES + source),
		                             .dst.address = destination_of(s, frame) } };
	if (icmp[0] == icmp_type_of(s, SITE_ECHO))
		return a;
	if (icmp[0] != icmp_type_of(s, SITE_ERROR))
		return (struct arrival){ .loss = "refused" };
	const uint8_t *ports = quoted + (s->is_ip6 ? IP6_BYTES : IP4_BYTES);
	a.packet.dst.port = be16_to(load16(ports));
	a.packet.src.port = be16_to(load16(ports + 2));
	if (find_address(s, quoted + source) != a.packet.dst.address ||
	    destination_of(s, quoted - ETH_BYTES) != a.packet.src.address)
		a.packet.src.address = NONE;
	return a;
}

static struct arrival arrive(const struct site *s, struct place place, const struct agent_packet *p)
{
	struct parsed ip;
	CHECK(test_parse(p->frame, p->len, &ip) == DROP_NONE);
	if (ip_protocol_is_icmp(ip.protocol))
		return arrive_icmp(s, place, p->frame, &ip);
	if (ip.protocol == VRRP_PROTOCOL)
		return (struct arrival){ .place = place };
	if ((ip.protocol != IP_PROTO_TCP && ip.protocol != IP_PROTO_UDP) || (ip.tcp_flags & TCP_RST) != 0)
		return (struct arrival){ .loss = "refused" };
	if (ip.tcp_flags == TCP_ACK && ip.l4_off + sizeof(struct tcp_header) == (size_t)ip.l3_off + ip.l3_bytes)
		return (struct arrival){ .loss = "an empty keep-alive took its place" };
	const int source = find_address(s, p->frame + ETH_BYTES + (s->is_ip6 ? 8 : 12));
	return (struct arrival){ .place = place,
		                     .packet = { .src = { source, be16_to(ip.src_port) },
		                                 .dst = { destination_of(s, p->frame), be16_to(ip.dst_port) },
		                                 .is_tcp = ip.protocol == IP_PROTO_TCP } };
}

static void pass_mux(struct site *s, struct agent_packet *p)
{
	struct mux_frame frame = { .data = p->frame, .len = p->len };
	static struct gate gate; // it applies only the lists, and so keeps no state
	(void)burst_path_take(s->has_networks ? &gate : NULL, &s->mux->worker, s->mux->tables, &frame, 1);
	p->frame = frame.data;
	p->len = frame.len;
	p->verdict = frame.verdict == MUX_TO_UPLINK ? AGENT_TO_UPLINK : AGENT_DROP;
	p->reason = frame.reason;
}

static bool does_announce(const struct site_host *h, const struct ip_addr *dip)
{
	const struct dip_info *info = store_lookup_dip(&h->store, dip);
	return agent_config_dip_is_local(&h->store, h->name, dip) && (info == NULL || dip_info_needs_route(info));
}

// The host that announces a DIP. If two do, the fabric prefers the one that is cut off.
static int announcer_of(const struct site *s, const struct ip_addr *dip)
{
	int host = NONE;
	for (const struct site_host *h = s->hosts; h < s->hosts + N_HOSTS; h++)
		if (h->is_on && !h->is_revoked && (host == NONE || h->is_cut_off) && does_announce(h, dip))
			host = (int)(h - s->hosts);
	return host;
}

// Each host has a quarter of the plain DIPs' subnet. Those lie in the first quarter.
static struct ip_prefix prefix_of_host(const struct site *s, int host)
{
	struct ip_prefix prefix = { .addr = s->addrs[0], .bits = s->is_ip6 ? 122 : 26 };
	prefix.addr.bytes[15] = (uint8_t)(64 * (host + 1));
	return prefix;
}

static struct ip_addr read_destination(const struct site *s, const uint8_t *frame)
{
	struct ip_addr dst = ip_addr_from_v4(load32(frame + ETH_BYTES + 16));
	if (s->is_ip6)
		memcpy(dst.bytes, frame + ETH_BYTES + 24, sizeof dst.bytes);
	return dst;
}

static bool does_mux_relay(const struct site *s)
{
	return s->mux->store.settings.has_locators || s->mux->tables->vias.n_locators > 0;
}

// Where the fabric sends a packet: to a host, to MUX, to another machine with that address, or nowhere (NONE).
static int next_hop_of(const struct site *s, const uint8_t *frame)
{
	const struct cluster_settings *settings = &s->state.store.settings;
	const struct ip_addr dst = read_destination(s, frame);
	for (int i = 0; s->has_prefixes && i < N_HOSTS; i++) {
		const struct ip_prefix prefix = prefix_of_host(s, i);
		if (ip_prefix_contains(&prefix, &dst))
			return FIRST_HOST + i;
	}
	const bool is_hidden = s->has_networks && ip_prefix_contains(&settings->network_prefixes[0], &dst);
	const int to = is_hidden ? HIDDEN : destination_of(s, frame);
	CHECK(to != NONE);
	if (!is_hidden && !is_dip(to))
		return is_vip(to) ? MUX : to;
	const int host = is_hidden || s->routes[to] == NONE ? announcer_of(s, &dst) : s->routes[to];
	if (host != NONE)
		return FIRST_HOST + host;
	if (is_hidden && does_mux_relay(s))
		return MUX;
	return store_lookup_vip(&s->mux->store, &dst) != NULL ? MUX : NONE;
}

static struct arrival deliver(const struct site *s, int host, const struct agent_packet *p)
{
	const struct agent_config *config = s->hosts[host].config;
	const enum drop_reason reason = network_port_to_vm(config, p->port, p->frame, p->len);
	if (reason != DROP_NONE)
		return (struct arrival){ .loss = drop_reason_name(reason) };
	CHECK(!s->has_networks || test_checksums_ok(p->frame, p->len, NULL));
	return arrive(s, (struct place){ host, site_interface_number(config->ports[p->port].interface) }, p);
}

static void swap_to_uplink(struct site *s, int host, const struct agent_packet *p)
{
	const struct agent_config *config = host != NONE ? s->hosts[host].config : NULL;
	const struct ip_addr dip = read_destination(s, p->frame);
	if (!locators_are_used(config) || !locators_to_uplink(config, p->frame, p->len))
		return;
	const struct dip_info *member = store_lookup_dip(&s->state.store, &dip);
	const struct ip_addr locator = read_destination(s, p->frame);
	s->n_located++;
	s->n_stale += member == NULL || !dip_info_has_locator(member, &locator);
}

static void swap_from_uplink(const struct site_host *h, struct agent_packet *p)
{
	const uint32_t n_removed = locators_are_used(h->config) ? locators_from_uplink(h->config, p->frame, p->len) : 0;
	p->frame += n_removed;
	p->len -= n_removed;
}

struct arrival site_carry(struct site *s, int host, struct agent_packet p)
{
	for (int n_hops = 0; p.verdict == AGENT_TO_UPLINK; n_hops++) {
		swap_to_uplink(s, host, &p);
		const int to = next_hop_of(s, p.frame);
		if (n_hops == HOPS_MAX)
			return (struct arrival){ .loss = "loop" };
		if (to == NONE)
			return (struct arrival){ .loss = "no route" };
		if (to < FIRST_HOST || to > MUX)
			return arrive(s, (struct place){ NONE, NONE }, &p);
		if (p.frame[ETH_BYTES + (s->is_ip6 ? 7 : 8)] == 1)
			return (struct arrival){ .loss = "its TTL ends at a router" };
		p = (struct agent_packet){ .frame = p.frame, .len = p.len };
		memcpy(p.frame, TEST_MAC_B.bytes, MAC_BYTES); // of every uplink
		if (to == MUX) {
			pass_mux(s, &p);
			host = NONE;
			continue;
		}
		host = to - FIRST_HOST;
		if (!s->hosts[host].is_on)
			return (struct arrival){ .loss = "the host is off" };
		swap_from_uplink(&s->hosts[host], &p);
		agent_inbound(&s->hosts[host].dp.agent, &p, 1);
	}
	if (p.verdict != AGENT_TO_VM || p.reason != DROP_NONE)
		return (struct arrival){ .loss = p.verdict == AGENT_HOLD ? "no leased port" : drop_reason_name(p.reason) };
	return deliver(s, host, &p);
}

static void carry_fastpath_messages(struct site *s)
{
	uint8_t buffer[TEST_HEADROOM + TEST_FRAME_BYTES];
	struct agent_packet p = { .frame = buffer + TEST_HEADROOM, .verdict = AGENT_TO_UPLINK };
	for (int host = 0; host < N_HOSTS;) {
		p.len = s->hosts[host].is_on ? agent_next_message(&s->hosts[host].dp.agent, p.frame, NULL) : 0;
		if (p.len > 0)
			(void)site_carry(s, host, p);
		host = p.len > 0 ? 0 : host + 1;
	}
}

static struct test_frame build(const struct site *s, const struct mac *mac, const struct site_packet *p)
{
	static const struct mac gateway = AGENT_GATEWAY_MAC;
	const struct test_tuple t = { .src = s->texts[p->src.address],
		                          .dst = s->texts[p->dst.address],
		                          .src_port = p->src.port,
		                          .dst_port = p->dst.port,
		                          .src_mac = mac,
		                          .dst_mac = &gateway,
		                          .ttl = p->ttl };
	if (p->icmp == SITE_ECHO)
		return test_icmp(&t, icmp_type_of(s, SITE_ECHO), 0, p->src.port, 1, NULL, 4);
	if (p->icmp == SITE_ERROR) {
		const struct test_tuple back = { .src = t.dst, .dst = t.src, .src_port = t.dst_port, .dst_port = t.src_port };
		const struct test_frame quoted = p->is_tcp ? test_tcp(&back, TCP_ACK, NULL, 4) : test_udp(&back, NULL, 4);
		return test_icmp_error(&t, icmp_type_of(s, SITE_ERROR), 0, &quoted, UINT32_MAX);
	}
	if (!p->is_tcp)
		return test_udp(&t, NULL, 4);
	struct test_frame frame = test_tcp(&t, p->tcp_flags, NULL, p->tcp_flags == TCP_ACK ? 4 : 0);
	if ((p->tcp_flags & TCP_SYN) != 0) { // all other segments acknowledge the number 1
		((struct tcp_header *)(test_data(&frame) + frame.len) - 1)->seq = 0;
		test_fix_checksums(&frame);
	}
	return frame;
}

struct arrival site_send(struct site *s, struct place from, const struct mac *mac, const struct site_packet *p)
{
	struct test_frame frame = build(s, mac, p);
	struct agent_packet sent = { .frame = test_data(&frame), .len = frame.len, .verdict = AGENT_TO_UPLINK };
	struct socket left_as = { 0 };
	if (from.host != NONE) {
		sent.port = site_host_port(&s->hosts[from.host], from.interface);
		if (sent.port == AGENT_NO_PORT)
			return (struct arrival){ .loss = "the agent does not serve the interface" };
		const enum drop_reason reason =
			network_port_from_vm(s->hosts[from.host].config, sent.port, sent.frame, sent.len);
		if (reason != DROP_NONE)
			return (struct arrival){ .loss = drop_reason_name(reason) };
		agent_outbound(&s->hosts[from.host].dp.agent, &sent, 1);
		if (sent.verdict == AGENT_TO_UPLINK)
			left_as = arrive(s, from, &sent).packet.src;
	}
	struct arrival arrival = site_carry(s, from.host, sent);
	arrival.left_as = left_as;
	carry_fastpath_messages(s);
	return arrival;
}

struct arrival site_send_tunneled(struct site *s, int host, int dip, const struct site_packet *p)
{
	const struct test_tuple outer = { .src = s->texts[FIRST_HOST + host], .dst = s->texts[dip] };
	const struct test_frame inner = build(s, NULL, p);
	struct test_frame frame = test_ipip(&outer, &inner);
	return site_carry(
		s, NONE, (struct agent_packet){ .frame = test_data(&frame), .len = frame.len, .verdict = AGENT_TO_UPLINK });
}

// ---- A new cluster ----

static int last_part_of(int address)
{
	if (address >= FIRST_LOW && address < ROUTED)
		return 2 + address - FIRST_LOW;
	return address == MUX ? 31 : 10 + address;
}

static void name_addresses(struct site *s)
{
	for (int i = 0; i < N_ADDRESSES; i++) {
		const char *network = s->is_ip6 ? "2001:db8:c::" : "198.51.100.";
		if (is_dip(i) || i == NEIGHBOR)
			network = s->is_ip6 ? "2001:db8:1::" : "10.1.0.";
		else if (is_vip(i))
			network = s->is_ip6 ? "2001:db8:a::" : "203.0.113.";
		else if (i == ROUTED)
			network = s->is_ip6 ? "2001:db8:50::" : "192.168.50.";
		else if (i == HIDDEN)
			network = s->is_ip6 ? "fd00:a::" : "198.18.0.";
		else if (i >= FIRST_HOST)
			network = s->is_ip6 ? "2001:db8:f::" : "10.0.0.";
		CHECK(text_format(s->texts[i], sizeof s->texts[i], "%s%d", network, last_part_of(i)));
		s->addrs[i] = test_addr(s->texts[i]);
	}
}

struct ip_prefix site_subnet_of(const struct site *s, int address)
{
	struct ip_prefix prefix = { .addr = s->addrs[address], .bits = s->is_ip6 ? 64 : 24 };
	prefix.addr.bytes[15] = 0;
	return prefix;
}

static void add_grant(struct site *s, enum identity_role role, const char *name, const char *tenant)
{
	const struct ip_prefix dips = site_subnet_of(s, 0);
	const struct ip_prefix vips = site_subnet_of(s, FIRST_VIP);
	struct grant g = { .who.role = role, .n_tenants = 1, .n_dips = 1, .dips = memory_copy(&dips, sizeof dips) };
	g.tenants = memory_array(1, sizeof *g.tenants);
	CHECK(text_copy(g.who.name, NAME_BYTES, name) && text_copy(g.tenants[0].name, NAME_BYTES, tenant));
	g.id = identity_id(&g.who);
	if (role == IDENTITY_TENANT) {
		g.verbs = s->has_networks ? GRANT_STATE_VERBS : GRANT_ALL_VERBS;
		g.n_vips = 1;
		g.vips = memory_copy(&vips, sizeof vips);
	}
	apply_as_leader(s, (struct change){ .key = object_key_of(OBJECT_GRANT, &g), .grant = memory_copy(&g, sizeof g) });
}

static void begin_cluster(struct site *s)
{
	static const struct cluster_key keys[2] = { { .bytes = { 1 }, .node = { .is_set = true, .bytes = { 2 } } },
		                                        { .bytes = { 3 }, .node = { .is_set = true, .bytes = { 4 } } } };
	const struct cluster_info info = {
		.cluster_id = 1, .hash_seed = s->seed, .began_closed = true, .began_owned = true, .began_fully_closed = true
	};
	struct cluster_settings settings = cluster_settings_default();
	settings.n_fastpath = 1;
	settings.fastpath[0] = site_subnet_of(s, FIRST_VIP);
	settings.n_no_snat = 1;
	settings.no_snat[0] = site_subnet_of(s, NEIGHBOR);
	settings.n_network_prefixes = s->has_networks;
	settings.has_locators = s->has_prefixes;
	if (s->has_networks)
		CHECK(ip_prefix_parse(s->is_ip6 ? "fd00:a::/60" : "198.18.0.0/20", &settings.network_prefixes[0], NULL) == 0);
	CHECK(cluster_state_init(&s->state) == 0);
	apply_as_leader(s, (struct change){ .key.kind = OBJECT_CLUSTER, .cluster = info });
	apply_as_leader(s, (struct change){ .key.kind = OBJECT_KEYS, .keys = cluster_keys_begin(keys) });
	apply_as_leader(s, (struct change){ .key.kind = OBJECT_SETTINGS, .settings = settings });
	struct change mux = test_put_node(OBJECT_MUX, "mux", s->texts[MUX]);
	mux.node.guards_private_vips = true;
	apply_as_leader(s, mux);
	for (int i = 0; i < N_TENANTS; i++) {
		add_grant(s, IDENTITY_TENANT, site_tenants[i], site_tenants[i]);
		add_grant(s, IDENTITY_PLACER, site_tenants[i], site_tenants[i]);
	}
}

struct site *site_create(uint64_t seed, bool is_ip6, enum site_kind kind)
{
	static const char *const names[N_HOSTS] = { "host0", "host1", "host2" };
	struct site *s = memory_aligned(64, sizeof *s);
	CHECK(s != NULL);
	log_set_level(LOG_ERROR);
	s->is_ip6 = is_ip6;
	s->network_follows = kind != SITE_ROUTES_STAY;
	s->has_networks = kind == SITE_NETWORKS || kind == SITE_LOCATORS;
	s->has_prefixes = kind == SITE_LOCATORS;
	s->seed = seed;
	s->now = mono_from_us(1000000000);
	s->mux = fixture_create(MUX_ADDRESS);
	name_addresses(s);
	begin_cluster(s);
	for (int i = 0; i < N_HOSTS; i++) {
		struct site_host *h = &s->hosts[i];
		h->site = s;
		h->name = names[i];
		h->handles = addr_handles_create();
		store_init(&h->store);
		struct change host = test_put_node(OBJECT_HOST, h->name, s->texts[FIRST_HOST + i]);
		host.node.routes_follow = s->network_follows;
		if (s->has_prefixes)
			host.node.prefixes[host.node.n_prefixes++] = prefix_of_host(s, i);
		apply_as_leader(s, host);
		add_grant(s, IDENTITY_AGENT, h->name, GRANT_ALL_TENANTS);
		site_host_start(h, false);
	}
	site_resubscribe(s);
	converge(s);
	return s;
}

void site_destroy(struct site *s)
{
	for (struct site_host *h = s->hosts; h < s->hosts + N_HOSTS; h++) {
		if (h->is_on)
			site_host_stop(h);
		snat_image_fini(&h->saved_leases);
		store_fini(&h->store);
		addr_handles_destroy(h->handles);
		memory_free(h->flow_file);
	}
	site_exchange_messages(s);
	fixture_destroy(s->mux);
	cluster_state_fini(&s->state);
	memory_free(s);
}
