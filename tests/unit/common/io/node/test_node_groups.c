// The solicited-node groups of VIPs, as the kernel lists them.
#include "tests/support/suite.h"

#include "common/io/node/uplink/node_groups.h"
#include "tests/unit/common/dpdk/netns.h"

static uint32_t count_joined(void)
{
	char line[128];
	uint32_t n = 0;
	FILE *file = fopen("/proc/self/net/igmp6", "r");
	ck_assert_ptr_nonnull(file);
	while (fgets(line, sizeof line, file) != NULL)
		n += strstr(line, "ff0200000000000000000001ffaa") != NULL;
	fclose(file);
	return n;
}

static bool join(struct node_groups *g, uint32_t slot, uint32_t group)
{
	return node_groups_join(g, slot,
	                        &(struct ip_addr){ { 0x20, 0x01, [13] = 0xaa, (uint8_t)(group >> 8), (uint8_t)group } });
}

START_TEST(groups_are_shared_and_bounded)
{
	static struct node_groups g;
	node_groups_init(&g, "lo");
	for (uint32_t i = 0; i < NODE_GROUPS_MAX; i++)
		ck_assert(join(&g, i, i));
	ck_assert(join(&g, 5000, 7) && !join(&g, 5001, 5001));
	node_groups_leave(&g, 7);
	ck_assert_uint_eq(count_joined(), NODE_GROUPS_MAX);
	node_groups_leave(&g, 5000);
	ck_assert_uint_eq(count_joined(), NODE_GROUPS_MAX - 1);
	ck_assert(join(&g, 5001, 5001));
	node_groups_fini(&g);
	ck_assert_uint_eq(count_joined(), 0);
}
END_TEST

int main(void)
{
	return netns_enter() ? suite_run("node groups", &groups_are_shared_and_bounded, 1) : SKIPPED_EXIT;
}
