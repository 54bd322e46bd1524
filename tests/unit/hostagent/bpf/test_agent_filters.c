// An agent's real filters against its scalar path: the golden tables, the fuzz corpus, tunnels and large frames.
//
// Most of the tables are about VMs. So each DIP also takes its turn as the machine, for the dry run only. Only the
// entries of flows count here, and test_first_packets.c tests those of ports.
#include "tests/support/suite.h"

#include <stdio.h>

#include "common/packet/ethernet.h"
#include "hostagent/core/path/cache/agent_cache.h"
#include "hostagent/io/loader/steered.h"
#include "tests/golden/table.h"
#include "tests/unit/common/bpf/builds.h"
#include "tests/unit/common/bpf/memory.h"
#include "tests/unit/common/bpf/rig.h"
#include "tests/unit/hostagent/fixture.h"

#define MUX "10.0.0.31"

enum { N_PORTS = 3 };

static const char *const dips[N_PORTS] = { "10.1.1.11", "10.1.1.12", "10.0.0.21" };
static struct rig rigs[N_PORTS];
static struct rig_totals totals;
static struct rig of_vms; // its machine has no port of the tables
static struct rig_totals totals_of_vms;

struct way {
	struct agent_fixture *f;
	uint16_t port;
	bool is_reply;
};

static void load(void)
{
	const struct ip_addr muxes[] = { test_addr(MUX), test_addr(fixture_ip6(MUX)) };
	for (int i = 0; i <= N_PORTS; i++) {
		struct rig *r = i < N_PORTS ? &rigs[i] : &of_vms;
		const char *own = dips[i < N_PORTS ? i : N_PORTS - 1];
		rig_load(r, NATIVE_AGENT, own, fixture_ip6(own));
		for (int k = 0; k < 2; k++)
			ck_assert(filter_set_put(&r->filter_set, ADDRESS_SET_MUXES, &muxes[k], 128));
	}
	of_vms.serves_vm = true;
}

static void unload(void)
{
	for (int i = 0; i < N_PORTS; i++)
		rig_unload(&rigs[i]);
	rig_unload(&of_vms);
}

static void forget_records(void)
{
	for (int i = 0; i < N_PORTS; i++)
		rig_forget_records(&rigs[i]);
	rig_forget_records(&of_vms);
}

static bool scalar(struct test_frame *frame, void *user)
{
	const struct way *w = user;
	if (w->is_reply)
		eth_put(test_data(frame), &FIXTURE_GATEWAY_MAC, &w->f->config->ports[w->port].mac, test_is_ip6(frame));
	else
		memcpy(test_data(frame), &w->f->agent.settings.uplink_mac, MAC_BYTES);
	const struct agent_packet p = w->is_reply ? fixture_outbound(w->f, w->port, frame) : fixture_inbound(w->f, frame);
	frame->offset = (uint32_t)(p.frame - frame->buf);
	frame->len = p.len;
	return w->is_reply ? p.verdict == AGENT_TO_UPLINK : p.verdict == AGENT_TO_VM && p.port == w->port;
}

static struct rig *warm_as_machine(struct way w, struct test_frame frame)
{
	struct agent *a = &w.f->agent;
	struct rig *r = &rigs[w.port];
	const struct agent_settings settings = a->settings;
	const uint16_t machine_port = w.f->config->machine_port;
	rig_clear(r);
	ck_assert(agent_cache_create(a, &r->filter_set.cache));
	r->cache = a->cache;
	r->action = w.is_reply ? CACHE_REPLY : CACHE_UNWRAP;
	w.f->config->machine_port = w.port;
	a->settings.address = test_ip4(dips[w.port]);
	memcpy(a->settings.address6, test_ip6(fixture_ip6(dips[w.port])), IP6_ADDR_BYTES);
	rig_warm(r, frame);
	const struct cache_entry *of_port = test_cache_entry(&r->filter_set.cache, CACHE_SERVE);
	if (of_port != NULL)
		flow_cache_close(r->cache, &of_port->key);
	a->settings = settings;
	w.f->config->machine_port = machine_port;
	a->cache = NULL;
	return r;
}

static uint32_t wants_none(const struct ip_addr *addr, const void *user)
{
	return 0;
}

static void put_addresses(struct rig *r, const struct agent_config *config)
{
	uint32_t n;
	struct ip_prefix *list = steered_list_addresses(config, &n);
	ck_assert(list != NULL && filter_set_prune(&r->filter_set, ADDRESS_SET_ADDRESSES, wants_none, NULL));
	for (const struct ip_prefix *p = list; p < list + n; p++)
		ck_assert(filter_set_put(&r->filter_set, ADDRESS_SET_ADDRESSES, &p->addr,
		                         p->bits + (ip_addr_is_v4(&p->addr) ? 96u : 0)));
	memory_free(list);
}

// Gives the VM's interface a filter, and the host a machine at its last port unless it has one, for the dry run only.
static void offer_as_vm(struct way w, struct test_frame frame)
{
	struct agent *a = &w.f->agent;
	struct rig *r = &of_vms;
	struct agent_config *config = w.f->config;
	const uint16_t machine_port = config->machine_port;
	if (w.port == machine_port)
		return;
	rig_clear(r);
	ck_assert(agent_cache_create(a, &r->filter_set.cache));
	r->cache = a->cache;
	r->action = w.is_reply ? CACHE_REPLY : CACHE_UNWRAP;
	config->machine_port = machine_port != AGENT_NO_PORT ? machine_port : (uint16_t)(config->n_ports - 1);
	a->port_is_open[config->machine_port] = true;
	a->links[w.port].index = RIG_VM_LINK;
	memcpy(test_data(&frame) + MAC_BYTES, &config->ports[w.port].mac, MAC_BYTES);
	rig_advance(r, 0);
	const bool has_entry =
		test_cache_warm(r->cache, frame, r->action) && test_cache_entry(&r->filter_set.cache, r->action)->link != 0;
	const struct cache_entry *of_port = test_cache_entry(&r->filter_set.cache, CACHE_SERVE);
	if (of_port != NULL)
		flow_cache_close(r->cache, &of_port->key);
	a->links[w.port].index = 0;
	config->machine_port = machine_port;
	a->cache = NULL;
	if (has_entry) {
		put_addresses(r, config);
		rig_compare(r, &frame, scalar, &w, &totals_of_vms);
	}
	flow_cache_destroy(r->cache);
}

static void offer(struct way w, struct test_frame frame)
{
	offer_as_vm(w, frame);
	struct rig *r = warm_as_machine(w, frame);
	rig_compare(r, &frame, scalar, &w, &totals);
	rig_run_everywhere(r, &frame);
	flow_cache_destroy(r->cache);
}

static void offer_inbound(struct agent_fixture *f, struct test_frame frame)
{
	for (uint16_t port = 0; port < (uint16_t)N_PORTS; port++)
		offer((struct way){ f, port, false }, frame);
}

static uint64_t count_used_packets(const struct usage_maps *maps)
{
	struct usage_counts sum = {};
	for (uint32_t i = 0; i < maps->n_lanes * USAGE_PORTS; i++)
		usage_counts_add(&sum, &maps->counts[i]);
	return sum.of[USAGE_INTERNET][USAGE_IN].packets + sum.of[USAGE_INTERNET][USAGE_OUT].packets;
}

static void finish(const char *what, unsigned least_flows)
{
	printf("%s: %u flows, %u frames carried, %u left to the agent\n", what, totals.n_flows, totals.n_carried,
	       totals.n_left);
	printf("%s, as VMs: %u flows, %u frames carried, %u left to the agent\n", what, totals_of_vms.n_flows,
	       totals_of_vms.n_carried, totals_of_vms.n_left);
	ck_assert_uint_ge(totals.n_flows, least_flows);
	ck_assert_uint_ge(totals_of_vms.n_flows, least_flows);
	ck_assert_uint_eq(count_used_packets(&of_vms.filter_set.usage), totals_of_vms.n_carried);
	unload();
}

static void *begin_case(void)
{
	forget_records();
	return golden_world.create();
}

// The world begins with its fixture.
static const char *send_and_offer(void *world, const char *port, struct test_frame *frame, struct test_frame *ret_out)
{
	const struct test_frame copy = *frame;
	const char *came = golden_world.send(world, port, frame, ret_out);
	if (strcmp(port, "uplink") == 0)
		offer_inbound(world, copy);
	else
		offer((struct way){ world, (uint16_t)(port[2] - '0'), true }, copy);
	return came;
}

START_TEST(the_filters_agree_with_the_agent_on_the_golden_tables)
{
	struct golden_world world = golden_world;
	world.create = begin_case;
	world.send = send_and_offer;
	load();
	ck_assert_uint_eq(golden_run_all(TESTS_DIR "/golden/agent*.golden", &world).n_failed, 0);
	finish("golden tables", 200);
}

// The format is that of tests/fuzz/hostagent/frames.h.
static void offer_input(const uint8_t *data, size_t n, bool is_reply)
{
	static struct agent_fixture f;
	struct way w = { &f, 0, is_reply };
	forget_records();
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	fixture_add_snat(&f, NULL);
	fixture_add_snat6(&f, NULL);
	fixture_lease(&f, "203.0.113.20", dips[0], 1024, 8, 1);
	fixture_lease(&f, fixture_ip6("203.0.113.20"), fixture_ip6(dips[0]), 1024, 8, 1);
	f.agent.port_is_open[0] = f.agent.port_is_open[1] = true;
	for (size_t at = 0; at + 2 + ETH_BYTES <= n;) {
		struct test_frame frame = { .offset = TEST_HEADROOM, .len = be16_to(load16(data + at)) & 2047 };
		at += 2;
		frame.len = frame.len <= n - at ? frame.len : (uint32_t)(n - at);
		memcpy(test_data(&frame), data + at, frame.len);
		at += frame.len;
		struct test_frame copy = frame;
		(void)scalar(&copy, &w);
		if (frame.len == 0) // most frames of the corpus are empty, and the rig passes no such frame to a filter
			continue;
		if (is_reply)
			offer(w, frame);
		else
			offer_inbound(&f, frame);
	}
	fixture_fini(&f);
}

static void offer_inbound_input(const uint8_t *data, size_t n)
{
	offer_input(data, n, false);
}

static void offer_outbound_input(const uint8_t *data, size_t n)
{
	offer_input(data, n, true);
}

START_TEST(the_filters_agree_with_the_agent_on_the_fuzz_corpus)
{
	load();
	rig_read_corpus("agent-inbound", offer_inbound_input);
	rig_read_corpus("agent-outbound", offer_outbound_input);
	finish("fuzz corpus", 50);
}

static struct test_frame request(const char *mux)
{
	const struct test_tuple t = { .src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 40000, .dst_port = 53 };
	const struct test_frame inner = test_udp(&t, NULL, 20);
	return fixture_encapsulate(mux, dips[0], &inner);
}

static struct test_frame reply(uint32_t n_payload)
{
	const struct test_tuple t = vm_tuple(dips[0], 5353, "198.51.100.7", 40000);
	return test_udp(&t, NULL, n_payload);
}

START_TEST(only_a_mux_may_tunnel_and_a_large_frame_counts_as_its_packets)
{
	static struct agent_fixture f;
	const struct ip_addr mux = test_addr(MUX);
	struct test_frame first[2] = { request(MUX), reply(10) };
	load();
	fixture_init(&f, 16);
	f.agent.port_is_open[0] = true;
	f.agent.uplink_mtu = 500;
	ck_assert(scalar(&first[0], &(struct way){ &f, 0, false }) && scalar(&first[1], &(struct way){ &f, 0, true }));
	struct rig *r = warm_as_machine((struct way){ &f, 0, false }, request(MUX));
	ck_assert(rig_carries(r, request(MUX), 0) && !rig_carries(r, request("10.0.0.22"), 0));
	ck_assert(filter_set_put(&r->filter_set, ADDRESS_SET_MUXES, &mux, 0) && !rig_carries(r, request(MUX), 0));
	flow_cache_destroy(r->cache);
	r = warm_as_machine((struct way){ &f, 0, true }, reply(10));
	ck_assert(!rig_carries(r, reply(473), 0) && !rig_carries(r, reply(1000), 473) && rig_carries(r, reply(1000), 472));
	const struct cache_entry *e = test_cache_entry(&r->filter_set.cache, CACHE_REPLY);
	ck_assert(e->counts.packets == 3 && e->counts.bytes == 1000 + 3 * 28);
	flow_cache_destroy(r->cache);
	fixture_fini(&f);
	unload();
}

int main(void)
{
	const TTest *const tests[] = { the_filters_agree_with_the_agent_on_the_golden_tables,
		                           the_filters_agree_with_the_agent_on_the_fuzz_corpus,
		                           only_a_mux_may_tunnel_and_a_large_frame_counts_as_its_packets };
	return builds_run_suite("cache-agent-filters", tests, sizeof tests / sizeof *tests);
}
