// Any frames from a peer, or from the router, through a mux's filter and then an agent's (steps.h). No frame may open a
// flow without a tunnel. A mux lets no frame skip it before a confirmation has come, and no filter breaks a checksum.
#include "tests/fuzz/filters/steps.h"
#include "tests/fuzz/reached.h"
#include "tests/unit/common/bpf/peers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define OWN "10.0.0.21"
#define OWN6 "2001:db8::21"

enum { BY_MAC = 0xa740 }; // as in common/bpf/lib/hooks.h

static const struct step_site site = {
	.addresses = { { OWN, OWN6 },
	               { "10.0.0.31", "2001:db8::31" },
	               { "198.51.100.1", "2001:db8:c::1" },
	               { "203.0.113.70", "2001:db8:5::70" } },
	.ports = { 80, 40000 },
};

static struct rig mux, agent;
static bool has_seen_notice;

static void prepare(struct rig *r, enum native_role role)
{
	if (r->filters == nullptr)
		rig_load(r, role, OWN, OWN6);
	rig_reset(r);
	r->filter_set.macs.digest = 0;
	if (role == NATIVE_MUX)
		memset(r->filter_set.macs.paths, 0, MAC_PATH_SETS * sizeof(struct mac_path_set));
	r->filter_set.cache.head->until_ns = UINT64_MAX;
	peers_set_one(&r->filter_set.macs,
	              peers_node("peer", site.addresses[1][0], site.addresses[1][1], (struct mac){ { 2, 1 } }));
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
		rig_put(r, ADDRESS_SET_VIPS, site.addresses[3][is_ip6]);
}

static void run_step(struct step *step)
{
	step->choices.action = FILTER_INGRESS;
	step->context.tc_index = 0;
	mux.machine.now_ns = agent.machine.now_ns += step->choices.size * 10000000ull;
	struct test_frame out = step_run(step, &mux);
	rig_assert_untouched(&out, &step->frame);
	has_seen_notice |= mux.verdict == TC_ACT_SHOT && step->choices.tunnel + step->choices.n_patches != 0;
	if (mux.last.skb.tc_index == BY_MAC) {
		CHECK(has_seen_notice);
		REACHED("a segment that skips the mux");
	}
	step->context.tc_index = mux.last.skb.tc_index;
	out = step_run(step, &agent);
	CHECK(rig_count_carried(&agent) == 0);
	if (step->is_well_formed && !test_checksums_ok(test_data(&out), out.len, nullptr))
		rig_fail("the filters have broken a checksum", &step->frame);
	if (out.len > step->frame.len)
		REACHED("a segment that gets its tunnel at the server");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct step_site whole = site;
	for (int i = 4; i < STEP_ADDRESSES; i++)
		memcpy(whole.addresses[i], site.addresses[i % 4], sizeof whole.addresses[i]);
	struct steps steps = { &whole, data, size, 0 };
	struct step step;
	prepare(&mux, NATIVE_MUX);
	prepare(&agent, NATIVE_AGENT);
	has_seen_notice = false;
	while (steps_next(&steps, &step))
		run_step(&step);
	return 0;
}
