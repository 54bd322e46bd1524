// Any frames through a mux's filters, between changes of its cache, its pins and its machine (steps.h). The scalar path
// must agree with each frame that the cache carries or denies, and the filters must change no other IP packet.
#include "common/base/check.h"
#include "common/packet/checksum.h"
#include "common/packet/signed/path_probe.h"
#include "tests/fuzz/filters/steps.h"
#include "tests/fuzz/reached.h"
#include "tests/unit/mux/bpf/mux_rig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum step_action { WARM = FILTER_SEND + 1, PIN, SWEEP, WAIT, SPREAD_SOURCES, OVERLAP, CHANGE_MACHINE, ACTIONS };

enum { FIRST_VIP = 6 };

static const struct step_site site = {
	.addresses = { { MUX_ADDRESS, MUX_ADDRESS6 },
	               { "198.51.100.1", "2001:db8:c::1" },
	               { "198.51.100.2", "2001:db8:c::2" },
	               { "198.51.100.4", "2001:db8:c::4" }, // which some lists deny
	               { "224.0.0.1", "ff02::1" },
	               { "169.254.0.1", "fe80::1" },
	               [FIRST_VIP] = { "203.0.113.1", "2001:db8::203.0.113.1" },
	               { "203.0.113.2", "2001:db8::203.0.113.2" },
	               { "203.0.113.3", "2001:db8::203.0.113.3" },
	               { "203.0.113.6", "2001:db8::203.0.113.6" },
	               { "203.0.113.7", "2001:db8::203.0.113.7" },
	               { "203.0.113.11", "2001:db8::203.0.113.11" } },
	.ports = { 80, 81, 82, 40000, 40001, 0, PIN_PORT, PATH_PORT },
};

static struct rig rig;
static struct fixture *mux;
static struct mux_cache *cache;

// The scalar path would cut a large frame. So it gets the frame as one packet, and only the mark may differ.
static void compare_carried(struct step *step, struct test_frame *out)
{
	struct test_frame of_scalar = step->frame;
	const bool is_large = step->context.gso_size != 0;
	mux->worker.settings.mtu = is_large ? MUX_MTU : STEP_MTU;
	if (!mux_rig_process(&of_scalar, mux))
		rig_fail("only the filters forward", &step->frame);
	mux->worker.settings.mtu = STEP_MTU;
	if (is_large && !test_is_ip6(&of_scalar)) {
		struct ip4_header *outer = (struct ip4_header *)(test_data(&of_scalar) + ETH_BYTES);
		CHECK((be16_to(outer->id) & ENCAP_PASSED_PIN) == 0);
		outer->id = be16_from(ENCAP_COUNTED);
		outer->checksum = 0;
		outer->checksum = checksum_compute(outer, sizeof *outer);
		REACHED("a large frame that is carried");
	}
	rig_assert_equal(&of_scalar, out, &step->frame);
	step_check_segments(step, out);
	CHECK(rig.last.target.is_routed || memcmp(test_data(out), &RIG_GATEWAY_MAC, MAC_BYTES) == 0);
}

// A fragment without its first one waits at the mux.
static uint64_t count_strays(const struct mux_counters *c)
{
	const uint64_t n_fragments = c->drops[DROP_FRAGMENT] + c->drops[DROP_FRAGMENT_OVERLAP] + c->fragments_held;
	return c->drops[DROP_NO_ENDPOINT] + c->drops[DROP_SNAT_NO_LEASE] + n_fragments;
}

static void check_dropped(struct step *step)
{
	struct test_frame of_scalar = step->frame;
	const struct mux_counters before = mux->worker.counters;
	(void)mux_rig_process(&of_scalar, mux);
	if (mux->worker.counters.drops[DROP_ACCESS_DENIED] != before.drops[DROP_ACCESS_DENIED])
		REACHED("a frame that is denied");
	else if (count_strays(&mux->worker.counters) != count_strays(&before))
		REACHED("a stray that is dropped");
	else
		rig_fail("only the filters drop", &step->frame);
}

static void run_frame(struct step *step)
{
	const uint64_t n_carried = rig_count_carried(&rig);
	const uint64_t n_impostors = filter_set_read_impostors(&rig.filter_set).n_frames;
	const uint64_t n_pin_hits = mux->worker.counters.pin_hits;
	const unsigned n_by_xdp = rig.n_by_xdp;
	struct test_frame out = step_run(step, &rig);
	if (rig_count_carried(&rig) != n_carried) {
		compare_carried(step, &out);
		if (rig.n_by_xdp != n_by_xdp)
			REACHED("a frame that XDP sends");
		else
			CHECK(rig.last.skb.tc_index == RIG_SENT);
		if (mux->worker.counters.pin_hits != n_pin_hits)
			REACHED("a frame that follows a pin");
		return;
	}
	if (step->choices.action == FILTER_EGRESS && frame_ether_type(test_data(&out)) == be16_from(ETHER_ARP))
		return;
	rig_assert_untouched(&out, &step->frame);
	if (rig.verdict == TC_ACT_SHOT && filter_set_read_impostors(&rig.filter_set).n_frames == n_impostors)
		check_dropped(step);
	if (rig.last.target.ifindex == RIG_PORT_PEER && !step->choices.skips_worker)
		rig_hand_back(&rig, &out);
}

// NULL: the step's frame goes to no VIP.
static const struct vip_config *vip_of(const struct step_choices *c)
{
	const struct ip_addr addr = test_addr(site.addresses[c->dst % STEP_ADDRESSES][c->family % 2]);
	return store_lookup_vip(&mux->store, &addr);
}

static void pin_flow(struct step *step)
{
	const struct vip_config *vip = vip_of(&step->choices);
	if (vip == NULL)
		return;
	const struct endpoint *e = &vip->endpoints[step->choices.ports % STEP_PORTS % vip->n_endpoints];
	mux_rig_pin(mux, &step->frame, e->dips[step->choices.numbers % e->n_dips].dip);
}

static void give_vip_to_machine(const struct step_choices *c)
{
	const struct vip_config *vip = vip_of(c);
	struct takeover takeovers[4] = { { .state = TAKEOVER_DONE }, { .has_served = c->flags % 2 } };
	if (vip != NULL)
		CHECK(filter_set_put_overlap(&rig.filter_set, &vip->vip, vip, takeovers));
}

static void run_step(struct step *step)
{
	rig.path = step->choices.action < 128 ? RIG_XDP : RIG_TC;
	step->choices.action %= ACTIONS;
	switch (step->choices.action) {
	case WARM: rig_warm(&rig, step->frame); break;
	case PIN: pin_flow(step); break;
	case SWEEP: rig_advance(&rig, CACHE_SWEEP_US); break;
	case WAIT: rig.machine.now_ns += step->choices.size * 250000000ull; break;
	case SPREAD_SOURCES:
		mux->worker.spreads_sources = true;
		flow_cache_review(rig.cache);
		break;
	case OVERLAP: give_vip_to_machine(&step->choices); break;
	case CHANGE_MACHINE: step_change_machine(step, &site, &rig); break;
	default: run_frame(step); break;
	}
	mux_cache_update(cache);
}

static void create_mux(void)
{
	unsigned seed = 4711;
	rig_load(&rig, NATIVE_MUX, MUX_ADDRESS, MUX_ADDRESS6);
	mux = mux_rig_create(&rig);
	mux->worker.settings.mtu = STEP_MTU;
	mux_rig_add_random_site(mux, &seed);
}

static void reset_mux(void)
{
	const struct pin_stamps stamps = mux->stamps;
	memset(mux->pins.sets, 0, mux->pins.n_sets * sizeof *mux->pins.sets);
	pins_init(&mux->pins, RIG_PINS, mux->pins.sets);
	mux->stamps = stamps;
	mux->worker.spreads_sources = false;
	mux->worker.now = mono_add_us(mux->worker.now, FRAGMENT_TIMEOUT_US);
	rig_reset(&rig);
	for (int i = FIRST_VIP; i < STEP_ADDRESSES; i++) {
		rig_put(&rig, ADDRESS_SET_VIPS, site.addresses[i][0]);
		rig_put(&rig, ADDRESS_SET_VIPS, site.addresses[i][1]);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct steps steps = { &site, data, size, 0 };
	if (mux == NULL)
		create_mux();
	reset_mux();
	cache = mux_rig_start(&rig, mux);
	for (struct step step; steps_next(&steps, &step);)
		run_step(&step);
	mux_cache_destroy(cache);
	return 0;
}
