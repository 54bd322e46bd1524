#include "tests/unit/hostagent/bpf/agent_rig.h"

#include "common/base/check.h"
#include "common/io/os/clock.h"

bool agent_rig_serves_vm;

void agent_rig_link_vm(struct rig *r, struct agent_fixture *f)
{
	f->agent.port_is_open[0] = true;
	f->agent.links[0] = (struct vm_link){ RIG_VM_LINK, .is_veth = true };
	rig_put(r, ADDRESS_SET_ADDRESSES, VM);
	rig_put(r, ADDRESS_SET_ADDRESSES, fixture_ip6(VM));
}

void agent_rig_start(struct rig *r, struct agent_fixture *f)
{
	rig_put(r, ADDRESS_SET_MUXES, MUX);
	rig_put(r, ADDRESS_SET_MUXES, fixture_ip6(MUX));
	rig_put(r, ADDRESS_SET_VIPS, VIP);
	rig_put(r, ADDRESS_SET_VIPS, fixture_ip6(VIP));
	CHECK(agent_cache_create(&f->agent, &r->filter_set.cache));
	r->cache = f->agent.cache;
	agent_rig_sweep(r, f);
}

void agent_rig_stop(struct rig *r, struct agent_fixture *f)
{
	flow_cache_destroy(r->cache);
	f->agent.cache = NULL;
}

void agent_rig_set_clock(struct rig *r, const struct agent_fixture *f)
{
	const uint64_t now_ns = r->filters != NULL ? r->machine.now_ns : clock_us(CLOCK_BOOTTIME) * 1000;
	r->filter_set.cache.control->boottime_offset_ns = f->agent.now.us * 1000 - now_ns;
}

void agent_rig_sweep(struct rig *r, struct agent_fixture *f)
{
	record_sync_catch_up(&f->agent);
	rig_advance(r, CACHE_SWEEP_US);
	agent_cache_update(&f->agent);
}

bool agent_rig_process(struct agent_fixture *f, struct test_frame *frame, bool is_reply)
{
	const uint16_t port = agent_rig_serves_vm ? 0 : f->config->machine_port;
	memcpy(test_data(frame), is_reply ? &FIXTURE_GATEWAY_MAC : &f->agent.settings.uplink_mac, MAC_BYTES);
	if (is_reply)
		memcpy(test_data(frame) + MAC_BYTES, &f->config->ports[port].mac, MAC_BYTES);
	const struct agent_packet p = is_reply ? fixture_outbound(f, port, frame) : fixture_inbound(f, frame);
	const bool is_delivered = p.verdict == AGENT_TO_VM && p.port == port;
	if (f->agent.cache != NULL)
		services_on_delivered(&f->agent, &p);
	frame->offset = (uint32_t)(p.frame - frame->buf);
	frame->len = p.len;
	return is_reply ? p.verdict == AGENT_TO_UPLINK : is_delivered;
}

bool agent_rig_receive(struct rig *r, struct agent_fixture *f, struct test_frame *frame, bool is_reply)
{
	r->action = is_reply ? CACHE_REPLY : CACHE_UNWRAP;
	news_on_frame(&f->agent, test_data(frame), frame->len, r->action);
	flow_cache_on_sent(r->cache);
	if (!agent_rig_process(f, frame, is_reply))
		return false;
	r->serves_vm = agent_rig_serves_vm;
	const bool has_permit = (test_data(frame)[MAC_BYTES] & 1) != 0;
	if (!is_reply && (has_permit || !r->serves_vm))
		rig_deliver(r, *frame);
	return true;
}
