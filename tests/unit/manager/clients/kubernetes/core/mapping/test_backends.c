#include "common/model/limits.h"
#include "tests/unit/manager/clients/kubernetes/core/mapping/scene.h"

START_TEST(local_weighs_nodes_by_their_pods)
{
	static const struct {
		const char *slice, *other, *dips, *reasons;
	} cases[] = {
		{ "", "", "", "" },
		{ "1@1 2@2 3@2 4@2u", "", "1 2*2", "" },
		{ "1@1 2@1", "1@1 2@1u", "1*2", "" },
		{ "1@1t", "2@2", "2", "" },
		{ "1@1t 2@2g 3@2u", "", "1", "" },
		{ "1@1t 2@3", "", "1", "" },
		{ "1@3", "", "", "NoNodes" },
		{ "1@9", "", "", "NoNodes" },
		{ "1@1 2@4", "", "1", "UnknownNode" },
	};
	scene_begin(4);
	scene.nodes[1].rank = KUBE_NODE_UNREADY;
	scene.nodes[2].rank = KUBE_NODE_CORDONED;
	scene.nodes[3].is_labelled = scene.nodes[4].is_unknown[KUBE_IPV4] = true;
	scene_service(0, "", LOCAL "," DUAL ",'ports':[{'port':80},{'name':'b','port':81},{'protocol':'UDP','port':80}]");
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		scene_slice(0, cases[i].slice);
		scene_slice(1, cases[i].other);
		const struct endpoint *e = scene_map()->endpoints;
		ck_assert_str_eq(scene_dips(e), cases[i].dips);
		ck_assert_str_eq(scene_reasons(0), cases[i].reasons);
		ck_assert(e->probe.port == 32000 && e[1].n_dips == 0 && e[2].n_dips == 0);
		ck_assert_uint_eq(scene.mapped[KUBE_IPV6].vip->endpoints->n_dips, 0);
	}
}
END_TEST

START_TEST(egress_lists_every_node_with_a_pod)
{
	scene_begin(4);
	scene.nodes[3].is_labelled = true;
	scene_service(0, "'ananta.io/egress':'true'", "");
	scene_slice(0, "1@1u 2@2g 3@3 4@3");
	const struct vip_config *vip = scene_map();
	ck_assert(vip->snat.as_is && vip->n_snat_dips == 3 && scene_node_of(&vip->snat_dips[2]) == 3);
	ck_assert_str_eq(scene_dips(vip->endpoints), "1 2 4");
}
END_TEST

static void spread_pods(uint32_t n_pods, uint32_t n_nodes)
{
	static char pods[SCENE_NODES * 12];
	char *at = pods;
	for (uint32_t i = 0; i < n_pods; i++, at += strlen(at))
		(void)text_format(at, 12, "%u@%u ", i, 1 + i % n_nodes);
	scene_slice(0, pods);
}

START_TEST(weights_and_nodes_stop_at_the_limits_of_a_vip)
{
	scene_begin(SCENE_NODES);
	struct kube_service *s = scene_service(0, "'ananta.io/egress':'true'", LOCAL);
	spread_pods(LIMIT_WEIGHT + 1, 1);
	ck_assert_str_eq(scene_dips(scene_map()->endpoints), "1*1000");
	for (uint32_t excess = 0; excess <= 1; excess++) {
		spread_pods(LIMIT_DIPS_PER_ENDPOINT + excess, SCENE_NODES);
		const struct vip_config *vip = scene_map();
		ck_assert_uint_eq(vip->endpoints->n_dips + vip->n_snat_dips, LIMIT_DIPS_PER_VIP);
		ck_assert_str_eq(scene_reasons(0), excess ? "LimitExceeded LimitExceeded" : "");
	}
	scene_ports(s, 4);
	ck_assert_uint_eq(scene_map()->endpoints[3].n_dips, 1024);
}
END_TEST

START_TEST(services_spread_over_all_nodes)
{
	uint32_t n_services[65] = { 0 };
	for (uint32_t i = 0; i < 400; i++) {
		scene_begin(64);
		(void)text_format(scene_service(0, "", "")->meta.name, NAME_BYTES, "web%u", i);
		const struct endpoint *e = scene_map()->endpoints;
		for (uint32_t k = 0; k < e->n_dips; k++)
			n_services[scene_node_of(&e->dips[k].dip)]++;
	}
	for (uint32_t i = 1; i <= 64; i++)
		ck_assert_msg(n_services[i] > 65 && n_services[i] < 135, "node %u has %u", i, n_services[i]);
}
END_TEST

// A word for each node: Ready, Cordoned, Unready or Deleted, and then labelled, gone, or without a DIP.
static void set_nodes(const char *words)
{
	static const char ranks[] = "RCUD";
	struct scene_node *n = scene.nodes;
	for (const char *c = words; *c != '\0'; c++) {
		if (strchr(ranks, *c) != NULL)
			*++n = (struct scene_node){ .rank = (enum kube_node_rank)(strchr(ranks, *c) - ranks) };
		n->is_labelled |= *c == 'l';
		n->is_gone |= *c == 'g';
		n->is_unknown[KUBE_IPV4] = n->is_unknown[KUBE_IPV6] |= *c == '?';
	}
}

START_TEST(cluster_uses_the_best_nodes_that_have_a_live_agent)
{
	static const struct {
		const char *nodes, *dips, *reasons;
	} cases[] = {
		{ "R R R", "1 2 3", "" },    { "R C U", "1", "" },
		{ "C C U", "1 2", "" },      { "U U D", "1 2", "" },
		{ "Rg R C", "1 2", "" },     { "Rg C U", "1 2", "" },
		{ "Rg Cg U", "1 2 3", "" },  { "R? C U", "2", "UnknownNode" },
		{ "Rl Rl U", "3", "" },      { "Rl Rl Rl", "1 2 3", "" },
		{ "Rl Cl D", "1", "" },      { "Rl Rl R?", "1 2", "UnknownNode" },
		{ "Rl? R R", "2 3", "" },    { "Rl? Rl? Rl?", "", "NoNodes UnknownNode" },
		{ "D D Dl", "", "NoNodes" },
	};
	scene_begin(3);
	scene_service(0, "", "");
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		set_nodes(cases[i].nodes);
		ck_assert_msg(strcmp(scene_dips(scene_map()->endpoints), cases[i].dips) == 0, "%s", cases[i].nodes);
		ck_assert_str_eq(scene_reasons(0), cases[i].reasons);
	}
}
END_TEST

START_TEST(local_uses_labelled_nodes_if_there_are_no_others)
{
	scene_begin(2);
	set_nodes("Rl Cl");
	scene_service(0, "", LOCAL);
	scene_slice(0, "1@2");
	ck_assert_str_eq(scene_dips(scene_map()->endpoints), "2");
	ck_assert_str_eq(scene_reasons(0), "");
}
END_TEST

// Returns the port at which the nodes get the packets.
static uint16_t map_delivery(const char *annotations)
{
	scene_service(0, annotations, "");
	const struct endpoint *e = scene_map()->endpoints;
	ck_assert(e->as_is == (e->dips[0].port == e->port));
	return e->dips[0].port;
}

START_TEST(a_new_port_keeps_the_vip_on_servers_and_an_old_one_keeps_its_node_port)
{
	scene_begin(2);
	scene.nodes[1].is_server = scene.nodes[2].is_server = true;
	ck_assert_uint_eq(map_delivery(""), 80);
	ck_assert_uint_eq(map_delivery("'ananta.io/delivery':'NodePort'"), 30080);
	ck_assert_uint_eq(map_delivery(""), 30080);
	ck_assert_uint_eq(map_delivery("'ananta.io/delivery':'VIP'"), 80);
	ck_assert_uint_eq(map_delivery("'ananta.io/delivery':'VIP','ananta.io/ip-mode':'Proxy'"), 30080);
	ck_assert_uint_eq(map_delivery("'ananta.io/delivery':'VIP'"), 80);
	scene.nodes[2].is_server = false;
	ck_assert_uint_eq(map_delivery("'ananta.io/delivery':'VPI'"), 80);
	ck_assert_uint_eq(map_delivery(""), 30080);

	scene.config.proxy_health_port = 0;
	map_delivery("'ananta.io/delivery':'VIP'");
	const struct probe *probe = &scene.mapped[KUBE_IPV4].vip->endpoints->probe;
	ck_assert(probe->type == PROBE_TCP && probe->port == 30080);
}
END_TEST

START_TEST(after_an_outage_services_do_not_all_keep_the_first_nodes_that_return)
{
	scene_begin(100);
	scene_service(0, "", "");
	for (uint32_t i = 1; i <= 100; i++)
		scene.nodes[i].rank = KUBE_NODE_UNREADY;
	for (uint32_t i = 1; i <= 100; i++) {
		scene.nodes[i].rank = KUBE_NODE_READY;
		scene_map();
	}
	const struct endpoint *e = scene_map()->endpoints;
	ck_assert_uint_gt(scene_node_of(&e->dips[e->n_dips / 2].dip), KUBE_MAX_NODES_DEFAULT);
}
END_TEST

// Those of the best rank.
static uint64_t best_nodes(int *ret_n_usable)
{
	uint64_t by_rank[KUBE_NODE_LEAVING + 1] = { 0 };
	for (uint32_t i = 1; i <= scene.n_nodes; i++)
		if (!scene.nodes[i].is_unknown[KUBE_IPV4])
			by_rank[scene.nodes[i].rank] |= 1ull << i;
	*ret_n_usable =
		__builtin_popcountll(by_rank[KUBE_NODE_READY] | by_rank[KUBE_NODE_CORDONED] | by_rank[KUBE_NODE_UNREADY]);
	for (enum kube_node_rank rank = 0; rank < KUBE_NODE_LEAVING; rank++)
		if (by_rank[rank] != 0)
			return by_rank[rank];
	return 0;
}

static uint64_t nodes_of(const struct endpoint *e)
{
	uint64_t nodes = 0;
	for (uint32_t i = 0; i < e->n_dips; i++)
		nodes |= 1ull << scene_node_of(&e->dips[i].dip);
	return nodes;
}

START_TEST(random_changes_leave_a_subset_full_alive_and_sticky)
{
	enum { SIZE = 5 };
	unsigned seed = test_seed();
	scene_begin(16);
	struct kube_service *s = scene_service(0, "'ananta.io/max-nodes':'5'", "");
	scene_ports(s, 1);
	uint64_t before = nodes_of(scene_map()->endpoints);
	for (int step = 0; step < 3000; step++) {
		scene.nodes[1 + rand_r(&seed) % 16] =
			(struct scene_node){ .rank = rand_r(&seed) % 3000 < step ? rand_r(&seed) % 4 : KUBE_NODE_READY,
			                     .is_unknown = { rand_r(&seed) % 4 == 0 } };
		scene_ports(s, 1 + rand_r(&seed) % 3);
		const struct vip_config *vip = scene_map();
		const uint64_t now = nodes_of(vip->endpoints);
		int n_usable;
		const uint64_t best = best_nodes(&n_usable);
		const int n_best = __builtin_popcountll(best);
		ck_assert_uint_eq(nodes_of(&vip->endpoints[vip->n_endpoints - 1]), now);
		ck_assert_int_eq(vip->endpoints->n_dips, n_best < SIZE ? n_best : SIZE);
		ck_assert_uint_eq(now & ~best, 0);
		ck_assert(2 * n_best < n_usable || (before & best & ~now) == 0);
		before = now;
	}
}
END_TEST

SUITE_MAIN("kubernetes-backends", local_weighs_nodes_by_their_pods, egress_lists_every_node_with_a_pod,
           weights_and_nodes_stop_at_the_limits_of_a_vip, services_spread_over_all_nodes,
           cluster_uses_the_best_nodes_that_have_a_live_agent,
           after_an_outage_services_do_not_all_keep_the_first_nodes_that_return,
           local_uses_labelled_nodes_if_there_are_no_others,
           a_new_port_keeps_the_vip_on_servers_and_an_old_one_keeps_its_node_port,
           random_changes_leave_a_subset_full_alive_and_sticky)
