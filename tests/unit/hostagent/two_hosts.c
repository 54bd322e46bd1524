#include "tests/unit/hostagent/two_hosts.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/path/network/locators.h"

#define MUX "10.0.0.31"

const char *two_hosts_addr(const struct two_hosts *w, const char *ip4)
{
	return w->is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void fill(struct endpoint *e, const char *name, uint8_t protocol, uint16_t port, uint16_t dip_port,
                 struct ip_addr dip)
{
	CHECK(text_copy(e->name, sizeof e->name, name));
	e->protocol = protocol;
	e->port = port;
	e->n_dips = 1;
	e->dips = memory_array(1, sizeof *e->dips);
	e->dips[0] = (struct endpoint_dip){ .dip = dip, .port = dip_port, .weight = 1 };
}

static struct vip_config *service(const struct two_hosts *w)
{
	struct vip_config *v = memory_array(1, sizeof *v);
	v->vip = test_addr(two_hosts_addr(w, "203.0.113.30"));
	CHECK(text_copy(v->tenant, sizeof v->tenant, "store"));
	v->n_endpoints = 5;
	v->endpoints = memory_array(5, sizeof *v->endpoints);
	v->snat_dips = memory_array(0, sizeof *v->snat_dips);
	fill(&v->endpoints[0], "web", IP_PROTO_TCP, 80, 8080, test_addr(two_hosts_addr(w, "10.1.2.11")));
	fill(&v->endpoints[1], "near", IP_PROTO_TCP, 81, 8080, test_addr(two_hosts_addr(w, "10.1.1.12")));
	fill(&v->endpoints[2], "own", IP_PROTO_TCP, 82, 8080, test_addr(two_hosts_addr(w, "10.1.1.11")));
	fill(&v->endpoints[4], "old-web", IP_PROTO_TCP, 83, 8080, test_addr(two_hosts_addr(w, "10.1.2.11")));
	fill(&v->endpoints[3], "dns", IP_PROTO_UDP, 53, 5353, test_addr(two_hosts_addr(w, "10.1.2.11")));
	return v;
}

static void lease(struct two_hosts *w, const char *dip, uint16_t first_port, uint32_t epoch)
{
	for (uint32_t i = 0; i < 8; i++)
		fixture_lease(&w->hosts[0], two_hosts_addr(w, "203.0.113.20"), two_hosts_addr(w, dip),
		              (uint16_t)(first_port + 8 * i), 8, epoch + i);
}

void two_hosts_init(struct two_hosts *w, bool is_ip6, uint32_t n_flows)
{
	memset(w, 0, sizeof *w);
	w->is_ip6 = is_ip6;
	w->now_us = 1000000000;
	w->mux_us = 400;
	w->direct_us = 100;
	w->flights = calloc(TWO_HOSTS_FLIGHTS, sizeof *w->flights);
	w->got = calloc(TWO_HOSTS_GOT, sizeof *w->got);
	w->waiting = calloc(2, sizeof *w->waiting);
	CHECK(w->flights != NULL && w->got != NULL && w->waiting != NULL);
	fixture_init(&w->hosts[0], n_flows);
	fixture_init_host2(&w->hosts[1], n_flows);
	for (uint32_t i = 0; i < 2; i++) {
		struct agent_fixture *f = &w->hosts[i];
		fixture_change(f, fixture_cluster());
		fixture_change(f, fixture_keys());
		if (is_ip6)
			fixture_add_ip6(f);
		fixture_add_snat(f, NULL);
		if (is_ip6)
			fixture_add_snat6(f, NULL);
		fixture_change(f, test_put_vip(service(w)));
		f->agent.fastpath = fastpath_create(n_flows, 7 + i);
		CHECK(f->agent.fastpath != NULL);
		f->agent.fastpath->stream.is_possible = true;
		agent_set_now(&f->agent, mono_from_us(w->now_us));
	}
	lease(w, "10.1.1.11", 1024, 1);
	lease(w, "10.1.1.12", 1088, 20);
}

void two_hosts_fini(struct two_hosts *w)
{
	for (uint32_t i = 0; i < 2; i++)
		fixture_fini(&w->hosts[i]);
	free(w->flights);
	free(w->got);
	free(w->waiting);
}

// ---- The network ----

static bool is_addr(const uint8_t *addr, const struct two_hosts *w, const char *ip4)
{
	if (w->is_ip6)
		return memcmp(addr, test_ip6(fixture_ip6(ip4)), IP6_ADDR_BYTES) == 0;
	return load32(addr) == test_ip4(ip4);
}

static const char *dip_of_port(const struct two_hosts *w, const uint8_t *vip, uint16_t port)
{
	if (is_addr(vip, w, "203.0.113.20"))
		return port < 1088 ? "10.1.1.11" : "10.1.1.12";
	CHECK(is_addr(vip, w, "203.0.113.30"));
	return port == 81 ? "10.1.1.12" : port == 82 ? "10.1.1.11" : "10.1.2.11";
}

// What a mux does: no more than its tables say, and the packet as it is.
static void through_mux(const struct two_hosts *w, struct test_frame *f, const struct parsed *ip, const char *dip)
{
	uint32_t n = w->is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
	struct encap_template t;
	f->offset -= n;
	f->len += n;
	uint8_t *outer = test_data(f) + ETH_BYTES;
	memmove(test_data(f), test_data(f) + n, ETH_BYTES);
	encap_template_init(&t, test_ip4(MUX), test_ip4(dip));
	if (w->is_ip6)
		encap_write_ip6(outer, test_ip6(fixture_ip6(MUX)), test_ip6(fixture_ip6(dip)), ip->l3_bytes, true,
		                ip6_begin(ip_tos(outer + n), 0));
	else
		encap_write_ip4(outer, &t, ip4_begin(ip_tos(outer + n), ip->l3_bytes), 0);
}

static const uint8_t *destination(const uint8_t *frame, const struct parsed *ip)
{
	return ip->is_ip6 ? parsed_dst6(frame, ip) : frame + ip->l3_off + offsetof(struct ip4_header, dst);
}

static struct test_frame copy_of(const struct agent_packet *p)
{
	struct test_frame f = { .offset = TEST_HEADROOM, .len = p->len };
	CHECK(p->len <= TEST_FRAME_BYTES);
	memcpy(test_data(&f), p->frame, p->len);
	return f;
}

// A message, or the packet inside a tunnel that is one.
static bool frame_is_message(const uint8_t *frame, uint32_t len, struct parsed ip)
{
	struct parsed inner;
	if (!ip_protocol_is_tunnel(ip.protocol))
		return fastpath_is_message(frame, &ip);
	bool is_ip6 = ip.protocol == IP_PROTO_IP6;
	enum drop_reason reason =
		is_ip6 ? parse_ip6(frame, len, ip.l4_off, &inner) : parse_ip4(frame, len, ip.l4_off, &inner);
	return reason == DROP_NONE && fastpath_is_message(frame, &inner);
}

static void put_flight(struct two_hosts *w, const struct flight *flight)
{
	CHECK(w->n_flights < TWO_HOSTS_FLIGHTS);
	w->flights[w->n_flights] = *flight;
	w->flights[w->n_flights++].number = w->n_sent++;
}

static struct cluster_key key_of_host(uint32_t host)
{
	struct cluster_key key = fixture_keys().keys.signing;
	key.node = (struct node_key){ true, "the muxes secret" };
	return cluster_key_for_host(&key, host);
}

struct cluster_key two_hosts_give_keys(struct two_hosts *w)
{
	w->has_host_keys = true;
	for (uint32_t host = 0; host < 2; host++) {
		struct change keys = fixture_keys();
		keys.keys.signing = keys.keys.other = key_of_host(host);
		keys.keys.other.id++;
		fixture_change(&w->hosts[host], keys);
	}
	return key_of_host(2);
}

static void relay_offer(const struct two_hosts *w, uint8_t *frame, struct parsed *ip)
{
	struct fastpath_message m;
	CHECK(fastpath_read(frame, ip, &m));
	const struct cluster_key of_server = key_of_host(is_addr(m.way.bytes + (w->is_ip6 ? 0 : 12), w, "10.1.2.11"));
	CHECK(fastpath_is_authentic(frame, ip, of_server.node.bytes));
	m = fastpath_from_mux(m);
	const char *dip = dip_of_port(w, destination(frame, ip), be16_to(m.to_port));
	const struct pin_addr way =
		w->is_ip6 ? pin_addr_from_ip6(test_ip6(fixture_ip6(dip))) : pin_addr_from_ip4(test_ip4(dip));
	const struct cluster_key of_client = key_of_host(0);
	m.count = fastpath_ticket(&m, &way, of_server.node.bytes);
	fastpath_rewrite(frame, ip, &m, of_client.node.bytes);
	ip->dst_port = m.to_port;
}

// A frame of a host's uplink finds its way.
static void route(struct two_hosts *w, const struct agent_packet *p)
{
	struct parsed ip;
	struct flight flight = { .frame = copy_of(p) };
	uint8_t *frame = test_data(&flight.frame);
	enum drop_reason reason = test_parse(frame, flight.frame.len, &ip);
	CHECK(reason == DROP_NONE || reason == DROP_FRAGMENT);
	flight.is_message = reason == DROP_NONE && frame_is_message(frame, flight.frame.len, ip);
	flight.is_by_mux = !ip_protocol_is_tunnel(ip.protocol);
	const uint8_t *to = destination(frame, &ip);
	if (w->has_host_keys && flight.is_by_mux && flight.is_message)
		relay_offer(w, frame, &ip);
	if (flight.is_by_mux) {
		const char *dip = dip_of_port(w, to, be16_to(ip.dst_port));
		through_mux(w, &flight.frame, &ip, dip);
		flight.host = strcmp(dip, "10.1.2.11") == 0;
	} else {
		CHECK(w->is_ip6 == ip.is_ip6);
		flight.host = is_addr(to, w, "10.1.2.11") || is_addr(to, w, TWO_HOSTS_LOCATOR);
	}
	w->n_by_mux += flight.is_by_mux;
	w->n_direct += !flight.is_by_mux;
	flight.due_us = w->now_us + (flight.is_by_mux ? w->mux_us : w->direct_us);
	uint32_t n = w->on_flight == NULL ? 1 : w->on_flight(w, &flight);
	for (uint32_t i = 0; i < n && (flight.is_by_mux || !w->direct_is_cut); i++)
		put_flight(w, &flight);
}

// ---- Agents and VMs ----

static void send_messages(struct two_hosts *w, uint32_t host)
{
	uint8_t frame[AGENT_MESSAGE_BYTES];
	struct agent_packet p = { .frame = frame };
	while ((p.len = agent_next_message(&w->hosts[host].agent, frame, NULL)) > 0)
		route(w, &p);
}

// The edge's part: what goes to the uplink leaves first, and messages before what VMs get.
static void finish(struct two_hosts *w, uint32_t host, const struct agent_packet *p)
{
	if (p->verdict == AGENT_TO_UPLINK)
		route(w, p);
	send_messages(w, host);
	if (p->verdict != AGENT_TO_VM)
		return;
	CHECK(w->n_got < TWO_HOSTS_GOT);
	w->got[w->n_got++] = (struct got){ .host = host, .port = p->port, .frame = copy_of(p) };
}

static void keep(struct two_hosts *w, uint32_t host, uint16_t port, const struct test_frame *frame)
{
	struct waiting *of = &w->waiting[host];
	CHECK(of->n < FASTPATH_HOLD_PACKETS);
	of->ports[of->n] = port;
	of->frames[of->n++] = *frame;
}

static void release(struct two_hosts *w, uint32_t host)
{
	struct waiting *of = &w->waiting[host];
	if (!agent_release_stream(&w->hosts[host].agent))
		return;
	for (uint32_t i = 0; i < of->n; i++) {
		struct agent_packet p = {
			.frame = test_data(&of->frames[i]), .len = of->frames[i].len, .port = of->ports[i], .was_held = true
		};
		agent_outbound(&w->hosts[host].agent, &p, 1);
		CHECK(p.verdict != AGENT_HOLD_STREAM);
		finish(w, host, &p);
	}
	of->n = 0;
}

void two_hosts_send(struct two_hosts *w, uint32_t host, uint16_t port, struct test_frame frame)
{
	release(w, host);
	struct agent *a = &w->hosts[host].agent;
	struct eth_header *eth = (struct eth_header *)test_data(&frame);
	eth->src = a->config->ports[port].mac;
	eth->dst = FIXTURE_GATEWAY_MAC;
	struct agent_packet p = fixture_outbound(&w->hosts[host], port, &frame);
	if (p.verdict == AGENT_HOLD_STREAM)
		keep(w, host, port, &frame);
	finish(w, host, &p);
}

void two_hosts_arrive(struct two_hosts *w, uint32_t host, struct test_frame frame)
{
	struct eth_header *eth = (struct eth_header *)test_data(&frame);
	if (w->host_is_dead[host])
		return;
	eth->src = TEST_MAC_A;
	eth->dst = TEST_MAC_B;
	CHECK(locators_from_uplink(w->hosts[host].config, test_data(&frame), frame.len) == 0);
	struct agent_packet p = fixture_inbound(&w->hosts[host], &frame);
	finish(w, host, &p);
}

static struct flight *next_due(struct two_hosts *w, uint64_t until_us)
{
	struct flight *next = NULL;
	for (uint32_t i = 0; i < w->n_flights; i++) {
		struct flight *f = &w->flights[i];
		bool is_earlier =
			next == NULL || f->due_us < next->due_us || (f->due_us == next->due_us && f->number < next->number);
		if (f->due_us <= until_us && is_earlier)
			next = f;
	}
	return next;
}

static void set_now(struct two_hosts *w, uint64_t now_us)
{
	w->now_us = now_us;
	for (uint32_t i = 0; i < 2; i++)
		agent_set_now(&w->hosts[i].agent, mono_from_us(now_us));
}

void two_hosts_pass(struct two_hosts *w, uint64_t us)
{
	uint64_t until_us = w->now_us + us;
	for (struct flight *next; (next = next_due(w, until_us)) != NULL;) {
		struct flight flight = *next;
		*next = w->flights[--w->n_flights];
		set_now(w, flight.due_us > w->now_us ? flight.due_us : w->now_us);
		two_hosts_arrive(w, flight.host, flight.frame);
	}
	set_now(w, until_us);
	for (uint32_t host = 0; host < 2; host++)
		release(w, host);
}

struct got *two_hosts_take(struct two_hosts *w)
{
	if (w->n_taken < w->n_got)
		return &w->got[w->n_taken++];
	w->n_taken = w->n_got = 0;
	return NULL;
}

void two_hosts_allow(struct two_hosts *w, bool is_on)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	c.settings.fastpath_is_on = is_on;
	c.settings.n_fastpath = 1;
	c.settings.fastpath[0] = w->is_ip6 ? (struct ip_prefix){ .addr = test_addr("2001:db8::203:0:0:0"), .bits = 96 }
	                                   : (struct ip_prefix){ .addr = test_addr("203.0.113.0"), .bits = 24 };
	for (uint32_t i = 0; i < 2; i++)
		fixture_change(&w->hosts[i], c);
}
