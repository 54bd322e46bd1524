// Which DIPs keep a mux from using its link-local sources.
#include "tests/support/suite.h"

#include "common/model/objects/spreading.h"
#include "tests/support/vip_builder.h"

static struct ip_prefix prefix_of(const char *text)
{
	struct ip_prefix prefix;
	ck_assert_int_eq(ip_prefix_parse(text, &prefix, NULL), 0);
	return prefix;
}

START_TEST(a_dip_is_routed_unless_its_ipv4_tunnels_stay_on_the_segment)
{
	static const struct {
		const char *dip;
		const char *via;
		bool announces_on_segment;
		bool is_routed;
	} rows[] = {
		{ "10.0.0.21", NULL, false, false },
		{ "10.0.1.21", NULL, true, true },
		{ "198.18.0.2", NULL, true, false },
		{ "198.18.0.2", NULL, false, true },
		{ "2001:db8:9::2", NULL, false, false },
		{ "2001:db8:9::2", "10.0.1.21", false, true },
		{ "10.0.1.21", "2001:db8:9::2", false, false },
	};
	const struct ip_prefix subnet = prefix_of("10.0.0.31/24");
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct store s;
		struct change puts[] = { test_put_dip("10.0.0.11", "host1", "vm1"), test_put_dip(rows[i].dip, "host2", "vm1") };
		if (rows[i].via != NULL)
			puts[1].dip.via = test_addr(rows[i].via);
		store_init(&s);
		ck_assert_int_eq(store_apply_update(&s, &(struct change_list){ 2, 2, puts }, false, 1), 0);
		s.settings.announces_on_segment = rows[i].announces_on_segment;
		s.settings.n_network_prefixes = 1;
		s.settings.network_prefixes[0] = prefix_of("198.18.0.0/15");
		const struct dip_info *routed = spreading_find_routed_dip(&s, &subnet);
		ck_assert_msg((routed != NULL) == rows[i].is_routed, "row %zu", i);
		ck_assert(routed == NULL || strcmp(routed->host, "host2") == 0);
		store_fini(&s);
	}
}
END_TEST

SUITE_MAIN("spreading", a_dip_is_routed_unless_its_ipv4_tunnels_stay_on_the_segment)
