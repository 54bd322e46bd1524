// Defaults, options that exclude each other, and the nodes of a VIP that stays at its holder.
#include "manager/clients/kubernetes/decode/defaults.h"
#include "tests/unit/manager/clients/kubernetes/core/mapping/scene.h"

#define HOLDER "'ananta.io/serve':'holder'"
#define EGRESS "'ananta.io/egress':'true'"
#define OTHER_PORT "'ports':[{'port':81,'nodePort':30081}]"
#define HOST "'ananta.io/share':'k','ananta.io/share-with':'blog'"

// Returns the error.
static const char *add_defaults(const char *fields)
{
	static struct error err;
	struct json_reader r;
	json_t *json = scene_json("{%s}", fields);
	err = (struct error){ 0 };
	json_reader_init(&r, json, "", &err);
	kube_defaults_read(&r, &scene.config.defaults);
	json_decref(json);
	return err.text;
}

static struct vip_config *map_service(const char *annotations, const char *spec)
{
	scene_service(0, annotations, spec);
	return scene_map();
}

static struct vip_config *map_guest(const char *annotations)
{
	(void)text_copy(scene_service(1, annotations, OTHER_PORT)->meta.namespace, NAME_BYTES, "blog");
	return scene_map();
}

START_TEST(an_annotation_goes_before_the_default_of_its_pool_and_that_before_the_general_one)
{
	for (int is_inner = 0; is_inner < 2; is_inner++) {
		scene_begin(3);
		ck_assert_str_eq(add_defaults("'defaults':{'serve':'holder','slow-start':9,'fastpath':false,'max-nodes':2,"
		                              "'delivery':'VIP','max-bps':1e9},'pool_defaults':{'inner':{'serve':'all'}}"),
		                 "");
		const struct vip_config *vip = map_service(is_inner ? "'ananta.io/pool':'inner'" : "", "");
		ck_assert(vip->stays_at_holder == !is_inner && vip->avoids_fastpath && vip->limits.bps == 1000000000);
		ck_assert(vip->endpoints->slow_start_s == 9 && vip->endpoints->n_dips == 2 && vip->endpoints->as_is);
		map_service(is_inner ? "'ananta.io/pool':'public'" : "'ananta.io/pool':'inner'", "");
		ck_assert(scene.mapped[KUBE_IPV4].moved->stays_at_holder == is_inner);
		vip = map_service("'ananta.io/serve':'all','ananta.io/slow-start':'0'", "");
		ck_assert(!vip->stays_at_holder && vip->endpoints->slow_start_s == 0);
		vip = map_service("'ananta.io/serve':'al','ananta.io/slow-strat':'0'", "");
		ck_assert(!vip->stays_at_holder && vip->endpoints->slow_start_s == 0);
		scene.config.defaults.n = 0;
		ck_assert(map_service("", "")->limits.bps == 0);
	}
}
END_TEST

START_TEST(a_service_balances_by_load_unless_its_other_options_rule_that_out)
{
	scene_begin(3);
	ck_assert_int_eq(map_service("'ananta.io/balance':'load'", "")->endpoints->balance, BALANCE_LOAD);
	const struct vip_config *vip = map_service("'ananta.io/balance':'load','ananta.io/serve':'holder'", "");
	ck_assert(vip->stays_at_holder && vip->endpoints->balance == BALANCE_HASH);
}
END_TEST

START_TEST(a_bad_default_is_refused_with_its_path)
{
	static const char *const cases[][2] = {
		{ "'defaults':{'serve':'one'}", "defaults: serve: must be all or holder" },
		{ "'defaults':{'serve':null}", "defaults: serve: must be" },
		{ "'defaults':{'ananta.io/serve':'holder'}", "you may mean serve" },
		{ "'defaults':{'weight':5}", "only an operator" },
		{ "'defaults':{'min-backends':2}", "makes no node a backup" },
		{ "'defaults':{'egress':true}", "egress: cannot have a default" },
		{ "'defaults':{'sync-group':'a'}", "sync-group: cannot have a default" },
		{ "'pool_defaults':{'a':{'drain':'31d'}}", "pool_defaults: a: drain: must be" },
		{ "'pool_defaults':{'serve':'holder'}", "pool_defaults: serve: must be a pool's name" },
	};
	scene_begin(1);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		ck_assert_msg(strstr(add_defaults(cases[i][0]), cases[i][1]) != NULL, "%s", add_defaults(cases[i][0]));
	for (int i = 0; i <= KUBE_DEFAULTS_MAX; i++)
		ck_assert_int_eq(add_defaults("'defaults':{'serve':'all'}")[0] != '\0', i == KUBE_DEFAULTS_MAX);
}
END_TEST

START_TEST(neither_a_default_nor_an_annotation_changes_what_is_the_operators)
{
	scene_begin(1);
	struct vip_config *vip = map_service("", "");
	vip->weight = 7;
	vip->limits = (struct vip_limits){ .pps = 50, .burst_ms = 30 };
	add_defaults("'defaults':{'max-pps':9000}");
	vip = map_service("'ananta.io/weight':'9','ananta.io/max-burst':'1','ananta.io/probe-port':'22'", "");
	ck_assert(vip->weight == 7 && vip->limits.pps == 50 && vip->limits.burst_ms == 30);
	ck_assert_uint_eq(vip->endpoints->probe.port, KUBE_PROXY_HEALTH_PORT);
	ck_assert_str_eq(scene_reasons(0), "UnknownAnnotation UnknownAnnotation UnknownAnnotation");
}
END_TEST

START_TEST(a_conflicting_option_is_left_out_and_the_service_runs)
{
	scene_begin(2);
	scene_slice(0, "1@1");
	ck_assert_str_eq(map_service("'ananta.io/prefer':'n1'", "")->preferred, "");
	ck_assert_str_eq(scene_reasons(0), "InvalidAnnotation");
	ck_assert(map_service(HOLDER ",'ananta.io/egress':'no'", "")->stays_at_holder);
	ck_assert_uint_eq(map_service(HOLDER "," EGRESS, "")->n_snat_dips, 1);
	ck_assert_str_eq(scene_reasons(0), "InvalidAnnotation");
	add_defaults("'defaults':{'serve':'holder','prefer':'n1','when-all-down':'withdraw'}");
	ck_assert_uint_eq(map_service(EGRESS, "")->n_snat_dips, 1);
	ck_assert_str_eq(scene_reasons(0), "");
	ck_assert_uint_eq(map_service("'ananta.io/probe-interval':'0.2'", "")->endpoints->probe.timeout_ms, 200);
}
END_TEST

START_TEST(another_namespace_changes_only_its_own_ports)
{
	scene_begin(2);
	map_service(HOST "," HOLDER, "");
	const struct vip_config *vip =
		map_guest("'ananta.io/serve':'all','ananta.io/sync-group':'g','ananta.io/probe-down':'9'," EGRESS);
	ck_assert(vip->stays_at_holder && vip->sync_group[0] == '\0');
	ck_assert(vip->endpoints[0].probe.down == 2 && vip->endpoints[1].probe.down == 9);
	ck_assert_str_eq(scene_reasons(0), "");
	ck_assert_str_eq(scene_reasons(1), "SharingConflict SharingConflict InvalidAnnotation");
}
END_TEST

START_TEST(a_sync_group_belongs_to_one_namespace_of_one_cluster)
{
#define LONGEST_GROUP HOLDER ",'ananta.io/sync-group':'0123456789012345678901234567890123456789012345"
	char group[NAME_BYTES];
	scene_begin(1);
	memcpy(group, map_service(LONGEST_GROUP "'", "")->sync_group, sizeof group);
	ck_assert_uint_eq(strlen(group), NAME_BYTES - 1);
	ck_assert_str_eq(map_service(LONGEST_GROUP "6'", "")->sync_group, group);
	ck_assert_str_eq(scene_reasons(0), "InvalidAnnotation");
	scene_service(0, LONGEST_GROUP "'", "")->meta.name[0] = 'x';
	ck_assert_str_eq(scene_map()->sync_group, group);
	scene.services[0]->meta.namespace[0] = 'x';
	ck_assert_str_ne(scene_map()->sync_group, group);
	scene.config.cluster[0] = 'x';
	ck_assert_str_ne(map_service(LONGEST_GROUP "'", "")->sync_group, group);
}
END_TEST

START_TEST(prefer_takes_the_name_of_a_node)
{
	scene_begin(2);
	add_defaults("'defaults':{'serve':'holder','prefer':'n1'}");
	ck_assert_str_eq(map_service("", "")->preferred, "host1");
	ck_assert_str_eq(map_service("'ananta.io/sync-group':'g','ananta.io/prefer':'n2'", "")->preferred, "host2");
	ck_assert_str_eq(map_service("'ananta.io/prefer':'','ananta.io/sync-group':'n1'", "")->preferred, "");
	ck_assert_str_eq(map_service("'ananta.io/prefer':'host2'", "")->preferred, "");
	ck_assert_str_eq(scene_reasons(0), "UnknownNode");
}
END_TEST

START_TEST(with_the_policy_cluster_each_mux_has_a_backend_on_its_node)
{
	scene_begin(100);
	scene.config.max_nodes = 1;
	scene.nodes[7].has_mux = scene.nodes[8].has_mux = true;
	ck_assert_str_eq(scene_dips(map_service(HOLDER, DUAL)->endpoints), "7 8");
	ck_assert_str_eq(scene_dips(scene.mapped[KUBE_IPV6].vip->endpoints), "7 8");
	scene.nodes[7].has_mux = scene.nodes[8].has_mux = false; // as after a restart
	ck_assert_str_eq(scene_dips(scene_map()->endpoints), "7 8");
	scene.nodes[7].has_mux = scene.nodes[8].has_mux = true;
	scene.nodes[7].rank = KUBE_NODE_CORDONED;
	ck_assert_str_eq(scene_dips(scene_map()->endpoints), "8");
	scene.nodes[8].rank = KUBE_NODE_UNREADY;
	ck_assert_str_eq(scene_dips(scene_map()->endpoints), "7");
	scene.nodes[8].rank = KUBE_NODE_READY;
	scene_service(1, "", LOCAL "," OTHER_PORT); // whose pod may be on the cordoned node
	ck_assert_str_eq(scene_dips(scene_map()->endpoints), "7 8");
}
END_TEST

START_TEST(with_the_policy_local_the_holder_leaves_an_unready_node_only_for_another_mux)
{
	scene_begin(3);
	scene.nodes[1] = (struct scene_node){ .has_mux = true, .rank = KUBE_NODE_UNREADY };
	scene.nodes[2] = (struct scene_node){ .has_mux = true, .rank = KUBE_NODE_CORDONED };
	scene_slice(0, "1@1 2@2u 3@3");
	ck_assert_str_eq(scene_dips(map_service(HOLDER, LOCAL)->endpoints), "1 3");
	scene_slice(0, "1@1 2@2 3@3");
	ck_assert_str_eq(scene_dips(scene_map()->endpoints), "2 3");
	ck_assert_str_eq(scene_dips(map_service("", LOCAL)->endpoints), "1 2 3");
}
END_TEST

START_TEST(an_annotation_is_a_mistake_only_if_it_fits_no_port)
{
#define LOAD "'ananta.io/balance':'load'"
	scene_begin(2);
	const struct vip_config *vip = map_service(LOAD, "'ports':[{'port':53,'protocol':'UDP'},{'port':53}]");
	ck_assert_str_eq(scene_reasons(0), "");
	ck_assert(vip->endpoints[0].balance == BALANCE_LOAD && vip->endpoints[1].balance != BALANCE_LOAD);
	map_service(LOAD, "'ports':[{'port':53,'protocol':'UDP'}]");
	ck_assert_str_eq(scene_reasons(0), "InvalidAnnotation");
}
END_TEST

SUITE_MAIN("kubernetes-options", an_annotation_is_a_mistake_only_if_it_fits_no_port,
           an_annotation_goes_before_the_default_of_its_pool_and_that_before_the_general_one,
           a_bad_default_is_refused_with_its_path, a_service_balances_by_load_unless_its_other_options_rule_that_out,
           neither_a_default_nor_an_annotation_changes_what_is_the_operators,
           a_conflicting_option_is_left_out_and_the_service_runs, another_namespace_changes_only_its_own_ports,
           a_sync_group_belongs_to_one_namespace_of_one_cluster, prefer_takes_the_name_of_a_node,
           with_the_policy_cluster_each_mux_has_a_backend_on_its_node,
           with_the_policy_local_the_holder_leaves_an_unready_node_only_for_another_mux)
