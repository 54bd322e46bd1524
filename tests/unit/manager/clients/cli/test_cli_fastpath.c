// The real anantactl against a real manager: the switches of Fastpath, keys that are replaced; and what it shows of nodes.
#include "tests/support/suite.h"

#include <string.h>
#include <unistd.h>

#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/clients/cli/played_reply.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/manager/played.h"

static struct cluster cluster;

#define VIP                                                                                                            \
	"{\"vip\":\"203.0.113.10\",\"tenant\":\"shop\",\"endpoints\":[{\"name\":\"web\",\"protocol\":\"tcp\",\"port\":80," \
	"\"dips\":[{\"dip\":\"10.1.1.1\",\"port\":80}]}]}"

static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
}

START_TEST(the_switch_of_the_cluster_leaves_the_other_settings)
{
	begin();
	CHECK_RUN("echo '{\"fastpath\":{\"prefixes\":[\"203.0.113.0/24\",\"2001:db8:f::/48\"]}}' | ctl settings apply -f -",
	          0, "settings applied");
	CHECK_RUN("ctl settings show", 0, "fastpath.enabled            true",
	          "fastpath.prefixes           203.0.113.0/24, 2001:db8:f::/48");
	CHECK_RUN("ctl fastpath off --wait", 0, "fastpath of the site is off (version ", "acknowledged by 0");
	CHECK_RUN("ctl settings show", 0, "fastpath.enabled            false",
	          "fastpath.prefixes           203.0.113.0/24, 2001:db8:f::/48");
	CHECK_RUN("ctl events", 0, "fastpath.enabled 0 (1)");
	CHECK_RUN("ctl settings show -o json | ctl settings apply -f - && ctl settings show", 0,
	          "enabled            false");
	CHECK_RUN("ctl fastpath on -o json", 0, "\"of\": \"cluster\"", "\"fastpath\": \"on\"");
	CHECK_RUN("ctl settings show -o json", 0, "\"enabled\": true");
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_switch_of_a_vip_is_part_of_its_configuration)
{
	begin();
	CHECK_RUN("ctl fastpath off --vip 203.0.113.10", 1, "vip: 203.0.113.10 is not configured");
	CHECK_RUN("ctl fastpath off --vip shop", 2, "vip: \"shop\"");
	CHECK_RUN("echo '" VIP "' | ctl vip apply -f -", 0, "applied");
	CHECK_RUN("ctl fastpath off --vip 203.0.113.10", 0, "fastpath of 203.0.113.10 is off");
	CHECK_RUN("ctl vip show 203.0.113.10", 0, "fastpath off");
	CHECK_RUN("ctl vip show 203.0.113.10 -o json | ctl vip apply -f -", 0, "unchanged");
	CHECK_RUN("echo '" VIP "' | ctl vip plan -f -", 4, "fastpath");
	CHECK_RUN("ctl fastpath on --vip 203.0.113.10", 0, "fastpath of 203.0.113.10 is on");
	CHECK_RUN("echo '" VIP "' | ctl vip plan -f -", 0, "1 unchanged");
	cluster_end(&cluster);
}
END_TEST

START_TEST(keys_are_replaced_when_asked_for)
{
	begin();
	CHECK_RUN("ctl cluster rotate-keys --wait", 0, "muxes and agents sign with key 3, and know key 4 for later");
	CHECK_RUN("ctl cluster rotate-keys --wait=20 -o json", 0, "\"done\": true", "\"signing\": 5", "\"accepted\": 6",
	          "\"steps_left\": 0");
	CHECK_RUN("ctl cluster status", 0, "key_signing");
	CHECK_RUN("ctl events", 0, "keys-turned", "muxes and agents sign with key 5; before: key 4");
	cluster_end(&cluster);
}
END_TEST

// ---- what is shown, of a manager that is played ----

static void send_state(struct conn *c, uint64_t request_id)
{
	struct message m = { .type = MESSAGE_UPDATE, .request_id = request_id };
	m.update.to_version = 7;
	m.update.changes = changes_of("cluster 7 ; vip 203.0.113.10 shop web tcp 80 10.1.1.11:80 ; "
	                              "vip 198.51.100.9 shop web tcp 80 10.1.1.11:81 ; "
	                              "vip 2001:db8:f::10 shop web tcp 80 [2001:db8:1::11]:80");
	struct change put = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	put.settings.n_fastpath = 2;
	ck_assert_int_eq(ip_prefix_parse("203.0.113.0/24", &put.settings.fastpath[0], NULL), 0);
	ck_assert_int_eq(ip_prefix_parse("2001:db8:f::/48", &put.settings.fastpath[1], NULL), 0);
	m.update.changes.items[3].vip->avoids_fastpath = true;
	ck_assert_int_eq(change_list_append(&m.update.changes, &put), 0);
	(void)played_reply(c, &m);
	message_fini(&m);
}

static void send_nodes(struct conn *c, uint64_t request_id)
{
	struct counter of_mux[] = {
		{ "vip_packets", 20, "203.0.113.10" },     { "vip_bytes", 1000, "203.0.113.10" },
		{ "vip_snat_packets", 5, "203.0.113.10" }, { "vip_icmp_errors_steered", 9, "203.0.113.10" },
		{ "vip_packets", 3, "2001:db8:f::10" },    { "vip_packets", 3, "192.0.2.1" }
	};
	struct counter of_host1[] = { { "fastpath_flows", 2, "" },
		                          { "direct_packets", 975, "203.0.113.10" },
		                          { "direct_bytes", 99000, "203.0.113.10" } };
	struct counter of_host2[] = { { "fastpath_flows", 3, "" }, { "drops", 4, "fastpath_forged" } };
	struct vip_load loads[] = {
		{ .vip = addr_of("203.0.113.10"), .offered_pps = 70, .offered_bps = 9999, .share_pps = 60 },
		{ .vip = addr_of("198.51.100.9"),
		  .offered_pps = 900,
		  .long_pps = 80,
		  .over_share_pps = 1,
		  .over_limit_pps = 2,
		  .denied_pps = 3,
		  .n_sources = 2 }
	};
	loads[1].sources[0] = (struct source_load){ addr_of("192.0.2.7"), 500 };
	loads[1].sources[1] = (struct source_load){ addr_of("2001:db8::7"), 40 };
	struct node_status nodes[] = {
		{ .name = "mux1", .role = ROLE_MUX, .n_counters = 6, .counters = of_mux, .n_talkers = 2, .talkers = loads },
		{ .name = "host1", .role = ROLE_AGENT, .n_counters = 3, .counters = of_host1 },
		{ .name = "host2", .role = ROLE_AGENT, .n_counters = 2, .counters = of_host2 },
	};
	(void)played_reply(c, &(struct message){ .type = MESSAGE_NODES_REPLY,
	                                         .request_id = request_id,
	                                         .nodes = { .n = 3, .items = nodes } });
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	if (m->type == MESSAGE_STATE_REQUEST)
		send_state(c, m->request_id);
	else if (m->type == MESSAGE_NODES_REQUEST)
		send_nodes(c, m->request_id);
}

START_TEST(the_share_of_each_vip_is_what_hosts_and_muxes_count)
{
	played_begin(on_message);
	CHECK_RUN("ctl fastpath show", 0, "fastpath  on, for 203.0.113.0/24, 2001:db8:f::/48\n",
	          "         5  flows that go direct now\n", "         4  messages refused: wrong tag or key\n",
	          "203.0.113.10    on                    975           25         99000       1000  99.0%\n",
	          "198.51.100.9    no prefix               0            0             0          0   0.0%\n",
	          "2001:db8:f::10  off here                0            3             0          0   0.0%\n");
	CHECK_RUN("ctl fastpath show -o json", 0, "\"enabled\": true", "\"fastpath_flows\": 5",
	          "\"direct_packets\": 975,\n      \"mux_packets\": 25,", "\"percent_of_packets\": 97.5,");
	played_end();
}
END_TEST

START_TEST(the_busiest_vip_comes_first)
{
	played_begin(on_message);
	CHECK_RUN("ctl top --once", 0,
	          "VIP           PACKETS/S  KBIT/S  PACKETS/S-10S  OVER-SHARE  OVER-LIMIT  DENIED  SHARE  SOURCES\n"
	          "198.51.100.9        900       0             80           1           2       3      -  192.0.2.7 500, "
	          "2001:db8::7 40\n"
	          "203.0.113.10         70       9              0           0           0       0     60  -\n");
	played_end();
}
END_TEST

START_TEST(a_manager_that_does_not_answer_has_its_line)
{
	char managers[200];
	char line[200];
	begin();
	(void)text_format(managers, sizeof managers, "%s,127.0.0.1:1", cluster.managers[0].api);
	setenv("ANANTA_MANAGERS", managers, 1);
	(void)text_format(line, sizeof line, "\n 1  %s  ", cluster.managers[0].api);
	CHECK_RUN("ctl cluster status", 0, "ID  API ", "MEMBER  ROLE                TERM  APPLIED\n", "\n -  127.0.0.1:1 ",
	          " -                no      unreachable            -        -\n", line, "  yes     leader  ");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("anantactl fastpath", the_switch_of_the_cluster_leaves_the_other_settings,
           the_switch_of_a_vip_is_part_of_its_configuration, keys_are_replaced_when_asked_for,
           the_share_of_each_vip_is_what_hosts_and_muxes_count, the_busiest_vip_comes_first,
           a_manager_that_does_not_answer_has_its_line)
