// Any frames through an agent's filters and its worker, between changes of its cache and its machine (steps.h). The
// scalar path must agree with each frame that the cache carries. The filters may change another IP packet only for a
// hairpin, an alias, a remap or an answer, and must keep its checksums right.
#include "common/packet/ethernet.h"
#include "common/packet/signed/path_probe.h"
#include "hostagent/core/chain/mark.h"
#include "tests/fuzz/filters/steps.h"
#include "tests/fuzz/hostagent/saved.h"
#include "tests/fuzz/reached.h"
#include "tests/unit/hostagent/bpf/agent_rig.h"
#include "tests/unit/common/bpf/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

// The first actions run the filters up to FILTER_OTHER_EGRESS. The corpus depends on these numbers.
enum step_action { WARM = 7, SWEEP, WAIT, REVIEW, ADD_TABLES, SET_FLAGS, CHANGE_MACHINE, FROM_VM_INTERFACE, ACTIONS };

#define AS_IS_VIP "203.0.113.71"
#define DENIED "198.51.100.3"
#define EARLIER_OWNER "10.1.2.11"

static const struct step_site site = {
	.addresses = { { MACHINE, "2001:db8::10:0:0:21" },
	               { MUX, "2001:db8::10:0:0:31" },
	               { "198.51.100.1", "2001:db8::198:51:100:1" },
	               { DENIED, "2001:db8::198:51:100:3" },
	               { VIP, "2001:db8::203:0:113:70" },
	               { AS_IS_VIP, "2001:db8::203:0:113:71" },
	               { VM, "2001:db8::10:1:1:11" },
	               { EARLIER_OWNER, "2001:db8::10:1:2:11" }, // another host's VM
	               { "10.244.0.5", "fd00:244::5" }, // a pod
	               { RIG_HAIRPIN, RIG_HAIRPIN6 },
	               { FIXTURE_PROBE_ADDRESS, FIXTURE_PROBE_ADDRESS6 },
	               { "224.0.0.1", "ff02::1" } },
	.ports = { 80, 8080, 53, 5353, 40000, 40001, 0, PATH_PORT },
	.vm = 6,
};

static struct rig rig;
static struct agent_fixture agent;
static bool has_diverged; // in a known way, so the worker is no oracle for the rest of the input
static bool has_remapped;

static bool is_from_machine(const struct step *step)
{
	return step->choices.action == FILTER_EGRESS || step->choices.action == FILTER_OTHER_EGRESS;
}

static bool is_from_vm(const struct step *step)
{
	return step->choices.action == FILTER_FROM_VM;
}

// The worker never sees an alias.
static bool may_have_alias(const struct step *step)
{
	return is_from_machine(step) && rig.filter_set.replies.aliases_fd != 0;
}

static bool may_change(struct step *step)
{
	const uint16_t type = be16_to(frame_ether_type(test_data(&step->frame)));
	if (is_from_vm(step) && rig.verdict == TC_ACT_REDIRECT && !rig.last.target.is_ingress) // an answer to ARP or ND
		return true;
	if (step->choices.action == FILTER_DELIVER && rig.last.target.ifindex == RIG_MACHINE_PEER) // one for a socket
		return true;
	if (type == ETHER_ARP)
		return step->choices.action == FILTER_EGRESS;
	if (type == CACHE_REQUEST_TYPE)
		return step->choices.action == FILTER_SEND;
	return rig.verdict == TC_ACT_OK || may_have_alias(step) || has_remapped;
}

// While the worker is away, the filters deliver a segment that has taken a detour (docs/internals/flow-cache.md).
static bool is_detour(struct test_frame *in)
{
	const bool is_ip6 = frame_ether_type(test_data(in)) == be16_from(ETHER_IP6);
	return chain_is_detour(load16(test_data(in) + ETH_BYTES + (is_ip6 ? 2 : 4)));
}

static bool is_for_vm(struct test_frame *frame)
{
	struct capture_headers h;
	capture_read_headers(test_data(frame), frame->len, &h);
	return h.n > 0 && agent_config_lookup_dip(agent.config, reach_ref_of(&agent.agent, h.ends[0].dst)) == 0;
}

// ---- Steps ----

// The scalar path gets the frame before the worker reads its record, and a large frame as one packet.
static void compare_carried(struct step *step, struct test_frame *out)
{
	struct test_frame of_scalar = step->frame;
	agent.agent.uplink_mtu = step->context.gso_size != 0 ? TEST_FRAME_BYTES : STEP_MTU;
	const bool is_reply = is_from_machine(step) || is_from_vm(step);
	agent_rig_serves_vm = is_reply ? is_from_vm(step) : mac_equal((struct mac *)test_data(out), &FIXTURE_VM1_MAC);
	const bool passes = agent_rig_process(&agent, &of_scalar, is_reply);
	agent.agent.uplink_mtu = STEP_MTU;
	if (!is_reply && !passes)
		has_diverged = is_detour(&step->frame);
	if (has_diverged)
		return;
	if (!passes)
		rig_fail("only the filters forward", &step->frame);
	rig_assert_equal(&of_scalar, out, &step->frame);
	if (is_from_vm(step))
		REACHED("a VM's packet that is carried");
	else if (agent_rig_serves_vm)
		REACHED("a packet that is carried to a VM");
	else if (is_from_machine(step))
		REACHED("a reply that is carried");
	else if (step->context.gso_size != 0)
		REACHED("a large frame that is unwrapped");
}

static void run_frame(struct step *step)
{
	const uint64_t n_carried = rig_count_carried(&rig);
	struct test_frame out = step_run(step, &rig);
	has_remapped |= rig.filter_set.cache.control->n_remaps != 0;
	has_diverged |= has_remapped;
	if (step->is_well_formed && !test_checksums_ok(test_data(&out), out.len, NULL))
		rig_fail("the filters have broken a checksum", &step->frame);
	if (rig.last.skb.tc_index == RIG_HAS_ALIAS && step->context.tc_index != RIG_HAS_ALIAS)
		REACHED("a reply that gets its alias back");
	if (rig_count_carried(&rig) != n_carried) {
		if (is_from_vm(step) && (step->context.ifindex != RIG_VM_LINK || step->choices.macs >> 4 != 0))
			rig_fail("the filters carry the frame of another interface or MAC address", &step->frame);
		step_check_segments(step, &out);
		if (!step->choices.skips_worker && !may_have_alias(step) && !has_diverged)
			compare_carried(step, &out);
		record_sync_catch_up(&agent.agent);
		return;
	}
	if (!may_change(step))
		rig_assert_untouched(&out, &step->frame);
	const uint32_t to = rig.last.target.ifindex;
	agent_rig_serves_vm = is_from_vm(step) || (to == RIG_PORT_PEER && is_for_vm(&out));
	if (!step->choices.skips_worker && (is_from_vm(step) || to == RIG_PORT_PEER || to == RIG_MACHINE_PEER))
		(void)agent_rig_receive(&rig, &agent, &out, is_from_vm(step) || to == RIG_MACHINE_PEER);
}

// The step's choice of a source MAC says whether the VM uses its own.
static void run_vm_frame(struct step *step)
{
	step->choices.action = FILTER_FROM_VM;
	memcpy(test_data(&step->frame) + MAC_BYTES, step->choices.macs >> 4 == 0 ? &FIXTURE_VM1_MAC : &FIXTURE_VM2_MAC,
	       MAC_BYTES);
	run_frame(step);
}

static void add_tables(bool is_for_aliases)
{
	struct reply_tables *tables = &rig.filter_set.replies;
	if (is_for_aliases) {
		CHECK(reply_tables_expect_aliases(tables, NULL) == 0);
		return;
	}
	const uint32_t now = record_tick(rig.machine.now_ns);
	for (uint32_t slot = 0; slot < RECORD_SLOTS; slot++)
		if (tables->records.small->slots[slot].until == 0)
			tables->records.small->slots[slot].until = now;
	CHECK(reply_tables_grow(tables, now, NULL) == 0 && tables->has_grown);
}

static void run_step(struct step *step)
{
	const struct step_choices *c = &step->choices;
	step->choices.action %= ACTIONS;
	switch (c->action) {
	case WARM:
		test_cache_show(rig.cache, step->frame, c->tunnel != 0 ? CACHE_UNWRAP : CACHE_REPLY, CACHE_HOT_PACKETS);
		break;
	case SWEEP: agent_rig_sweep(&rig, &agent); break;
	case WAIT: rig.machine.now_ns += c->size * 250000000ull; break;
	case REVIEW: flow_cache_review(rig.cache); break;
	case ADD_TABLES: add_tables(c->flags % 2); break;
	case SET_FLAGS: rig_update_map(&rig, "ignores_source", &(uint32_t){ 0 }, &(uint32_t){ c->flags & 2 }); break;
	case CHANGE_MACHINE: step_change_machine(step, &site, &rig); break;
	case FROM_VM_INTERFACE: run_vm_frame(step); break;
	default: run_frame(step); break;
	}
}

static const char *of_family(const char *ip4, bool is_ip6)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void add_as_is_vip(bool is_ip6)
{
	struct vip_config *vip = test_empty_vip(of_family(AS_IS_VIP, is_ip6));
	test_add_endpoint(vip, IP_PROTO_TCP, 80, 0, of_family(MACHINE, is_ip6), 80)->as_is = true;
	test_add_endpoint(vip, IP_PROTO_UDP, 53, 0, of_family(MACHINE, is_ip6), 53)->as_is = true;
	// These share their backend's ports with the other VIP.
	(void)test_add_endpoint(vip, IP_PROTO_TCP, 8080, 0, of_family(MACHINE, is_ip6), 8080);
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 5353, 0, of_family(MACHINE, is_ip6), 5353);
	(void)test_add_endpoint(vip, IP_PROTO_TCP, 40001, 0, of_family(VM, is_ip6), 8080);
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 40001, 0, of_family(VM, is_ip6), 5353);
	fixture_change(&agent, test_put_valid_vip(vip));
	const char *const owners[] = { is_ip6 ? "2001:db8::10:1:2:11 2001:db8::10:0:0:21" : EARLIER_OWNER " " MACHINE,
		                           of_family(MACHINE, is_ip6), NULL };
	fixture_change(&agent, fixture_two_histories(of_family(AS_IS_VIP, is_ip6), owners, owners));
}

static void create_agent(void)
{
	rig_load(&rig, NATIVE_AGENT, MACHINE, fixture_ip6(MACHINE));
	saved_begin();
	fixture_init(&agent, 1024);
	fixture_share(&agent);
	fixture_change(&agent, fixture_cluster());
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		add_as_is_vip(is_ip6);
		fixture_add_access(&agent, of_family(VIP, is_ip6), 80, of_family(DENIED, is_ip6), false);
	}
	agent.agent.uplink_mtu = STEP_MTU;
	saved_end();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct agent_fixture as_new;
	struct steps steps = { &site, data, size, 0 };
	if (as_new.host == NULL) {
		create_agent();
		as_new = agent;
	}
	saved_restore();
	agent = as_new;
	has_diverged = has_remapped = false;
	rig_reset(&rig);
	agent_rig_start(&rig, &agent);
	agent_rig_link_vm(&rig, &agent);
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		rig_put(&rig, ADDRESS_SET_VIPS, of_family(AS_IS_VIP, is_ip6));
		rig_put(&rig, ADDRESS_SET_ADDRESSES, of_family("10.1.1.12", is_ip6));
	}
	for (struct step step; steps_next(&steps, &step);)
		run_step(&step);
	fixture_check_meters(&agent.agent);
	agent_rig_stop(&rig, &agent);
	return 0;
}
