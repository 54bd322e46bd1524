#include "common/model/limits.h"
#include "tests/unit/kubernetes/mapping/scene.h"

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
	scene.nodes[1].is_unready = scene.nodes[3].is_excluded = scene.nodes[4].is_unknown[KUBE_IPV4] = true;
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
	scene.nodes[3].is_excluded = true;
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

START_TEST(a_subset_replaces_its_dead_nodes_once_they_are_the_majority)
{
	scene_begin(100);
	scene_service(0, "", "");
	struct vip_config *first = vip_config_clone(scene_map());
	const struct endpoint_dip *dips = first->endpoints->dips;
	for (uint32_t i = 0; i <= 8; i++) {
		scene.nodes[scene_node_of(&dips[i].dip)].is_unready = true;
		ck_assert(vip_config_equal(first, scene_map()) == (i < 8));
	}
	memset(scene.nodes, 0, sizeof scene.nodes);
	for (uint32_t i = 0; i < 16; i++)
		ck_assert(vip_config_has_dip(scene_map(), &dips[i].dip) == (i > 8));
	vip_config_destroy(first);
}
END_TEST

struct tally {
	uint32_t n_usable;
	uint32_t n_ready;
};

static struct tally tally_of(uint64_t nodes)
{
	struct tally t = { 0 };
	for (uint32_t i = 1; i <= scene.n_nodes; i++)
		if ((nodes >> i & 1) != 0 && !scene.nodes[i].is_excluded && !scene.nodes[i].is_unknown[KUBE_IPV4]) {
			t.n_usable++;
			t.n_ready += !scene.nodes[i].is_unready;
		}
	return t;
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
			(struct scene_node){ rand_r(&seed) % 3000 < step, rand_r(&seed) % 3 == 0, { rand_r(&seed) % 4 == 0 } };
		scene_ports(s, 1 + rand_r(&seed) % 3);
		const struct vip_config *vip = scene_map();
		const uint64_t now = nodes_of(vip->endpoints);
		const struct tally all = tally_of(UINT64_MAX);
		ck_assert_uint_eq(nodes_of(&vip->endpoints[vip->n_endpoints - 1]), now);
		const uint32_t n_eligible =
			all.n_ready == 0 ? all.n_usable : tally_of(before).n_usable + tally_of(~before).n_ready;
		ck_assert_uint_eq(vip->endpoints->n_dips, n_eligible < SIZE ? n_eligible : SIZE);
		ck_assert(all.n_ready == 0 || tally_of(now & ~before).n_ready == tally_of(now & ~before).n_usable);
		ck_assert_uint_eq(tally_of(now).n_usable, vip->endpoints->n_dips);
		ck_assert(all.n_ready == 0 || tally_of(now).n_ready > 0);
		ck_assert_uint_eq(tally_of(before & ~now).n_ready, 0);
		ck_assert(2 * tally_of(before).n_ready < SIZE || tally_of(before & ~now).n_usable == 0);
		before = now;
	}
}
END_TEST

SUITE_MAIN("kubernetes-backends", local_weighs_nodes_by_their_pods, egress_lists_every_node_with_a_pod,
           weights_and_nodes_stop_at_the_limits_of_a_vip, services_spread_over_all_nodes,
           a_subset_replaces_its_dead_nodes_once_they_are_the_majority,
           random_changes_leave_a_subset_full_alive_and_sticky)
