// The rule for gateways, with all facts about two of them, beside a third that varies.
#include "common/packet/gateway_rule.h"
#include "tests/support/suite.h"

enum { N_KINDS = 32 * 3 * 3 };

static struct gateway_facts facts_of(uint32_t kind)
{
	return (struct gateway_facts){ .has_mac = kind & 1,
		                           .is_silent = kind & 2,
		                           .is_one_way = kind & 4,
		                           .is_returning = kind & 8,

		                           .is_route_long_lost = kind & 16,
		                           .route = kind / 32 % 3,
		                           .bfd = kind / 32 / 3 };
}

static bool answers(const struct gateway_facts *g)
{
	return g->has_mac && !g->is_silent && !g->is_one_way;
}

static bool may_deliver(const struct gateway_facts *g)
{
	return answers(g) && g->route != GATEWAY_PROOF_LOST;
}

static bool is_healthy(const struct gateway_facts *g)
{
	return may_deliver(g) && g->bfd != GATEWAY_PROOF_LOST;
}

static bool has_mac(const struct gateway_facts *g)
{
	return g->has_mac;
}

static bool must_be_used(const struct gateway_facts *g)
{
	const bool is_proved = g->route == GATEWAY_PROOF_PRESENT || g->bfd == GATEWAY_PROOF_PRESENT;
	return is_healthy(g) && (is_proved || !g->is_returning);
}

static uint32_t those(const struct gateway_facts g[3], bool (*holds)(const struct gateway_facts *g))
{
	return holds(&g[0]) + 2u * holds(&g[1]) + 4u * holds(&g[2]);
}

static bool prefers(uint32_t used, uint32_t better)
{
	return better == 0 || (used & ~better) == 0;
}

static const char *find_breach(const struct gateway_facts g[3])
{
	const uint32_t used = gateway_rule_choose(g, 3);
	if ((used != 0) != (those(g, has_mac) != 0) || !prefers(used, those(g, has_mac)))
		return "the node sends exactly when it knows a MAC address";
	if (!prefers(used, those(g, answers)) || !prefers(used, those(g, may_deliver)) ||
	    !prefers(used, those(g, is_healthy)))
		return "a worse fault is avoided";
	if ((those(g, must_be_used) & ~used) != 0)
		return "a flawless gateway is used";
	if (gateway_rule_choose((struct gateway_facts[]){ g[1], g[2], g[0] }, 3) != (used >> 1 | (used & 1) << 2))
		return "the order does not matter";
	if ((used & 4) == 0 && gateway_rule_choose(g, 2) != used)
		return "an unused gateway does not matter";
	return NULL;
}

START_TEST(the_rule_keeps_its_promises_whatever_the_facts)
{
	const char *breach = NULL;
	uint32_t i = 0;
	for (; breach == NULL && i < N_KINDS * N_KINDS; i++) {
		const struct gateway_facts g[3] = { facts_of(i % N_KINDS), facts_of(i / N_KINDS),
			                                facts_of(i % 1009 % N_KINDS) };
		breach = find_breach(g);
	}
	ck_assert_msg(breach == NULL, "case %u breaks: %s", i - 1, breach);
}
END_TEST

SUITE_MAIN("property-gateway-rule", the_rule_keeps_its_promises_whatever_the_facts)
