#include "tests/fuzz/filters/steps.h"

#include "common/base/check.h"
#include "common/packet/capture/headers.h"
#include "tests/support/vip_builder.h"

enum frame_kind { TCP, UDP, TCP_WITH_MSS, ICMP, ERROR_OF_TCP, ERROR_OF_UDP, NEIGHBOR, OTHER_PROTOCOL, RAW, KINDS };
enum family { IP4, IP6, MAPPED_SOURCE, MAPPED_DESTINATION, FAMILIES };
enum shape { PLAIN, WITH_OPTIONS, FIRST_FRAGMENT, LATER_FRAGMENT, SHAPES = 8 };

static uint8_t take_byte(struct steps *s)
{
	if (s->n_left == 0)
		return 0;
	s->n_left--;
	return *s->at++;
}

// ---- Frames ----

static const char *address_of(const struct step_site *site, unsigned choice, unsigned family)
{
	return site->addresses[choice % STEP_ADDRESSES][family % FAMILIES != IP4];
}

static void map_address(struct test_frame *f, unsigned family, const char *src4, const char *dst4)
{
	struct ip6_header *ip = (struct ip6_header *)(test_data(f) + ETH_BYTES);
	if (family % FAMILIES == MAPPED_SOURCE)
		memcpy(ip->src, test_addr(src4).bytes, IP6_ADDR_BYTES);
	if (family % FAMILIES == MAPPED_DESTINATION)
		memcpy(ip->dst, test_addr(dst4).bytes, IP6_ADDR_BYTES);
}

static struct test_frame build_segment(const struct test_tuple *t, const struct step_choices *c, uint32_t option_bytes)
{
	const uint8_t mss[] = { 2, 4, c->size, c->numbers };
	struct test_frame f = test_tcp_options(t, c->flags ^ TCP_ACK, mss, option_bytes, NULL, 2u * c->size);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&f) + f.len - 2 * c->size - option_bytes) - 1;
	tcp->seq = be32_from(c->numbers >> 4);
	tcp->ack = be32_from(c->numbers & 15);
	test_fix_checksums(&f);
	return f;
}

static struct test_frame build_error(const struct test_tuple *t, bool is_tcp, uint8_t missing_bytes)
{
	const struct test_tuple back = { .src = t->dst, .dst = t->src, .src_port = t->dst_port, .dst_port = t->src_port };
	const struct test_frame quoted = is_tcp ? test_tcp(&back, TCP_ACK, NULL, 0) : test_udp(&back, NULL, 0);
	const uint32_t n_bytes = quoted.len - ETH_BYTES;
	return test_icmp_error(t, 3, 0, &quoted, n_bytes - missing_bytes % n_bytes); // an error in both families
}

static struct test_frame build_neighbor_message(const struct test_tuple *t, bool is_ip6, bool is_answer)
{
	if (!is_ip6)
		return test_arp(1 + is_answer, &TEST_MAC_A, t->src, NULL, t->dst, &TEST_MAC_B);
	struct test_tuple to_all = *t;
	to_all.dst = "ff02::1";
	return test_icmp(&to_all, ICMP6_NEIGHBOR_SOLICITATION + is_answer, 0, 0, 0, test_addr(t->dst).bytes, 16);
}

static struct test_frame build_packet(const struct step_site *site, const struct step_choices *c)
{
	const struct test_tuple t = { .src = address_of(site, c->src, c->family),
		                          .dst = address_of(site, c->dst, c->family),
		                          .src_port = site->ports[(c->ports >> 4) % STEP_PORTS],
		                          .dst_port = site->ports[c->ports % STEP_PORTS],
		                          .ip_options_bytes = c->shape % SHAPES == WITH_OPTIONS ? 8 : 0 };
	switch (c->kind % KINDS) {
	case TCP: return build_segment(&t, c, 0);
	case TCP_WITH_MSS: return build_segment(&t, c, 4);
	case UDP: return test_udp(&t, NULL, 2u * c->size);
	case ICMP: return test_icmp(&t, c->flags, 0, t.src_port, 0, NULL, 2u * c->size);
	case ERROR_OF_TCP: return build_error(&t, true, c->size);
	case ERROR_OF_UDP: return build_error(&t, false, c->size);
	case NEIGHBOR: return build_neighbor_message(&t, c->family % FAMILIES != IP4, c->flags % 2);
	default: return test_ip_proto(&t, 132, NULL, 2u * c->size); // SCTP
	}
}

static struct test_frame build_frame(struct steps *s, const struct step_choices *c)
{
	if (c->kind % KINDS == RAW) {
		struct test_frame raw = { .offset = TEST_HEADROOM, .len = ETH_BYTES + c->size };
		for (uint32_t i = 2 * MAC_BYTES; i < raw.len; i++)
			test_data(&raw)[i] = take_byte(s);
		return raw;
	}
	struct test_frame f = build_packet(s->site, c);
	if (c->kind % KINDS == NEIGHBOR)
		return f;
	map_address(&f, c->family, address_of(s->site, c->src, IP4), address_of(s->site, c->dst, IP4));
	if (c->shape % SHAPES == FIRST_FRAGMENT)
		test_set_fragment(&f, 0, true);
	if (c->shape % SHAPES == LATER_FRAGMENT)
		test_set_fragment(&f, 8, false);
	if (c->tunnel == 0)
		return f;
	const unsigned from = c->tunnel & 15;
	const unsigned family = c->tunnel >> 4;
	const unsigned to = family < FAMILIES ? 0 : s->site->vm;
	const struct test_tuple ends = { .src = address_of(s->site, from, family), .dst = address_of(s->site, to, family) };
	f = test_ipip(&ends, &f);
	map_address(&f, family, address_of(s->site, from, IP4), address_of(s->site, to, IP4));
	return f;
}

static struct __sk_buff context_of(const struct step_choices *c)
{
	static const uint16_t indexes[8] = { 0, RIG_DELIVERED, RIG_SENT, RIG_HANDED_OVER, RIG_HAS_ALIAS, 1 };
	static const uint32_t arrivals[4] = { 0, RIG_UPLINK, RIG_OTHER_LINK };
	const unsigned tag = c->context >> 6;
	return (struct __sk_buff){ .tc_index = indexes[c->context % 8],
		                       .ingress_ifindex = arrivals[c->context / 8 % 4],
		                       .ifindex = (c->context & 32) != 0 ? RIG_OTHER_LINK : RIG_UPLINK,
		                       .cb = { tag == 1 ? RIG_HANDED_OVER : 0 },
		                       .vlan_present = tag >= 2,
		                       .vlan_tci = tag == 3,
		                       .gso_size = 2u * c->gso_size };
}

bool steps_next(struct steps *s, struct step *ret_step)
{
	static const struct mac macs[4] = { { { 0 } }, { { 2, 1 } }, { { SHARED_NEXT_HOP } }, { { 0x33, 0x33 } } };
	struct step_choices *c = &ret_step->choices;
	struct test_frame *f = &ret_step->frame;
	if (s->n_left == 0 || s->n_taken++ == STEPS_MAX)
		return false;
	for (size_t i = 0; i < sizeof *c; i++)
		((uint8_t *)c)[i] = take_byte(s);
	*f = build_frame(s, c);
	memcpy(test_data(f), &macs[c->macs % 4], MAC_BYTES);
	memcpy(test_data(f) + MAC_BYTES, &macs[(c->macs >> 4) % 3], MAC_BYTES);
	if ((int)f->len + (int8_t)c->extra_bytes >= (int)ETH_BYTES)
		f->len += (int8_t)c->extra_bytes;
	const unsigned n_patches = c->n_patches % 8;
	for (unsigned i = 0; i < n_patches; i++) {
		const uint8_t offset = take_byte(s);
		test_data(f)[2 * MAC_BYTES + offset % 128] = take_byte(s);
	}
	ret_step->context = context_of(c);
	ret_step->is_well_formed = n_patches == 0 && c->kind % KINDS != RAW && c->shape % SHAPES != LATER_FRAGMENT &&
	                           test_checksums_ok(test_data(f), f->len, NULL);
	return true;
}

// ---- The machine ----

static uint32_t find_any_socket(void *user, const struct shared_tuple *flow)
{
	return *(const uint32_t *)user;
}

// Its choices of numbers, flags and macs have other meanings here.
void step_change_machine(const struct step *step, const struct step_site *site, struct rig *r)
{
	static const enum address_set_id sets[] = { ADDRESS_SET_VIPS,    ADDRESS_SET_ADDRESSES, ADDRESS_SET_HIDDEN,
		                                        ADDRESS_SET_SOURCES, ADDRESS_SET_NETWORKS,  ADDRESS_SET_SERVERS };
	enum { ROUTE = sizeof sets / sizeof *sets, SOCKETS, CHANGES };
	static uint32_t socket_state;
	const struct step_choices *c = &step->choices;
	const unsigned change = c->numbers % CHANGES;
	const struct ip_addr addr = test_addr(address_of(site, c->dst, c->family));
	if (change == SOCKETS) {
		socket_state = c->flags % BPF_TCP_MAX_STATES;
		r->machine.find_socket = find_any_socket;
		r->machine.user = &socket_state;
	} else if (change == ROUTE) {
		const struct shared_route route = { .arrival = (c->flags & 1) * RIG_OTHER_LINK,
			                                .exit = (c->flags >> 1 & 1) * RIG_OTHER_LINK,
			                                .is_dead_end = c->flags >> 2 & 1,
			                                .has_gateway = c->flags >> 3 & 1 };
		rig_update_map(r, "routes", &(struct shared_prefix){ 128 - c->macs % 129, shared_addr_of(&addr) }, &route);
	} else if (sets[change] == ADDRESS_SET_SERVERS) {
		rig_put(r, ADDRESS_SET_SERVERS, "201::"); // one of the MAC addresses
	} else {
		CHECK(filter_set_put(&r->filter_set, sets[change], &addr, 128));
	}
}

// ---- Checks ----

struct test_frame step_run(const struct step *step, struct rig *r)
{
	struct test_frame out = step->frame;
	const int verdict = rig_filter(r, step->choices.action, &out, step->context);
	CHECK(verdict == TC_ACT_UNSPEC || verdict == TC_ACT_OK || verdict == TC_ACT_SHOT || verdict == TC_ACT_REDIRECT);
	CHECK((verdict == TC_ACT_REDIRECT) == (r->last.target.ifindex != 0));
	return out;
}

void step_check_segments(const struct step *step, struct test_frame *out)
{
	struct capture_headers h;
	if (step->context.gso_size == 0 || out->len <= ETH_BYTES + STEP_MTU)
		return;
	capture_read_headers(test_data(out), out->len, &h);
	const struct tcp_header *tcp = (const struct tcp_header *)(test_data(out) + h.l4_offset);
	uint32_t l4_bytes = sizeof(struct udp_header);
	if (capture_inner(&h)->protocol == IP_PROTO_TCP)
		l4_bytes = (tcp->data_offset >> 4) * 4u;
	if (h.l4_offset + l4_bytes + step->context.gso_size > ETH_BYTES + STEP_MTU)
		rig_fail("its segments exceed the MTU", out);
}
