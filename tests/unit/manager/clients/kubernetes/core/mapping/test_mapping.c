#include "common/base/memory.h"
#include "common/model/limits.h"
#include "tests/unit/manager/clients/kubernetes/core/mapping/scene.h"

static struct vip_config *map_service(const char *annotations, const char *spec)
{
	scene_service(0, annotations, spec);
	return scene_map();
}

START_TEST(tcp_and_udp_share_a_port_and_sctp_is_refused)
{
	scene_begin(2);
	const struct vip_config *vip =
		map_service("", "'sessionAffinity':'ClientIP','ports':[{'port':53,'protocol':'SCTP'},"
	                    "{'port':53,'protocol':'UDP'},{'port':53,'nodePort':30053}]");
	const struct endpoint *e = vip->endpoints;
	ck_assert_str_eq(vip->name, "prod/shop/s0");
	ck_assert_str_eq(scene_reasons(0), "UnsupportedProtocol");
	ck_assert(vip->n_endpoints == 2 && vip->drain_s == DRAIN_DEFAULT_S);
	ck_assert(!e[0].as_is && e[0].dips[0].port == 30053 && e[0].affinity == AFFINITY_CLIENT);
	ck_assert(e[1].as_is && e[1].dips[0].port == 53 && e[1].probe.port == 10256);
	scene.config.proxy_health_port = 0;
	e = scene_map()->endpoints;
	ck_assert(e[0].probe.type == PROBE_TCP && e[1].probe.type == PROBE_NONE);
	ck_assert_str_eq(scene_dips(map_service("", "'ports':[{'port':53,'protocol':'SCTP'}]")->endpoints), "");
	ck_assert(!scene.outcomes[0].has_family[KUBE_IPV4]);
}
END_TEST

START_TEST(tcp_keeps_the_longest_drain_time_until_an_upgrade_is_finalized)
{
	scene_begin(2);
	scene.awaits_finalize = true;
	ck_assert_uint_eq(map_service("", "'ports':[{'port':53,'protocol':'UDP'}]")->drain_s, DRAIN_DEFAULT_S);
	ck_assert_uint_eq(map_service("", "'ports':[{'port':80}]")->drain_s, LIMIT_DRAIN_S);
	scene.awaits_finalize = false;
	ck_assert_uint_eq(scene_map()->drain_s, DRAIN_DEFAULT_S);
}
END_TEST

START_TEST(the_timeout_of_session_affinity_is_passed_on_once_the_site_supports_it)
{
	const char *spec = "'sessionAffinity':'ClientIP','sessionAffinityConfig':{'clientIP':{'timeoutSeconds':10800}},'"
					   "ports':[{'port':80}]";
	scene_begin(2);
	ck_assert_uint_eq(map_service("", spec)->endpoints->affinity_timeout_s, 10800);
	scene.lacks_affinity_timeouts = true;
	ck_assert_uint_eq(scene_map()->endpoints->affinity_timeout_s, 0);
	scene.lacks_affinity_timeouts = false;
}
END_TEST

START_TEST(only_a_clear_request_places_or_moves_a_vip)
{
	static const struct {
		const char *annotations, *spec, *if_new, *moved, *reasons;
	} cases[] = {
		{ "", "", "203.0.113.1 public", "none", "" },
		{ "'ananta.io/addresses':'203.0.113.1'", "", "203.0.113.1 public", "none", "" },
		{ "'ananta.io/pool':'inner'", "", "203.0.113.1 inner", "0.0.0.0 inner", "" },
		{ "", "'loadBalancerIP':'192.0.2.7'", "192.0.2.7 inner", "192.0.2.7 inner", "" },
		{ "'ananta.io/addresses':' 198.51.100.1, '", "", "198.51.100.1 ", "198.51.100.1 ", "" },
		{ "'ananta.io/addresses':'192.0.2.7,192.0.2.8'", "", "none", "none", "InvalidAnnotation" },
		{ "'ananta.io/addresses':'2001:db8::7'", "", "none", "none", "InvalidAnnotation" },
		{ "'ananta.io/addresses':'192.0.2','ananta.io/pool':'inner'", "", "none", "none", "InvalidAnnotation" },
		{ "'ananta.io/addresses':'192.0.2.8'", "'loadBalancerIP':'192.0.2.7'", "none", "none", "InvalidAddress" },
		{ "'ananta.io/addresses':'10.0.0.1'", "", "none", "none", "InvalidAddress" },
		{ "'metallb.io/pool':'inner'", "", "none", "none", "UnknownAnnotation" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		scene_begin(1);
		ck_assert_str_eq(scene_place(map_service(cases[i].annotations, cases[i].spec)), cases[i].if_new);
		ck_assert_str_eq(scene_reasons(0), cases[i].reasons);
		scene_begin(1);
		map_service("", "");
		(void)text_copy(scene.config.pool, NAME_BYTES, "other");
		ck_assert_str_eq(scene_place(map_service(cases[i].annotations, cases[i].spec)), "203.0.113.1 public");
		ck_assert_str_eq(scene_place(scene.mapped[KUBE_IPV4].moved), cases[i].moved);
		ck_assert(scene.outcomes[0].has_family[KUBE_IPV4]);
	}
}
END_TEST

START_TEST(dual_stack_takes_the_families_that_pool_and_nodes_have)
{
	scene_begin(1);
	ck_assert_ptr_nonnull(map_service("'ananta.io/pool':'inner'", DUAL));
	ck_assert_str_eq(scene_reasons(0), "NoAddress");
	scene.nodes[1].is_unknown[KUBE_IPV6] = true;
	map_service("", DUAL ",'ipFamilyPolicy':'PreferDualStack'");
	ck_assert_str_eq(scene_reasons(0), "SingleStack");
	ck_assert(!scene.outcomes[0].has_family[KUBE_IPV6]);
	scene.n_nodes = 2;
	scene_map();
	ck_assert_str_eq(scene_dips(scene.mapped[KUBE_IPV6].vip->endpoints), "2");
	map_service("", "");
	ck_assert_ptr_null(scene.mapped[KUBE_IPV6].vip);
	scene.n_nodes = 0;
	ck_assert_str_eq(scene_dips(scene_map()->endpoints), "");
	ck_assert_str_eq(scene_reasons(0), "NoNodes");
}
END_TEST

START_TEST(source_ranges_fail_closed)
{
	static const struct {
		const char *ranges, *rule, *reasons;
	} cases[] = {
		{ "' 10.1.2.3/15 ','10.0.0.0/15','::/0'", "10.0.0.0/15", "" },
		{ "", "192.0.2.0/24", "" },
		{ "'10.0.0.0/8','10.0.0/8'", "10.0.0.0/8", "InvalidSourceRange" },
		{ "'10.0.0.0/33'", NULL, "InvalidSourceRange NoSourceRange" },
		{ "'::/0'", NULL, "NoSourceRange" },
		{ "' '", NULL, "NoSourceRange" },
	};
	scene_begin(1);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char text[128];
		(void)text_format(text, sizeof text, "'loadBalancerSourceRanges':[%s]", cases[i].ranges);
		const struct endpoint *e =
			map_service("'service.beta.kubernetes.io/load-balancer-source-ranges':'::/0, 192.0.2.0/24'", text)
				->endpoints;
		ck_assert(e->n_access == 1 && e->access->allows == (cases[i].rule != NULL));
		ck_assert_str_eq(ip_prefix_format(&e->access->prefix, text),
		                 cases[i].rule != NULL ? cases[i].rule : "0.0.0.0/0");
		ck_assert_str_eq(scene_reasons(0), cases[i].reasons);
	}
}
END_TEST

START_TEST(ports_and_ranges_are_served_up_to_their_limits)
{
	scene_begin(1);
	struct kube_service *s = scene_service(0, "", "'loadBalancerSourceRanges':['10.0.0.0/8']");
	s->ranges = memory_resize(s->ranges, 65, sizeof *s->ranges);
	for (uint32_t i = 0; i < 65; i++)
		s->ranges[i] = (struct ip_prefix){ ip_addr_from_v4(i + 1), 32 };
	for (uint32_t excess = 0; excess <= 1; excess++) {
		scene_ports(s, LIMIT_ENDPOINTS_PER_VIP + excess);
		s->n_ranges = 64 + excess;
		const struct vip_config *vip = scene_map();
		ck_assert_uint_eq(vip->n_endpoints, LIMIT_ENDPOINTS_PER_VIP);
		ck_assert_uint_eq(vip->endpoints[vip->n_endpoints - 1].n_access, excess ? 1 : 64);
		ck_assert_str_eq(scene_reasons(0), excess ? "LimitExceeded LimitExceeded" : "");
	}
	memset(scene.config.cluster, 'c', NAME_BYTES - 1);
	memset(s->meta.namespace, 'n', NAME_BYTES - 1);
	memset(s->options.share, 'k', KUBE_SHARE_BYTES - 1);
	ck_assert_str_eq(strchr(scene_map()->name, '_') + 1, s->options.share);
}
END_TEST

START_TEST(a_typo_keeps_the_setting_in_force)
{
	scene_begin(20);
	scene_slice(0, "1@1");
	struct vip_config *before = vip_config_clone(
		map_service("'ananta.io/max-pps':'5k','ananta.io/announce':'segment','ananta.io/egress':'true',"
	                "'ananta.io/slow-start':'1m','ananta.io/max-nodes':'3'",
	                ""));
	ck_assert(before->limits.pps == 5000 && before->endpoints->slow_start_s == 60 && before->endpoints->n_dips == 3);
	ck_assert(vip_config_equal(
		before, map_service("'ananta.io/max-pps':'5 k','ananta.io/anounce':'bgp','ananta.io/egress':'ture',"
	                        "'ananta.io/slowstart':'2m','ananta.io/max-nodes':'x'",
	                        "")));
	const struct vip_config *plain = map_service("", "");
	ck_assert(plain->limits.pps == 0 && plain->announce == ANNOUNCE_DEFAULT && plain->n_snat_dips == 0);
	vip_config_destroy(before);
}
END_TEST

START_TEST(an_operators_settings_stay)
{
	scene_begin(1);
	struct vip_config *vip = map_service("'ananta.io/max-pps':'5k'", "");
	vip->limits = (struct vip_limits){ .pps = 100, .syn_per_s = 10, .burst_ms = 7 };
	vip->weight = 3;
	vip->on_overload = OVERLOAD_DIVERT;
	scene_map();
	ck_assert_str_eq(scene_reasons(0), "Overridden");
	vip = map_service("", "");
	ck_assert(vip->limits.pps == 100 && vip->limits.syn_per_s == 10 && vip->limits.burst_ms == 7);
	ck_assert(vip->weight == 3 && vip->on_overload == OVERLOAD_DIVERT);
}
END_TEST

START_TEST(proxy_mode_needs_node_ports)
{
	scene_begin(1);
	map_service("'ananta.io/ip-mode':'Proxy'", "");
	ck_assert(scene.outcomes[0].is_proxy);
	map_service("'ananta.io/ip-mode':'Proxy'", "'ports':[{'port':80}]");
	ck_assert(!scene.outcomes[0].is_proxy && scene.outcomes[0].has_family[KUBE_IPV4]);
	ck_assert_str_eq(scene_reasons(0), "NeedsNodePorts");
}
END_TEST

START_TEST(a_service_says_which_limit_it_has_instead_of_an_unclear_one)
{
	const struct kube_problem *effect = &scene.outcomes[0].problems.items[1];
	scene_begin(1);
	ck_assert_uint_eq(map_service("'ananta.io/max-bps':'fast'", "")->limits.bps, 0);
	ck_assert_str_eq(effect->text, "the Service runs without a limit until ananta.io/max-bps is corrected");
	ck_assert_uint_eq(map_service("'ananta.io/max-bps':'1M'", "")->limits.bps, 1000000);
	ck_assert_uint_eq(map_service("'ananta.io/max-bsp':'2M'", "")->limits.bps, 1000000);
	ck_assert_str_eq(effect->text, "the limit stays at 1000000 until ananta.io/max-bps is corrected");
}
END_TEST

START_TEST(the_older_service_wins_a_shared_address)
{
	scene_begin(1);
	map_service("'ananta.io/share':'k','ananta.io/drain':'5'", "");
	scene_service(1, "'ananta.io/drain':'6','ananta.io/idle-udp':'20','ananta.io/pool':'inner'",
	              "'ports':[{'port':80,'nodePort':31080},{'port':81,'nodePort':31081}]");
	const struct vip_config *vip = scene_map();
	ck_assert(vip->n_endpoints == 2 && vip->endpoints->dips->port == 30080);
	ck_assert(vip->drain_s == 5 && vip->idle_udp_s == 20 && scene.mapped[KUBE_IPV4].moved == NULL);
	ck_assert_str_eq(scene_reasons(0), "");
	ck_assert_str_eq(scene_reasons(1), "SharingConflict SharingConflict SharingConflict");
	ck_assert(scene.outcomes[1].is_proxy && !scene.outcomes[0].is_proxy);
	scene_service(1, "", "'ports':[{'port':81},{'port':80}]");
	ck_assert(scene_map()->n_endpoints == 1 && !scene.outcomes[1].has_family[KUBE_IPV4] && scene.outcomes[1].is_proxy);
}
END_TEST

START_TEST(the_fallback_only_follows_the_pods)
{
	scene_begin(2);
	scene_slice(0, "1@1");
	struct vip_config *present =
		vip_config_clone(map_service("'ananta.io/egress':'true'", LOCAL ",'ports':[{'port':1},{'port':2}]"));
	scene_slice(0, "1@2");
	struct vip_config *vip = kube_vip_fallback(present, map_service("'ananta.io/egress':'true','ananta.io/max-pps':'1'",
	                                                                LOCAL ",'ports':[{'port':2},{'port':3}]"));
	ck_assert(vip_config_validate(vip, NULL) == 0 && vip->limits.pps == 0 && scene_node_of(vip->snat_dips) == 2);
	ck_assert_str_eq(scene_dips(&vip->endpoints[0]), "");
	ck_assert_str_eq(scene_dips(&vip->endpoints[1]), "2");
	vip_config_destroy(vip);
	vip_config_destroy(present);
}
END_TEST

START_TEST(a_lack_of_memory_gives_no_partial_document)
{
	scene_begin(3);
	scene_slice(0, "1@1 2@2");
	map_service("", "");
	scene_service(0, "'ananta.io/egress':'true','ananta.io/addresses':'192.0.2.1'", LOCAL "," DUAL);
	scene_service(1, "", "'ports':[{'port':81}],'loadBalancerSourceRanges':['10.0.0.0/8']");
	ck_assert_uint_gt(scene_map_without_memory(), 20);
}
END_TEST

#define HOME "'ananta.io/share':'k','ananta.io/share-with':'blog'"
#define ANY_NAMESPACE "'metallb.io/allow-shared-ip':'k'"
#define SLOW ",'ananta.io/max-pps':'1','ananta.io/idle-tcp':'10','ananta.io/announce':'bgp'"

// It is the older one.
static struct kube_service *add_blog(const char *annotations)
{
	struct kube_service *s = scene_service(1, annotations, "'ports':[{'port':81,'nodePort':31081}]");
	(void)text_copy(s->meta.namespace, NAME_BYTES, "blog");
	scene.services[0]->created_ms = s->created_ms + 1;
	return s;
}

static bool is_slow(void)
{
	const struct vip_config *vip = scene_map();
	ck_assert_uint_eq(vip->n_endpoints, 2);
	return vip->limits.pps == 1 || vip->idle_tcp_s == 10 || vip->announce != ANNOUNCE_DEFAULT;
}

START_TEST(only_the_namespace_of_a_key_limits_its_address)
{
	scene_begin(1);
	map_service(HOME, "");
	add_blog("'ananta.io/share':'shop/k'" SLOW);
	ck_assert(!is_slow());
	ck_assert_str_eq(scene_reasons(0), "");
	ck_assert_str_eq(scene_reasons(1), "SharingConflict SharingConflict SharingConflict");
	scene_service(0, HOME SLOW, "");
	add_blog("'ananta.io/share':'shop/k','ananta.io/max-pps':'9'");
	ck_assert_uint_eq(scene_map()->limits.pps, 1);
}
END_TEST

START_TEST(without_an_owner_a_limit_needs_all_namespaces_and_stays_while_one_wants_it)
{
	scene_begin(1);
	map_service(ANY_NAMESPACE, "");
	add_blog(ANY_NAMESPACE SLOW);
	ck_assert(!is_slow());
	scene_service(0, ANY_NAMESPACE SLOW, "");
	ck_assert(is_slow());
	add_blog(ANY_NAMESPACE ",'ananta.io/max-pps':'9'");
	ck_assert_uint_eq(scene_map()->limits.pps, 1);
}
END_TEST

START_TEST(another_namespace_crowds_out_neither_ports_nor_source_ranges)
{
	scene_begin(1);
	map_service(HOME, "'ports':[{'port':9000}],'loadBalancerSourceRanges':['10.0.0.0/8','172.16.0.0/12']");
	struct kube_service *blog = add_blog("'ananta.io/share':'shop/k'");
	scene_ports(blog, LIMIT_ENDPOINTS_PER_VIP);
	blog->is_restricted = true;
	memory_free(blog->ranges);
	blog->ranges = memory_array(100, sizeof *blog->ranges);
	for (; blog->n_ranges < 100; blog->n_ranges++)
		blog->ranges[blog->n_ranges] = (struct ip_prefix){ { { [10] = 0xff, 0xff, 10, (uint8_t)blog->n_ranges } }, 16 };
	ck_assert_uint_eq(scene_map()->n_endpoints, LIMIT_ENDPOINTS_PER_VIP);
	ck_assert_str_eq(scene_reasons(0), "");
}
END_TEST

START_TEST(a_service_learns_that_its_namespace_has_no_egress)
{
	scene_begin(1);
	scene_slice(0, "1@1");
	scene.config.limits_egress = true;
	ck_assert_uint_eq(map_service("'ananta.io/egress':'true'", "")->n_snat_dips, 0);
	ck_assert_str_eq(scene_reasons(0), "EgressOff");
	(void)text_copy(scene.config.egress_namespaces, NAME_BYTES, "blog,shop");
	ck_assert_uint_eq(scene_map()->n_snat_dips, 1);
}
END_TEST

SUITE_MAIN("kubernetes-mapping", tcp_and_udp_share_a_port_and_sctp_is_refused,
           tcp_keeps_the_longest_drain_time_until_an_upgrade_is_finalized,
           the_timeout_of_session_affinity_is_passed_on_once_the_site_supports_it,
           only_a_clear_request_places_or_moves_a_vip, dual_stack_takes_the_families_that_pool_and_nodes_have,
           source_ranges_fail_closed, ports_and_ranges_are_served_up_to_their_limits, a_typo_keeps_the_setting_in_force,
           an_operators_settings_stay, proxy_mode_needs_node_ports, the_older_service_wins_a_shared_address,
           a_service_says_which_limit_it_has_instead_of_an_unclear_one, the_fallback_only_follows_the_pods,
           a_lack_of_memory_gives_no_partial_document, only_the_namespace_of_a_key_limits_its_address,
           without_an_owner_a_limit_needs_all_namespaces_and_stays_while_one_wants_it,
           another_namespace_crowds_out_neither_ports_nor_source_ranges,
           a_service_learns_that_its_namespace_has_no_egress)
