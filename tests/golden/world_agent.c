// The agent's fixture (tests/unit/hostagent/fixture.h): host1 at 10.0.0.21, with the VMs 10.1.1.11 (vm0) and 10.1.1.12
// (vm1). With `set ip6`, 2001:db8::a:b:c:d stands for a.b.c.d.
//
// A Fastpath message that reaches its recipient is `consumed`. Each message that the agent sends has its own `out`
// line.
#include <stdio.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "tests/golden/table.h"
#include "tests/unit/hostagent/fixture.h"

#define N_FLOWS 256

struct agent_world {
	struct agent_fixture f;
	struct test_frame held[AGENT_FRAGMENT_SLOTS];
};

static void *create(void)
{
	struct agent_world *w = memory_array(1, sizeof *w);
	CHECK(w != NULL);
	fixture_init(&w->f, N_FLOWS);
	w->f.agent.port_is_open[0] = w->f.agent.port_is_open[1] = true;
	return w;
}

static void destroy(void *world)
{
	struct agent_world *w = world;
	fixture_fini(&w->f);
	memory_free(w);
}

// Both hosts of a connection are in the prefixes; the agent's own messages count from 1.
static void allow_fastpath(struct agent_fixture *f)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	c.settings.fastpath_is_on = true;
	c.settings.n_fastpath = 2;
	c.settings.fastpath[0] = (struct ip_prefix){ .addr = test_addr("203.0.113.0"), .bits = 24 };
	c.settings.fastpath[1] = (struct ip_prefix){ .addr = test_addr("2001:db8::203:0:0:0"), .bits = 96 };
	fixture_change(f, c);
	fixture_change(f, fixture_keys());
	if (f->agent.fastpath != NULL)
		return;
	f->agent.fastpath = fastpath_create(N_FLOWS, 0);
	CHECK(f->agent.fastpath != NULL);
	f->agent.fastpath->last_count = 0;
	agent_set_now(&f->agent, f->agent.now);
}

static void forbid_fastpath(struct agent_fixture *f)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	fixture_change(f, c);
}

static void put_services(struct agent_fixture *f, const char *addr, const char *dip)
{
	struct vip_config *vip = test_empty_vip(addr);
	(void)test_add_endpoint(vip, IP_PROTO_TCP, 5000, 5999, dip, 0);
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 16000, 16999, dip, 0);
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 69, 0, dip, 6969);
	test_add_endpoint(vip, IP_PROTO_UDP, 3478, 0, dip, 3478)->answers_from_one_port = true;
	fixture_change(f, test_put_valid_vip(vip));
}

static void put_whole(struct agent_fixture *f, const char *addr, bool as_is)
{
	struct vip_config *vip = test_empty_vip(addr);
	vip->vm = (struct vip_vm){ .dip = test_addr("10.1.1.11"), .as_is = as_is };
	fixture_change(f, test_put_valid_vip(vip));
}

static bool set_walls(struct agent_fixture *f, const char *words)
{
	char first[NAME_BYTES];
	char second[NAME_BYTES];
	char rest[256] = "";
	uint16_t port;
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f->store.settings };
	if (strcmp(words, "closed") == 0) {
		fixture_close_walls(f);
	} else if (sscanf(words, "close %63s", first) == 1) {
		CHECK(ip_prefix_parse(first, &c.settings.closed[c.settings.n_closed++], NULL) == 0);
		fixture_change(f, c);
	} else if (sscanf(words, "open %255[^\n]", rest) == 1) {
		c.settings.open[c.settings.n_open++].traffic = test_rule(rest).traffic;
		fixture_change(f, c);
	} else if (sscanf(words, "block %255[^\n]", rest) == 1) {
		fixture_change(f, test_put_blocked(&c.settings, rest));
	} else if (sscanf(words, "exempt %63s %63s %255[^\n]", first, second, rest) == 3) {
		fixture_change(f, test_with_exemption(test_put_policy(first, second, ""), test_rule(rest).traffic));
	} else if (sscanf(words, "group %63s %63s %255[^\n]", first, second, rest) >= 2) {
		fixture_change(f, test_put_group(first, second, rest));
	} else if (sscanf(words, "dip %63s %63s %255[^\n]", first, second, rest) >= 2) {
		fixture_change(f, test_put_policy(first, second, rest));
	} else if (sscanf(words, "list %63s %hu %63s %255s", first, &port, second, rest) == 4) {
		fixture_add_access(f, first, port, rest, strcmp(second, "allow") == 0);
	} else {
		return false;
	}
	return true;
}

// "snat": the VIPs with SNAT, and one port of the first leased to the first VM, so that what it gets can be written down.
static bool set(void *world, const char *words)
{
	struct agent_fixture *f = &((struct agent_world *)world)->f;
	unsigned seconds;
	if (strcmp(words, "snat") == 0) {
		fixture_add_snat(f, NULL);
		fixture_lease(f, "203.0.113.20", "10.1.1.11", 2048, 8, 1);
	} else if (strcmp(words, "ip6") == 0) {
		fixture_add_ip6(f);
	} else if (strcmp(words, "snat6") == 0) {
		fixture_add_snat(f, NULL);
		fixture_add_snat6(f, NULL);
		fixture_lease(f, fixture_ip6("203.0.113.20"), fixture_ip6("10.1.1.11"), 2048, 8, 1);
	} else if (strcmp(words, "fastpath") == 0) {
		allow_fastpath(f);
	} else if (strcmp(words, "fastpath off") == 0) {
		forbid_fastpath(f);
	} else if (strcmp(words, "services") == 0) {
		put_services(f, "203.0.113.40", "10.1.1.11");
	} else if (strcmp(words, "services6") == 0) {
		fixture_add_ip6(f);
		put_services(f, fixture_ip6("203.0.113.40"), fixture_ip6("10.1.1.11"));
	} else if (strcmp(words, "whole") == 0) {
		put_whole(f, "203.0.113.50", false);
		put_whole(f, "203.0.113.51", true);
	} else if (strncmp(words, "as_is ", 6) == 0) {
		fixture_change(f, test_put_valid_vip(fixture_as_is(words + 6)));
	} else if (strcmp(words, "dhcp off") == 0) {
		struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f->store.settings };
		c.settings.dhcp_is_off = true;
		fixture_change(f, c);
	} else if (strcmp(words, "shared") == 0) {
		fixture_share(f);
	} else if (strcmp(words, "via") == 0) {
		fixture_add_vias(f);
	} else if (sscanf(words, "pass %u", &seconds) == 1) {
		fixture_pass(f, seconds);
	} else if (strcmp(words, "vm0 closed") == 0) {
		f->agent.port_is_open[0] = false;
	} else if (strcmp(words, "proxy arp") == 0) {
		f->agent.settings.proxy_arp = true;
	} else {
		return set_walls(f, words);
	}
	return true;
}

static bool vm_port(const struct mac *vm, bool is_out, struct notation_port *ret_port)
{
	*ret_port = is_out ? (struct notation_port){ .from = FIXTURE_GATEWAY_MAC, .to = *vm }
	                   : (struct notation_port){ .from = *vm, .to = FIXTURE_GATEWAY_MAC };
	return true;
}

static bool port(const char *name, bool is_out, struct notation_port *ret_port)
{
	if (strcmp(name, "vm0") == 0)
		return vm_port(&FIXTURE_VM1_MAC, is_out, ret_port);
	if (strcmp(name, "vm1") == 0)
		return vm_port(&FIXTURE_VM2_MAC, is_out, ret_port);
	if (strcmp(name, "vm2") == 0) // the machine itself
		return vm_port(&TEST_MAC_B, is_out, ret_port);
	if (strcmp(name, "uplink") == 0 && is_out)
		*ret_port = (struct notation_port){ .from = TEST_MAC_B, .to = TEST_MAC_A };
	else if (strcmp(name, "uplink") == 0 || (is_out && strcmp(name, "tap") == 0))
		*ret_port = (struct notation_port){ .from = TEST_MAC_A, .to = TEST_MAC_B };
	else
		return false;
	return true;
}

static const char *outcome(const struct agent_packet *p, struct test_frame *ret_out)
{
	static __thread char text[64];
	if (p->verdict == AGENT_DROP && p->reason == DROP_NONE)
		return "consumed";
	if (p->verdict == AGENT_DROP) {
		(void)text_format(text, sizeof text, "drop %s", drop_reason_name(p->reason));
		return text;
	}
	if (p->verdict == AGENT_HOLD || p->verdict == AGENT_HOLD_FRAGMENT)
		return "hold";
	ret_out->offset = TEST_HEADROOM;
	ret_out->len = p->len;
	CHECK(p->len <= TEST_FRAME_BYTES);
	memcpy(test_data(ret_out), p->frame, p->len);
	if (p->verdict == AGENT_TO_VM) {
		(void)text_format(text, sizeof text, "vm%u", p->port);
		return text;
	}
	return p->verdict == AGENT_TO_TAP ? "tap" : "uplink";
}

static const char *send(void *world, const char *name, struct test_frame *frame, struct test_frame *ret_out)
{
	struct agent_world *w = world;
	struct agent_packet p = strcmp(name, "uplink") == 0 ? fixture_inbound(&w->f, frame)
	                                                    : fixture_outbound(&w->f, (uint16_t)(name[2] - '0'), frame);
	if (p.verdict == AGENT_HOLD_FRAGMENT) {
		w->held[p.hold_slot] = *frame;
		w->f.held[p.hold_slot].frame = test_data(&w->held[p.hold_slot]);
	}
	return outcome(&p, ret_out);
}

static const char *next(void *world, struct test_frame *ret_out)
{
	struct agent_world *w = world;
	struct agent_packet p;
	ret_out->offset = TEST_HEADROOM;
	ret_out->len = agent_next_message(&w->f.agent, test_data(ret_out), NULL);
	if (ret_out->len > 0)
		return "uplink";
	return fixture_next_fragment(&w->f, &p) ? outcome(&p, ret_out) : NULL;
}

const struct golden_world golden_world = {
	.name = "agent", .create = create, .destroy = destroy, .set = set, .port = port, .send = send, .next = next
};
