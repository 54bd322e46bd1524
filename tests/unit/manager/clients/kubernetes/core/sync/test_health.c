// What the managers know about a failing VIP reaches the Service's condition.
#include "common/model/conditions/conditions.h"
#include "common/model/objects/announce_gap.h"
#include "common/packet/headers.h"
#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"
#include "tests/unit/manager/objects.h"

#define HOLD_S 4 // polls, until an alarm has begun or ended

// The managers' facts. Node 0 is attached to host h0, and node 1 to h1.
static struct store facts;
static struct traffic_finding finding;
static struct service *web;

static void put(const char *text)
{
	struct change_list changes = changes_of(text);
	for (uint32_t i = 0; i < changes.n; i++)
		ck_assert_int_eq(store_apply(&facts, &changes.items[i]), 0);
	change_list_fini(&changes);
}

static void poll_for(uint32_t seconds)
{
	for (; seconds > 0; seconds--) {
		const struct traffic_findings findings = { .n = finding.n_failed > 0, .items = &finding };
		kube_sync_on_health(world.sync, &facts, &findings, world.now);
		world_run(1);
	}
}

static void begin(void)
{
	world_begin(2);
	web = world_add(0);
	world_run(1);
	struct vip_config *vip = vip_config_clone(managers_vip(address(web)));
	finding = (struct traffic_finding){ .key = { vip->vip, api_node_addr(0, KUBE_IPV4), 1000, IP_PROTO_TCP } };
	store_init(&facts);
	facts.schema = managers_store()->schema;
	put("host h0 10.0.0.21 ; dip 10.1.0.1 h0 vm1 if1 02:00:00:00:00:01");
	ck_assert_int_eq(store_apply(&facts, &(struct change){ .key = object_key_of(OBJECT_VIP, vip), .vip = vip }), 0);
	world.counts = (struct world_counts){ 0 };
}

static void end(void)
{
	store_fini(&facts);
	world_end();
}

static void set_probe(bool passes)
{
	char text[128];
	(void)text_format(text, sizeof text, "%sunhealthy 10.1.0.1 %s tcp 1000%s", passes ? "-" : "", address(web),
	                  passes ? "" : " cause=status+503");
	put(text);
}

static void assert_says(const char *reason, const char *words)
{
	ck_assert_msg(strcmp(web->object.condition.reason, reason) == 0 && strstr(web->message, words) != NULL, "%s: %s",
	              web->object.condition.reason, web->message);
	ck_assert(web->object.condition.is_true == (strcmp(reason, "Ready") == 0));
	ck_assert_uint_eq(web->object.n_ingress, 1);
}

START_TEST(each_cause_of_failing_clients_is_named_with_one_event)
{
	static const struct {
		enum finding_cause cause;
		const char *reason, *words;
	} cases[] = {
		{ FINDING_REFUSED, "ClientsFail", "node n0: connections to port 1000/tcp fail: they are refused" },
		{ FINDING_UNANSWERED, "ClientsFail", "set ananta.io/delivery to VIP" },
		{ FINDING_NO_RETURN, "ClientsFail", "defaults.serve=holder" },
		{ FINDING_BLOCKED, "ClientsFail", "security group" },
		{ FINDING_FLOW_LIMIT, "ClientsFail", "flow limit" },
		{ FINDING_OTHER, "ClientsFail", "anantactl status" },
		{ FINDING_VIP_LIMIT, "ClientsFail", "rate limit" },
		{ FINDING_DENIED, "Ready", "" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		begin();
		finding.cause = cases[i].cause;
		if (finding.cause == FINDING_VIP_LIMIT)
			finding.key = (struct traffic_key){ .vip = finding.key.vip, .kind = TRAFFIC_OF_WHOLE };
		for (finding.n_failed = 3; finding.n_failed < 100; finding.n_failed++)
			poll_for(1);
		assert_says(cases[i].reason, cases[i].words);
		finding.n_failed = 0;
		poll_for(HOLD_S);
		assert_says("Ready", "");
		ck_assert_uint_eq(world.counts.events, finding.cause == FINDING_DENIED ? 0 : 2);
		end();
	}
}
END_TEST

START_TEST(a_short_failure_makes_no_event_and_a_long_one_outlasts_a_restart)
{
	begin();
	for (int i = 0; i < 10; i++) {
		put("gone h0 cause=silent");
		poll_for(HOLD_S - 1);
		put("-gone h0");
		poll_for(1);
	}
	ck_assert_uint_eq(world.counts.writes, 0);
	put("gone h0 cause=silent");
	poll_for(HOLD_S);
	assert_says("NodesDown", "node n0: it gets no packets (silent)");
	world_restart();
	world_run(10);
	poll_for(10);
	ck_assert_uint_eq(world.counts.writes, 0);
	put("-gone h0");
	world_restart();
	world_run(0);
	poll_for(1);
	assert_says("Ready", "");
	end();
}
END_TEST

START_TEST(a_probe_that_never_passed_counts_only_with_failing_clients)
{
	begin();
	set_probe(false);
	poll_for(30);
	assert_says("Ready", "");
	finding.n_failed = 3;
	poll_for(HOLD_S);
	assert_says("ClientsFail", "and so does its probe: status 503");
	finding.n_failed = 0;
	set_probe(true);
	poll_for(HOLD_S);
	set_probe(false);
	poll_for(HOLD_S);
	assert_says("NodesUnhealthy", "node n0: status 503");
	world_restart();
	world_run(0);
	poll_for(30);
	assert_says("NodesUnhealthy", "node n0: status 503");
	end();
}
END_TEST

START_TEST(clients_that_failed_before_the_address_or_the_pods_were_there_do_not_count)
{
	begin();
	poll_for(5);
	finding.n_failed = 4;
	poll_for(10);
	finding.n_failed = 7; // a late report
	poll_for(50);
	ck_assert_uint_eq(world.counts.writes, 0);

	for (uint64_t n_later = 199; n_later <= 200; n_later++) {
		web->pods[0] = 0;
		api_save_pods(web);
		finding.n_failed = 100;
		poll_for(10);
		assert_says("NoEndpoints", "");
		web->pods[0] = 1;
		api_save_pods(web);
		poll_for(10);
		finding.n_failed = n_later;
		poll_for(HOLD_S);
		assert_says(n_later == 200 ? "ClientsFail" : "Ready", "");
		poll_for(80);
		assert_says("ClientsFail", "");
	}
	end();
}
END_TEST

START_TEST(a_port_that_no_pod_has_and_a_black_hole_are_named)
{
	begin();
	web->ports[1] = (struct kube_port){ "other", IP_PROTO_TCP, 81, 30081 };
	web->object.n_ports = 2;
	world_save(web);
	poll_for(HOLD_S);
	assert_says("PortWithoutPods", "port 81/tcp");
	struct change hole = { .key = object_key_of_addr(OBJECT_VIP_BLACKHOLE, &finding.key.vip), .mark.cause = "a flood" };
	ck_assert_int_eq(store_apply(&facts, &hole), 0);
	poll_for(HOLD_S);
	assert_says("BlackHoled", "a flood");
	end();
}
END_TEST

START_TEST(a_vip_that_muxes_stop_announcing_is_not_served_but_keeps_its_address)
{
	begin();
	world_restart();
	world_run(0);
	world.has_no_mux = true;
	poll_for(1);
	world.has_no_mux = false;
	poll_for(10);
	ck_assert_uint_eq(world.counts.writes, 0);
	world.has_no_mux = true;
	poll_for(HOLD_S);
	assert_says("NotServed", "is not served: no mux");
	poll_for(60);
	world.has_no_mux = false;
	poll_for(30);
	assert_says("Ready", "");
	ck_assert_uint_eq(world.counts.events, 2);
	end();
}
END_TEST

START_TEST(a_gap_names_the_value_that_mends_it_and_outlasts_a_restart)
{
	static const struct {
		enum announce_gap gap;
		const char *reason, *words;
	} steps[] = {
		{ GAP_NO_INTERFACE, "Unreachable", "interfaces in the chart's value pools.public.announce" },
		{ GAP_ON_LINK_ACCEPTED, "Ready", "pools.public.announce=segment" },
		{ GAP_TTL_SECURITY, "Unreachable", "ttl_security=false" },
		{ GAP_NONE, "Ready", "" },
		{ GAP_OFF_LINK, "Unreachable", "no mux's subnet" },
		{ GAP_OFF_LINK_ACCEPTED, "Ready", "no mux's subnet" },
		{ GAP_OFF_LINK, "Ready", "no mux's subnet" },
	};
	begin();
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		world.gap = (uint8_t)steps[i].gap;
		poll_for(6);
		assert_says(steps[i].reason, steps[i].words);
		world.counts.writes = 0;
		world_restart();
		world_run(0);
		poll_for(6);
		ck_assert_uint_eq(world.counts.writes, 0);
	}
	end();
}
END_TEST

START_TEST(a_service_is_not_ready_while_the_verdict_on_its_vip_has_a_cause)
{
	begin();
	world.fault = &fault_rows[FAULT_DIPS_UNREACHED];
	poll_for(6);
	assert_says("Unreachable", "dips-unreached");
	world.counts.writes = 0;
	world_restart();
	world_run(0);
	poll_for(6);
	ck_assert_uint_eq(world.counts.writes, 0);
	world.fault = nullptr;
	poll_for(6);
	assert_says("Ready", "");
	end();
}
END_TEST

SUITE_MAIN("kubernetes-sync-health", a_service_is_not_ready_while_the_verdict_on_its_vip_has_a_cause,
           a_gap_names_the_value_that_mends_it_and_outlasts_a_restart,
           each_cause_of_failing_clients_is_named_with_one_event,
           a_short_failure_makes_no_event_and_a_long_one_outlasts_a_restart,
           a_probe_that_never_passed_counts_only_with_failing_clients,
           clients_that_failed_before_the_address_or_the_pods_were_there_do_not_count,
           a_port_that_no_pod_has_and_a_black_hole_are_named,
           a_vip_that_muxes_stop_announcing_is_not_served_but_keeps_its_address)
