#include "common/base/memory.h"
#include "tests/unit/manager/clients/kubernetes/core/mapping/scene.h"

START_TEST(annotations_take_units_up_to_their_limits)
{
	static const struct {
		const char *name;
		const char *text;
		uint64_t want; // 0: it is refused
	} cases[] = {
		{ "max-pps", "20k", 20000 },
		{ "max-pps", "1G", 1000000000 },
		{ "max-pps", "1000000001", 0 },
		{ "max-pps", "5m", 0 },
		{ "max-pps", "", 0 },
		{ "max-bps", "10T", 10000000000000 },
		{ "max-bps", "1e+09", 1000000000 },
		{ "max-bps", "1.5G", 1500000000 },
		{ "max-bps", "100Mi", 104857600 },
		{ "max-bps", "100MB", 0 },
		{ "drain", "1h30m0s", 5400 },
		{ "max-bps", "12k", 12000 },
		{ "max-bps", "11999", 0 },
		{ "max-bps", "18446745T", 0 },
		{ "max-connections-per-second", "1G", 1000000000 },
		{ "slow-start", "1d", 86400 },
		{ "slow-start", "25h", 0 },
		{ "drain", "30d", 2592000 },
		{ "drain", "-1", 0 },
		{ "idle-udp", "10", 10 },
		{ "idle-tcp", "9s", 0 },
		{ "egress", "True", 1 },
		{ "egress", "2", 0 },
		{ "announce", "segment", ANNOUNCE_SEGMENT },
		{ "announce", "bgp", ANNOUNCE_BGP },
		{ "max-nodes", "4096", 4096 },
		{ "max-nodes", "0", 0 },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char annotation[128];
		(void)text_format(annotation, sizeof annotation, "'ananta.io/%s':'%s'", cases[i].name, cases[i].text);
		scene_begin(1);
		ck_assert_uint_eq(scene_service(0, annotation, "")->options.values[kube_option_lookup(cases[i].name)],
		                  cases[i].want);
		ck_assert_msg(scene_map() != NULL, "%s", annotation);
		const struct kube_problems *p = &scene.outcomes[0].problems;
		ck_assert_msg(cases[i].want != 0 ? p->n == 0 : p->n > 0 && strcmp(p->items[0].reason, "InvalidAnnotation") == 0,
		              "%s", annotation);
	}
}
END_TEST

START_TEST(a_wrong_key_gets_advice)
{
	static const char *const cases[][2] = {
		{ "'ananta.io/adresses':''", "you may mean ananta.io/addresses" },
		{ "'ananta.io/shaer':''", "you may mean ananta.io/share" },
		{ "'anata.io/pool':''", "you may mean ananta.io/pool" },
		{ "'ananta.io/Egress':''", "you may mean ananta.io/egress" },
		{ "'ananta.io/colour':''", "has no effect" },
		{ "'ananta.io/loadBalancerIPs':''", "you may mean ananta.io/addresses" },
		{ "'metallb.io/loadBalancerIPs':'192.0.2'", "metallb.io/loadBalancerIPs must be" },
		{ "'ananta.io/share':'a/b/c'", "ananta.io/share must be" },
		{ "'ananta.io/share':'/b'", "ananta.io/share must be" },
		{ "'ananta.io/share-with':'a, *b'", "ananta.io/share-with must be" },
		{ "'ananta.io/drain':'\\u00e9\\n'", "got \"??\\x0a\"" },
		{ "'metallb.io/address-pool':'a','ananta.io/pool':'a'", NULL },
		{ "'metallb.io/ip-allocated-from-pool':'a','example.com/pool':'a','pool':'a'", NULL },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct kube_problems *p = scene_service(0, cases[i][0], "")->problems;
		ck_assert_msg(cases[i][1] == NULL ? p == NULL : p != NULL && strstr(p->items[0].text, cases[i][1]) != NULL,
		              "%s", cases[i][0]);
	}
}
END_TEST

#define SPEC_IP(addr) "'loadBalancerIP':'" addr "'"

START_TEST(the_annotations_of_metallb_and_kube_vip_count_unless_ours_are_set)
{
	static const struct {
		const char *annotations, *spec, *want; // pool, IPv4, IPv6 and the VIP's name
	} cases[] = {
		{ "'metallb.io/address-pool':'a'", "", "a :: :: c/NS/s0" },
		{ "'metallb.universe.tf/address-pool':'a'", "", "a :: :: c/NS/s0" },
		{ "'metallb.universe.tf/address-pool':'a','metallb.io/address-pool':'b'", "", "b :: :: c/NS/s0" },
		{ "'metallb.io/address-pool':'a','ananta.io/pool':'b'", "", "b :: :: c/NS/s0" },
		{ "'metallb.io/address-pool':'','metallb.io/allow-shared-ip':''", "", " :: :: c/NS/s0" },
		{ "'metallb.io/loadBalancerIPs':'2001:db8::1, 192.0.2.1'", DUAL, " 192.0.2.1 2001:db8::1 c/NS/s0" },
		{ "'metallb.universe.tf/loadBalancerIPs':'192.0.2.1'", "", " 192.0.2.1 :: c/NS/s0" },
		{ "'metallb.io/allow-shared-ip':'dns'", "", " :: :: c/_dns/" },
		{ "'metallb.universe.tf/allow-shared-ip':'a key/with: anything'", "", " :: :: c/_" },
		{ "'metallb.io/allow-shared-ip':'a','ananta.io/share':'b'", "", " :: :: c/NS/_b" },
		{ "'ananta.io/share':'other/b'", "", " :: :: c/other/_b" },
		{ "'kube-vip.io/loadbalancerIPs':'192.0.2.1,2001:db8::1'", DUAL, " 192.0.2.1 2001:db8::1 c/_kube-vip/" },
		{ "'kube-vip.io/loadbalancerIPs':'192.0.2.1'", SPEC_IP("192.0.2.2"), " 192.0.2.1 :: c/_kube-vip/" },
		{ "'kube-vip.io/vipHost':'n1'", SPEC_IP("192.0.2.2"), " 192.0.2.2 :: c/_kube-vip/" },
		{ "'kube-vip.io/loadbalancerIPs':'0.0.0.0,::'", DUAL, " :: :: c/NS/s0" },
		{ "'kube-vip.io/vipHost':'n1'", SPEC_IP("0.0.0.0"), " :: :: c/NS/s0" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char addrs[KUBE_FAMILIES][IP_ADDR_TEXT_BYTES];
		char name[VIP_NAME_BYTES];
		char got[512];
		struct kube_service *s = scene_service(0, cases[i].annotations, cases[i].spec);
		strcpy(s->meta.namespace, "NS");
		(void)text_format(got, sizeof got, "%s %s %s %s", s->options.pool,
		                  ip_addr_format(&s->options.addresses[KUBE_IPV4], addrs[0]),
		                  ip_addr_format(&s->options.addresses[KUBE_IPV6], addrs[1]), kube_vip_name("c", s, name));
		ck_assert_msg(s->problems == NULL && strncmp(got, cases[i].want, strlen(cases[i].want)) == 0, "%s: %s",
		              cases[i].annotations, got);
		ck_assert(vip_name_is_valid(name));
	}
	ck_assert_uint_eq(scene_service(0, "'kube-vip.io/egress':'true'", "")->options.values[KUBE_OPTION_EGRESS], 1);
}
END_TEST

START_TEST(stale_annotations_of_kube_vip_do_not_move_a_service_that_was_served_without_them)
{
	for (int came_with_them = 0; came_with_them < 2; came_with_them++) {
		struct kube_service *s = NULL;
		json_t *json = scene_json("{'metadata':{'namespace':'a','name':'b','annotations':"
		                          "{'kube-vip.io/loadbalancerIPs':'192.0.2.1','kube-vip.io/egress':'true'}},"
		                          "'spec':{'type':'LoadBalancer','ports':[{'port':1}]},"
		                          "'status':{'conditions':[{'type':'ananta.io/Ready'},{'type':'%s'}]}}",
		                          came_with_them ? "ananta.io/FromKubeVIP" : "x");
		ck_assert_int_eq(kube_service_decode(json, &s, NULL), 0);
		ck_assert_int_eq(!ip_addr_is_unspecified(&s->options.addresses[KUBE_IPV4]), came_with_them);
		ck_assert_int_eq(s->options.is_share_optional, came_with_them);
		ck_assert_int_eq((int)s->options.values[KUBE_OPTION_EGRESS], came_with_them);
		ck_assert_ptr_null(s->problems);
		kube_service_destroy(s);
		json_decref(json);
	}
}
END_TEST

START_TEST(class_type_and_deletion_decide_what_is_wanted)
{
	ck_assert(!kube_service_is_wanted(scene_service(0, "", ""), "a", false));
	ck_assert(kube_service_is_wanted(scene.services[0], "a", true));
	ck_assert(!kube_service_is_wanted(scene_service(0, "", "'type':'NodePort'"), "a", true));
	ck_assert(!kube_service_is_wanted(scene_service(0, "", "'loadBalancerClass':'b'"), "a", true));
	ck_assert(kube_service_is_wanted(scene.services[0], "b", false));
	ck_assert(kube_service_is_wanted(scene.services[0], "a,b", false));
	ck_assert(!kube_service_is_wanted(scene.services[0], "ab,bb", false));
	scene.services[0]->is_deleting = true;
	ck_assert(!kube_service_is_wanted(scene.services[0], "b", false));
}
END_TEST

START_TEST(an_unreadable_service_keeps_its_vips)
{
	static const char *const specs[] = { "'type':7",
		                                 "'type':null",
		                                 "'ports':{}",
		                                 "'ports':[{'port':65616}]",
		                                 "'ipFamilies':['IPv8']",
		                                 "'loadBalancerClass':[]",
		                                 "'loadBalancerSourceRanges':'10.0.0.0/8'" };
	scene_begin(2);
	scene_service(0, "", DUAL);
	struct vip_config *before = vip_config_clone(scene_map());
	for (size_t i = 0; i < sizeof specs / sizeof *specs; i++) {
		ck_assert(kube_service_is_wanted(scene_service(0, "", specs[i]), KUBE_CLASS, false));
		ck_assert(vip_config_equal(scene_map(), before) && scene.mapped[KUBE_IPV6].vip != NULL);
		ck_assert_str_eq(scene_reasons(0), "Unreadable");
	}
	vip_config_destroy(before);
}
END_TEST

static struct kube_node *node_with(const char *patch)
{
	struct kube_node *node;
	json_t *changes = scene_json("{%s}", patch);
	json_t *json =
		scene_json("{'metadata':{'name':'a'},'status':{'conditions':[{'type':'Ready','status':'True'}],'addresses':["
	               "{'type':'ExternalIP','address':'10.0.0.1'},{'type':'InternalIP','address':'10.0.0.2'}]}}");
	json_object_update_recursive(json, changes);
	ck_assert_int_eq(kube_node_decode(json, &node, NULL), 0);
	json_decref(json);
	json_decref(changes);
	return node;
}

START_TEST(a_node_has_the_worst_rank_that_fits_and_heartbeats_leave_it_equal)
{
	static const struct {
		const char *patch;
		bool is_equal;
		uint8_t rank;
		bool is_labelled;
	} cases[] = {
		{ "'metadata':{'resourceVersion':'9'}", true, KUBE_NODE_READY, false },
		{ "'spec':{'taints':[{'key':'node-role.kubernetes.io/control-plane'}]}", true, KUBE_NODE_READY, false },
		{ "'spec':{'unschedulable':true}", false, KUBE_NODE_CORDONED, false },
		{ "'spec':{'taints':[{'key':'karpenter.sh/disrupted'}]}", false, KUBE_NODE_CORDONED, false },
		{ "'spec':{'unschedulable':true},'status':{'conditions':[{'type':'Ready','status':'Unknown'}]}", false,
		  KUBE_NODE_UNREADY, false },
		{ "'status':{'conditions':[{'type':'Ready','status':'True'},{'type':'NetworkUnavailable','status':'True'}]}",
		  false, KUBE_NODE_UNREADY, false },
		{ "'status':{'conditions':[{'type':'Ready','status':'True'},{'type':'NetworkUnavailable','status':'False'}]}",
		  true, KUBE_NODE_READY, false },
		{ "'spec':{'podCIDRs':['10.244.0.0/24']}", false, KUBE_NODE_READY, false },
		{ "'status':{'addresses':null}", false, KUBE_NODE_READY, false },
		{ "'spec':{'taints':[{'key':'ToBeDeletedByClusterAutoscaler'},{'key':'karpenter.sh/disrupted'}]}", false,
		  KUBE_NODE_LEAVING, false },
		{ "'metadata':{'deletionTimestamp':'2026-01-01T00:00:00Z'}", false, KUBE_NODE_LEAVING, false },
		{ "'metadata':{'labels':{'node.kubernetes.io/exclude-from-external-load-balancers':''}}", false,
		  KUBE_NODE_READY, true },
		{ "'metadata':{'labels':{'node.kubernetes.io/exclude-from-external-load-balancers':'false'}}", true,
		  KUBE_NODE_READY, false },
	};
	struct kube_node *plain = node_with("");
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct kube_node *n = node_with(cases[i].patch);
		ck_assert_msg(kube_node_equal(plain, n) == cases[i].is_equal, "%s", cases[i].patch);
		ck_assert_msg(n->rank == cases[i].rank && n->is_labelled == cases[i].is_labelled, "%s", cases[i].patch);
		kube_node_destroy(n);
	}
	kube_node_destroy(plain);
}
END_TEST

START_TEST(a_node_counts_once_with_its_best_known_address)
{
	struct kube_node *n = node_with("'metadata':{'annotations':{'ananta.io/addresses':'nonsense, 10.0.0.3 '}}");
	const struct kube_node *twins[] = { n, n };
	const struct kube_dip dips[] = { { .addr = n->addresses[2] },
		                             { .addr = n->addresses[1] },
		                             { .addr = n->addresses[0] } };
	for (uint32_t n_dips = 1; n_dips <= 3; n_dips++) {
		struct kube_node_set *set = kube_node_set_create(twins, 2, dips, n_dips);
		ck_assert_uint_eq(set->candidates[KUBE_IPV4].n, 1);
		ck_assert_uint_eq(scene_node_of(&set->candidates[KUBE_IPV4].items[0].dip), n_dips);
		kube_node_set_destroy(set);
	}
	kube_node_destroy(n);
}
END_TEST

START_TEST(a_service_is_decoded_whole_or_not_at_all)
{
	json_t *json = scene_json("{'metadata':{'namespace':'a','name':'b','annotations':{'ananta.io/x':''}},"
	                          "'spec':{'type':'LoadBalancer','loadBalancerClass':'c','ports':[{'port':1}]},"
	                          "'status':{'loadBalancer':{'ingress':[{'hostname':'h'},{'ip':'::2','ipMode':'Proxy'}]},"
	                          "'conditions':[{'type':'x'},{'type':'ananta.io/Ready','status':'True','message':'m'}]}}");
	struct kube_service *s = NULL;
	for (uint32_t n = 0; s == NULL; n++) {
		memory_fail_after(n);
		const int code = kube_service_decode(json, &s, NULL);
		ck_assert_int_eq(code, s != NULL ? 0 : ERR_NO_MEMORY);
	}
	ck_assert_ptr_null(memory_array(1, 1));
	ck_assert(s->n_ingress == 2 && s->ingress[1].is_proxy && s->condition.is_true && !s->is_unreadable);
	ck_assert_str_eq(s->condition.message, "m");
	kube_service_destroy(s);
	json_decref(json);
}
END_TEST

START_TEST(the_index_of_many_ports_finds_exactly_those_of_the_service)
{
	struct kube_service *s;
	json_t *json = scene_json("{'metadata':{'namespace':'a','name':'b'},'spec':{'type':'LoadBalancer','ports':[]}}");
	json_t *ports = json_object_get(json_object_get(json, "spec"), "ports");
	for (int port = 300; port > 0; port -= 3)
		json_array_append_new(ports, json_pack("{s:i, s:s}", "port", port, "protocol", port % 2 == 0 ? "TCP" : "UDP"));
	ck_assert_int_eq(kube_service_decode(json, &s, NULL), 0);
	ck_assert_ptr_nonnull(s->sorted_ports);
	struct kube_port tcp = s->ports[0];
	for (tcp.port = 1; tcp.port <= 305; tcp.port++)
		ck_assert_int_eq(kube_service_has_port(s, &tcp), tcp.port % 6 == 0);
	kube_service_destroy(s);
	json_decref(json);
}
END_TEST

SUITE_MAIN("kubernetes-decode", the_index_of_many_ports_finds_exactly_those_of_the_service,
           annotations_take_units_up_to_their_limits, a_wrong_key_gets_advice,
           the_annotations_of_metallb_and_kube_vip_count_unless_ours_are_set,
           stale_annotations_of_kube_vip_do_not_move_a_service_that_was_served_without_them,
           class_type_and_deletion_decide_what_is_wanted, an_unreadable_service_keeps_its_vips,
           a_node_has_the_worst_rank_that_fits_and_heartbeats_leave_it_equal,
           a_node_counts_once_with_its_best_known_address, a_service_is_decoded_whole_or_not_at_all)
