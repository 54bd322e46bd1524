// A VM that looks up 10,000 names a minute, each by a socket of its own, with the default settings of SNAT: the agent's code on a virtual clock, with
// managers that answer after 10 ms, as they grant ports to a DIP (docs/guides/snat.md).
#include <stdio.h>

#include "common/base/hash.h"
#include "hostagent/core/snat/snat.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define VIP "203.0.113.20"
#define VM "10.1.1.12"
#define STEP_US 6000u // one look-up: 10,000 a minute
#define TEND_US 60000u
#define ANSWER_US 12000u // of managers
#define N_LOOK_UPS 50000u // five minutes, which is how long a port would rest that is no look-up's
#define N_FLOWS 65536u
#define N_RANGES ((65536u - 1024u) / 8)
#define FIRST_LOCAL_PORT 32768u // as Linux has them
#define N_LOCAL_PORTS 28232u

struct look_ups {
	const char *what;
	uint32_t n_resolvers;
	uint32_t n_questions; // of one socket, at once
	uint32_t lost_percent; // of answers
	uint32_t most_ports; // that may be in use in the end
	bool is_ip6;
};

struct world {
	struct agent_fixture f;
	const struct look_ups *l;
	uint64_t now_us;
	uint32_t n_leased; // ranges, one after the other
	uint64_t asked_us; // 0: nothing is asked for
	uint64_t seq;
	uint32_t n_wanted;
	const char *vip;
	const char *vm;
	const char *resolvers[3];
};

static const struct snat_policy defaults = {
	.range_size = 8, .first_port = 1024, .prealloc_ports = 160, .max_ports_per_dip = 16384, .idle_s = 120
};

static void lease(struct world *w, uint32_t n_ranges)
{
	for (; n_ranges > 0 && w->n_leased < N_RANGES; n_ranges--, w->n_leased++)
		fixture_lease(&w->f, w->vip, w->vm, (uint16_t)(1024 + 8 * w->n_leased), 8, w->n_leased + 1);
}

// No request gets more than its DIP has already, or a sixteenth of what is left.
static void managers_answer(struct world *w)
{
	struct snat_report r;
	while (agent_snat_next_report(&w->f.agent, &r))
		if (r.kind == SNAT_REPORT_WANTED) {
			w->asked_us = w->now_us;
			w->seq = r.seq;
			w->n_wanted = r.n_wanted / 8;
		}
	if (w->asked_us == 0 || w->now_us - w->asked_us < ANSWER_US)
		return;
	uint32_t n_left = (N_RANGES - w->n_leased) / 16;
	uint32_t most = n_left > w->n_leased ? n_left : w->n_leased;
	lease(w, w->n_wanted < most ? w->n_wanted : most);
	fixture_answer(&w->f, w->vm, w->seq, 0);
	w->asked_us = 0;
}

static void pass(struct world *w)
{
	w->now_us += STEP_US;
	const struct mono_time now = mono_from_us(w->now_us);
	agent_set_now(&w->f.agent, now);
	if (w->now_us % TEND_US == 0) {
		agent_expire_flows(&w->f.agent, now, TEND_US);
		agent_snat_tend(&w->f.agent, now, TEND_US);
	}
	managers_answer(w);
}

static void look_up(struct world *w, uint32_t number)
{
	const uint64_t random = hash_mix64(number + 1);
	const char *resolver = w->resolvers[number % w->l->n_resolvers];
	const uint16_t port = (uint16_t)(FIRST_LOCAL_PORT + random % N_LOCAL_PORTS);
	const uint32_t l4_off = ETH_BYTES + (w->l->is_ip6 ? IP6_BYTES : IP4_BYTES);
	struct test_tuple question = vm_tuple(VM, port, resolver, 53);
	question.src = w->vm;
	uint16_t vip_port = 0;
	for (uint32_t i = 0; i < w->l->n_questions; i++) {
		struct test_frame frame = test_udp(&question, "question", 8);
		struct agent_packet p = fixture_outbound(&w->f, 1, &frame);
		ck_assert_msg(p.verdict == AGENT_TO_UPLINK, "%s: look-up %u found no port", w->l->what, number);
		vip_port = be16_to(load16(p.frame + l4_off));
	}
	if ((random >> 32) % 100 < w->l->lost_percent)
		return;
	struct test_tuple answer = { .src = resolver, .dst = w->vip, .src_port = 53, .dst_port = vip_port };
	for (uint32_t i = 0; i < w->l->n_questions; i++) {
		struct test_frame inner = test_udp(&answer, "answer", 6);
		struct test_frame frame =
			fixture_encapsulate(w->l->is_ip6 ? fixture_ip6("10.0.0.31") : "10.0.0.31", w->vm, &inner);
		ck_assert_int_eq(fixture_inbound(&w->f, &frame).verdict, AGENT_TO_VM);
	}
}

static const char *keep(const char *ip4, bool is_ip6, char *buf, size_t size)
{
	snprintf(buf, size, "%s", is_ip6 ? fixture_ip6(ip4) : ip4);
	return buf;
}

static void begin(struct world *w, const struct look_ups *l, char texts[5][64])
{
	static const char *const resolvers[] = { "192.0.2.53", "192.0.2.54", "198.51.100.53" };
	struct snat_limits limits = snat_limits_default(N_FLOWS);
	*w = (struct world){ .l = l };
	fixture_init(&w->f, N_FLOWS);
	if (l->is_ip6)
		fixture_add_ip6(&w->f);
	fixture_add_snat(&w->f, &defaults);
	if (l->is_ip6)
		fixture_add_snat6(&w->f, &defaults);
	snat_destroy(w->f.agent.snat);
	w->now_us = (w->f.agent.now.us / TEND_US + 1) * TEND_US;
	ck_assert_int_eq(snat_create(&limits, TEST_SEED, 100, mono_from_us(w->now_us), &w->f.agent.snat, NULL), 0);
	agent_snat_order(&w->f.agent, &(struct snat_order){ .kind = SNAT_ORDER_REBUILD });
	fixture_link(&w->f, true);
	w->vip = keep(VIP, l->is_ip6, texts[0], sizeof texts[0]);
	w->vm = keep(VM, l->is_ip6, texts[1], sizeof texts[1]);
	for (uint32_t i = 0; i < 3; i++)
		w->resolvers[i] = keep(resolvers[i], l->is_ip6, texts[2 + i], sizeof texts[2 + i]);
	lease(w, defaults.prealloc_ports / 8);
}

static const struct look_ups rows[] = {
	{ "one question each", 1, 1, 0, 3000, false },
	{ "one question each, over IPv6", 1, 1, 0, 3000, true },
	{ "A and AAAA by one socket, at three resolvers", 3, 2, 0, 3000, false },
	{ "a tenth gets no answer", 1, 1, 10, 3500, false },
	{ "no resolver answers", 1, 1, 100, 7000, false },
};

static void run(const struct look_ups *l)
{
	struct world w;
	char texts[5][64];
	begin(&w, l, texts);
	for (uint32_t i = 0; i < N_LOOK_UPS; i++) {
		pass(&w);
		look_up(&w, i);
	}
	const uint32_t n_used = w.f.agent.flows.n_flows; // each has a port of its own
	printf("%s: %u ports in use, %u leased\n", l->what, n_used, 8 * w.n_leased);
	ck_assert_msg(n_used <= l->most_ports, "%s: %u ports are in use", l->what, n_used);
	fixture_fini(&w.f);
}

START_TEST(ten_thousand_look_ups_a_minute_find_a_port_each)
{
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		run(&rows[i]);
}
END_TEST

SUITE_MAIN("agent look-ups", ten_thousand_look_ups_a_minute_find_a_port_each)
