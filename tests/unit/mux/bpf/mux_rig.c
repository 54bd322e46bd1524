#include "tests/unit/mux/bpf/mux_rig.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/packet/capture/headers.h"
#include "mux/core/path/encap_sources.h"
#include "mux/core/path/gate.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/common/bpf/memory.h"

struct samples mux_rig_samples;
struct gate mux_rig_gate;
struct mux_punts mux_rig_punts;
static struct mux_cache *started;
static struct avoided avoided = { .dips = KEYED_ARRAY(struct avoided_dip, dip),
	                              .reports = KEYED_ARRAY(struct backend_report, key) };

struct fixture *mux_rig_create(struct rig *r)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	f->avoided = &avoided;
	memory_free(f->pins.sets);
	pins_init(&f->pins, RIG_PINS, r->filter_set.cache.pins);
	CHECK(f->pins.n_sets == r->filter_set.cache.n_pin_sets);
	return f;
}

void mux_rig_destroy(struct fixture *f)
{
	f->pins.sets = NULL;
	fixture_destroy(f);
	keyed_array_fini(&avoided.dips);
}

// Denies one of the few clients, and many short runs of the others.
static void add_lists(struct vip_config *vip, unsigned *seed)
{
	char prefix[64];
	const bool is_ip6 = !ip_addr_is_v4(&vip->vip);
	for (unsigned i = 0; i < 16; i++) {
		CHECK(text_format(prefix, sizeof prefix, is_ip6 ? "2001:db8:c::%x/%u" : "198.51.100.%u/%u", 4 + 16 * i,
		                  (is_ip6 ? 126 : 30) + pick(seed, 3)));
		test_add_access(&vip->endpoints[0], prefix, false);
	}
}

void mux_rig_add_vip(struct fixture *f, const char *vip, const char *dip)
{
	struct vip_config *config = test_empty_vip(vip);
	(void)test_add_endpoint(config, IP_PROTO_TCP, 80, 0, dip, 80);
	(void)test_add_endpoint(config, IP_PROTO_UDP, 80, 0, dip, 80);
	fixture_change(f, test_put_valid_vip(config));
}

void mux_rig_avoid(struct ip_addr dip)
{
	struct avoided_dip *a = keyed_array_put(&avoided.dips, &dip);
	a->reach[REACH_FOR_TCP] = a->reach[REACH_FOR_OTHERS] = a->reach[REACH_FOR_SESSIONS] = REACH_LOST;
}

void mux_rig_add_random_site(struct fixture *f, unsigned *seed)
{
	const struct ip_prefix sources[] = { { test_addr("10.0.4.0"), 28 }, { test_addr("2001:db8:4::"), 124 } };
	struct change host = test_put_node(OBJECT_HOST, "host1", RANDOM_HOST);
	encap_sources_init(&f->worker.settings.encap_sources, sources, 2, f->worker.settings.address, ENCAP_TTL_MAX);
	fixture_change(f, host);
	for (unsigned i = 0; i < 2 * N_VIPS; i++) {
		struct vip_config *vip = (i < N_VIPS ? test_random_vip : test_random_vip6)(seed, i % N_VIPS + 1);
		if (i % 3 == 0)
			add_lists(vip, seed);
		if (i % 5 == 0)
			mux_rig_avoid(vip->endpoints[0].dips[0].dip);
		fixture_change(f, test_put_valid_vip(vip));
		if (i % 2 == 0)
			fixture_put_history(f, test_random_history(seed, store_lookup_vip(&f->store, &vip->vip)));
	}
}

static uint64_t read_clock(const void *rig)
{
	return ((const struct rig *)rig)->machine.now_ns;
}

// The filters stamp a first fragment, and the worker knows it by that.
static void warm_mux(struct test_frame frame)
{
	struct parsed p;
	const bool is_fragment = test_parse(test_data(&frame), frame.len, &p) == DROP_FRAGMENT;
	for (int i = 0; i < CACHE_HOT_PACKETS; i++) {
		struct test_frame punted = test_cache_ticket(frame, CACHE_WRAP, is_fragment ? PUNT_FRAGMENT : PUNT_NO_ENTRY);
		mux_cache_on_frame(started, test_data(&punted), punted.len);
	}
}

struct mux_cache *mux_rig_start(struct rig *r, struct fixture *f)
{
	if (mux_rig_gate.window == 0)
		gate_init(&mux_rig_gate, 0, mono_from_us(0));
	f->worker.tables = f->tables;
	rig_clear(r);
	struct mux_cache *cache = mux_cache_create(&r->filter_set.cache, &f->worker, &mux_rig_samples, &mux_rig_gate,
	                                           (struct gate_clock){ read_clock, r });
	mux_cache_count_punts(cache, &mux_rig_punts);
	started = cache;
	r->cache = mux_cache_flows(cache);
	r->warm_program = warm_mux;
	return cache;
}

void mux_rig_pin(struct fixture *f, struct test_frame *frame, struct ip_addr dip)
{
	struct capture_headers h;
	capture_read_headers(test_data(frame), frame->len, &h);
	const struct capture_ends *e = capture_inner(&h);
	if (e == NULL)
		return;
	struct pin pin = { .remote_port = e->src_port, .vip_port = e->dst_port, .protocol = e->protocol };
	memcpy(&pin.remote, e->src, sizeof pin.remote);
	memcpy(&pin.vip, e->dst, sizeof pin.vip);
	memcpy(&pin.dip, &dip, sizeof pin.dip);
	struct test_frame message = fixture_pin_frame(f, RANDOM_HOST, ++f->worker.now_real_us, &pin, 1);
	(void)fixture_send(f, &message);
}

bool mux_rig_process(struct test_frame *frame, void *user)
{
	struct fixture *f = user;
	struct mux_frame m = { .data = test_data(frame), .len = frame->len };
	memcpy(m.data, &MUX_MAC, MAC_BYTES);
	if (gate_ask(&mux_rig_gate, &f->worker, f->tables, m.data, m.len) != DROP_NONE)
		return false;
	mux_pipeline_one(&f->worker, f->tables, &m);
	frame->offset = (uint32_t)(m.data - frame->buf);
	frame->len = m.len;
	return m.verdict == MUX_TO_UPLINK;
}
