// The kernel's share of the packets, from the nodes' counts to the line that an operator reads.
#include "tests/support/suite.h"

#include <stdlib.h>

#include "common/bpf/cache/punt.h"
#include "manager/clients/api/facts/kernel_share.h"
#include "manager/clients/cli/shell/kernel_view.h"

static void assert_line(json_t *share, const char *nodes, const char *wanted)
{
	char *text;
	size_t n_bytes;
	FILE *out = open_memstream(&text, &n_bytes);
	kernel_view_print(out, share, nodes);
	fclose(out);
	ck_assert_str_eq(text, wanted);
	free(text);
	json_decref(share);
}

static void add_node(struct kernel_share *s, struct punt_counts punts)
{
	kernel_share_add(s, &(struct node_status){ .arrivals = { .counts_punts = true, .punts = punts } });
}

START_TEST(a_node_that_counts_no_punts_changes_no_share)
{
	struct kernel_share s = { 0 };
	kernel_share_add(&s, &(struct node_status){ .arrivals = { .is_known = true, .n_packets = 5000 } });
	ck_assert_ptr_null(kernel_share_make(&s));
	add_node(&s, (struct punt_counts){ 0 });
	assert_line(kernel_share_make(&s), "muxes", "");
	add_node(&s, (struct punt_counts){ { [PUNT_NONE] = 97, [PUNT_RATE_LIMIT] = 3 } });
	assert_line(kernel_share_make(&s), "muxes",
	            "kernel   carried 97 % of the packets at 2 of 3 muxes; the rest: rate_limit 3 %\n");
}

START_TEST(the_most_frequent_reasons_come_first_even_those_of_a_later_version)
{
	struct kernel_share s = { 0 };
	add_node(&s, (struct punt_counts){ { [PUNT_ORDER] = 1, [PUNT_PIN] = 2, [PUNT_OF_FILTERS_MAX] = 400 } });
	add_node(&s, (struct punt_counts){ { [PUNT_VM] = 297, [PUNT_END] = 300 } });
	assert_line(kernel_share_make(&s), "hosts",
	            "kernel   carried 0 % of the packets at the hosts; "
	            "the rest: unknown 70 %, vm 30 %, pin <1 %, and 1 more\n");
}

START_TEST(a_nodes_share_leaves_its_own_messages_out)
{
	struct counter counters[] = { { "cached_packets", 25, "" }, { "cache_denied", 25, "" },
		                          { "cache_refused", 25, "" },  { "cache_limited", 25, "" },
		                          { "punts", 900, "control" },  { "punts", 900, "neighbor" },
		                          { "punts", 1, "order" } };
	struct node_status node = { .counters = counters, .n_counters = 1 }; // no punts
	ck_assert_ptr_null(kernel_share_make_of_node(&node));
	node.n_counters = sizeof counters / sizeof *counters;
	assert_line(kernel_share_make_of_node(&node), NULL,
	            "kernel   carried >99 % of the packets; the rest: order <1 %\n");
}

static void assert_path(uint8_t protocol, struct vip_arrivals arrivals, const char *name, const char *in_reason)
{
	struct endpoint endpoint = { .protocol = protocol };
	const struct vip_config vip = { .n_endpoints = 1, .endpoints = &endpoint };
	arrivals.counts_punts = true;
	arrivals.n_packets = 1;
	json_t *path = kernel_share_make_path(&vip, (struct node_status[]){ {}, { .arrivals = arrivals } }, 2);
	ck_assert_str_eq(json_string_value(json_object_get(path, "name")), name);
	ck_assert_ptr_nonnull(strstr(json_string_value(json_object_get(path, "reason")), in_reason));
	json_decref(path);
}

START_TEST(a_path_has_a_name_and_a_reason)
{
	enum { TCP = 6, UDP = 17 };
	assert_path(TCP, (struct vip_arrivals){ .n_mac_servers = 3 }, "mac", "3 servers");
	assert_path(TCP, (struct vip_arrivals){ .n_mac_servers = 2, .n_unanswered_servers = 1 }, "mixed",
	            "1 server answers");
	assert_path(TCP, (struct vip_arrivals){ .n_unanswered_servers = 3 }, "tunnel", "3 servers answer no probe");
	assert_path(TCP, (struct vip_arrivals){}, "tunnel", "its own segment");
	assert_path(UDP, (struct vip_arrivals){}, "tunnel", "only TCP");
	const struct node_status dedicated = { .arrivals.n_packets = 9 };
	ck_assert_ptr_null(kernel_share_make_path(&(struct vip_config){}, &dedicated, 1));
}

SUITE_MAIN("kernel share", a_path_has_a_name_and_a_reason, a_node_that_counts_no_punts_changes_no_share,
           the_most_frequent_reasons_come_first_even_those_of_a_later_version,
           a_nodes_share_leaves_its_own_messages_out)
