// An address outlives the runs of its VM.
#include "manager/core/state/run_rules.h"
#include "tests/unit/manager/core/trust/owners.h"

#define OTHER "10.1.1.12"
#define PLACER "placer/shop"

static struct change step_of(enum move_step step, const char *dip, const char *vm, const char *host,
                             const char *interface)
{
	struct dip_info info = { .dip = addr_of(dip) };
	(void)text_copy(info.vm, sizeof info.vm, vm);
	struct change c = change_of_step(&info, host, step);
	(void)text_copy(c.dip.interface, sizeof c.dip.interface, interface);
	return c;
}

static int start(const char *agent, const char *vm, const char *interface)
{
	return put(agent, step_of(MOVE_START, DIP, vm, strchr(agent, '/') + 1, interface));
}

static int stop(const char *agent, const char *vm)
{
	return put(agent, step_of(MOVE_STOP, DIP, vm, strchr(agent, '/') + 1, ""));
}

static const struct dip_info *address(void)
{
	return store_lookup_address(&state.store, ADDR(DIP));
}

// "host interface first-host"
static void assert_place(const char *wanted)
{
	char text[4 * NAME_BYTES];
	const struct dip_info *a = address();
	(void)text_format(text, sizeof text, "%s %s %s", a->host, a->is_stopped ? "stopped" : a->interface,
	                  a->move.first_host);
	ck_assert_str_eq(text, wanted);
}

static bool is_in(const char *group)
{
	const struct ip_addr id = security_group_id("shop", group);
	const struct dip_policy *p = store_lookup_policy(&state.store, ADDR(DIP));
	return p != NULL && p->n_groups == 1 && dip_policy_has_group(p, &id);
}

START_TEST(a_stopped_vm_keeps_its_groups_and_leases_and_gets_no_connections)
{
	struct store sent;
	begin("schema 5");
	ALLOWED(say(OPERATOR,
	            "dip 10.1.2.11 host2 b if1" MAC " ; vip " VIP " shop web tcp 80 " DIP ":80 10.1.2.11:80 , snat " DIP));
	const uint64_t lease_version = state.snat.version;
	ALLOWED(stop(HOST1, "web"));
	replace_by_snapshot(&state);
	assert_place("host1 stopped ");
	ck_assert(is_in("web") && !gets_connections(DIP));
	ck_assert_uint_eq(get_sent("host1", &sent), 0);
	ck_assert_uint_eq(store_n_addresses(&sent), 0);
	store_fini(&sent);
	REFUSED(say(OPERATOR, "vip " DIP " shop web tcp 80 10.1.2.11:80"), ERR_CONFLICT, "is the DIP of VM");
	ALLOWED(start(HOST1, "web", "if7"));
	ck_assert(is_in("web") && gets_connections(DIP) && state.snat.version == lease_version);
	ck_assert_uint_gt(get_sent("host1", &sent), 0);
	store_fini(&sent);
	ck_assert(count_events("dip-stopped") == 1 && count_events("dip-started") == 1);
	ALLOWED(stop(HOST1, "web"));
	ALLOWED(say(HOST1, "-dip " DIP));
	ck_assert(address() == NULL && state.store.policies.n == 0 && state.snat.version > lease_version);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_host_that_the_route_leads_to_forwards_wherever_the_vm_starts)
{
	begin("schema 5");
	ALLOWED(stop(HOST1, "web"));
	for (int run = 0; run < 2; run++) {
		ALLOWED(start(HOST2, "web", "if2"));
		assert_place("host2 if2 host1");
		ALLOWED(stop(HOST2, "web"));
	}
	ALLOWED(start(HOST1, "web", "if1"));
	assert_place("host1 if1 ");
	ALLOWED(stop(HOST1, "web"));
	ALLOWED(say(OPERATOR, "-host host1"));
	ALLOWED(start(HOST2, "web", "if2"));
	assert_place("host2 if2 ");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_vm_keeps_its_address_whatever_other_vms_do)
{
	begin("schema 5");
	REFUSED(start(HOST1, "clone", "if2"), ERR_CONFLICT, "as VM \"web\"");
	REFUSED(start(HOST2, "web", "if2"), ERR_CONFLICT, "as VM \"web\"");
	REFUSED(say(OPERATOR, "dip " DIP " host1 clone if2" MAC), ERR_CONFLICT, "as VM \"web\"");
	REFUSED(put(HOST1, step_of(MOVE_START, OTHER, "clone", "host1", "if1")), ERR_CONFLICT, "has DIP");
	ALLOWED(stop(HOST1, "clone"));
	ALLOWED(stop(HOST2, "web"));
	DENIED(put(HOST2, step_of(MOVE_STOP, DIP, "web", "host1", "")), "its own host only");
	DENIED(put(SHOP, step_of(MOVE_STOP, DIP, "web", "host1", "")), "needs the role operator");
	assert_place("host1 if1 ");
	ALLOWED(say(OPERATOR, "dip " DIP " host1 renamed if1" MAC));
	ALLOWED(stop(HOST1, "renamed"));
	REFUSED(start(HOST1, "clone", "if1"), ERR_CONFLICT, "which is stopped");
	DENIED(say(HOST2, "-dip " DIP), "its own host only");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_vm_starts_elsewhere_only_when_it_cannot_be_running)
{
	static const struct {
		const char *mark;
		int code;
	} rows[] = { { "gone host1", ERR_CONFLICT },
		         { "gone host1 silence=1 family=6", ERR_CONFLICT },
		         { "unhealthy " DIP " cause=interface+down", ERR_CONFLICT },
		         { "gone host1 silence=1", 0 },
		         { "unhealthy " DIP " cause=interface+missing", 0 } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin("schema 5");
		ALLOWED(say("", rows[i].mark));
		ck_assert_int_eq(start(HOST2, "clone", "if2"), ERR_CONFLICT);
		ck_assert_int_eq(start(HOST2, "web", "if2"), rows[i].code);
		ck_assert(is_in("web") && (rows[i].code != 0 || state.store.unhealthy.n == 0));
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_stale_attachment_yields_its_interface_and_keeps_its_address)
{
	for (int is_certain = 0; is_certain < 2; is_certain++) {
		struct change other = step_of(MOVE_START, OTHER, "db", "host1", "if1");
		begin("schema 5");
		other.dip.move.takes_interface = is_certain;
		if (!is_certain)
			ALLOWED(say("", "unhealthy " DIP " cause=interface+missing"));
		ALLOWED(put(HOST1, other));
		assert_place("host1 stopped ");
		ck_assert(is_in("web") && state.store.unhealthy.n == 0);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_stop_calls_off_completes_or_takes_back_a_move)
{
	begin("schema 5");
	ALLOWED(put(HOST2, step_of(MOVE_PREPARE, DIP, "web", "host2", "if2")));
	ALLOWED(stop(HOST2, "web"));
	ck_assert(!address()->move.is_incoming);
	ALLOWED(put(HOST2, step_of(MOVE_PREPARE, DIP, "web", "host2", "if2")));
	ALLOWED(put(HOST2, step_of(MOVE_SWITCH, DIP, "web", "host2", "")));
	ALLOWED(stop(HOST2, "web"));
	assert_place("host1 if1 ");
	ALLOWED(put(HOST2, step_of(MOVE_PREPARE, DIP, "web", "host2", "if2")));
	ALLOWED(stop(HOST1, "web"));
	assert_place("host2 if2 host1");
	ALLOWED(stop(HOST2, "web"));
	assert_place("host2 stopped host1");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_stop_on_the_new_host_keeps_the_address_there_unless_the_vm_may_have_gone_back)
{
	static const struct {
		bool may_return;
		bool is_old_host_lost;
		const char *place;
	} rows[] = { { false, false, "host2 stopped host1" },
		         { true, false, "host1 if1 " },
		         { true, true, "host2 stopped host1" } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct change end = step_of(MOVE_STOP, DIP, "web", "host2", "");
		end.dip.move.may_return = rows[i].may_return;
		begin("schema 17");
		ALLOWED(put(HOST2, step_of(MOVE_PREPARE, DIP, "web", "host2", "if2")));
		ALLOWED(put(HOST2, step_of(MOVE_SWITCH, DIP, "web", "host2", "")));
		if (rows[i].is_old_host_lost)
			ALLOWED(say("", "gone host1 silence=1"));
		ALLOWED(put(HOST2, end));
		assert_place(rows[i].place);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_host_runs_any_vm_only_by_the_setting_and_unless_its_grant_lists_tenants)
{
	begin("schema 17");
	struct change all = { .key.kind = OBJECT_SETTINGS, .settings = state.store.settings };
	all.settings.host_tenants = HOST_TENANTS_ALL;
	ALLOWED(stop(HOST1, "web"));
	ALLOWED(put(OPERATOR, grant_of(HOST2, NULL, "10.1.2.0/24", NULL, 0)));
	DENIED(start(HOST2, "web", "if2"), "is not in the prefixes");
	ALLOWED(put(OPERATOR, all));
	DENIED(put(HOST2, step_of(MOVE_START, OTHER, "new", "host2", "if3")), "is not in the prefixes");
	ALLOWED(put(OPERATOR, grant_of(HOST2, "bank", "10.1.0.0/16", NULL, 0)));
	DENIED(start(HOST2, "web", "if2"), "is not granted");
	ALLOWED(put(OPERATOR, grant_of(HOST2, NULL, "10.1.2.0/24", NULL, 0)));
	ALLOWED(start(HOST2, "web", "if2"));
	cluster_state_fini(&state);
}
END_TEST

static void restart_with(const char *groups)
{
	struct state_command command = { 0 };
	struct change changes[] = { step_of(MOVE_START, DIP, "web", "host1", "if1"), test_put_policy(DIP, "shop", groups) };
	ALLOWED(stop(HOST1, "web"));
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(change_list_append(&command.changes, &changes[i]), 0);
	ALLOWED(apply(HOST1, &command));
}

START_TEST(the_policy_of_a_start_replaces_a_later_one_only_when_it_has_changed)
{
	begin("schema 5");
	ALLOWED(put(OPERATOR, test_put_group("shop", "ssh", "in tcp 22 from anywhere")));
	restart_with("web");
	struct change tighter = test_put_policy(DIP, "shop", "ssh");
	tighter.policy->egress_pps = 100;
	ALLOWED(put(OPERATOR, tighter));
	restart_with("web");
	ck_assert(is_in("ssh"));
	restart_with("");
	ck_assert(is_in("ssh"));
	restart_with("web");
	ck_assert(is_in("web") && store_policy(&state.store, 0)->egress_pps == 100);
	cluster_state_fini(&state);
}
END_TEST

// As libvirt's hook starts a domain. NULL: its metadata names no policy.
static void restart_declaring(const char *agent, const char *groups, uint64_t egress_pps, const char *dns)
{
	struct state_command command = { 0 };
	struct change c = step_of(MOVE_START, DIP, "web", strchr(agent, '/') + 1, "if1");
	c.dip.move.clears_omitted = true;
	c.dip.dns[0] = dns != NULL ? addr_of(dns) : c.dip.dns[0];
	ALLOWED(put(OPERATOR, step_of(MOVE_STOP, DIP, "web", address()->host, "")));
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	if (groups != NULL) {
		c = test_put_policy(DIP, "shop", groups);
		c.policy->egress_pps = egress_pps;
		ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	}
	ALLOWED(apply(agent, &command));
	replace_by_snapshot(&state);
}

START_TEST(a_start_that_clears_omitted_options_removes_only_those_that_the_last_one_named)
{
	begin("schema 13");
	restart_declaring(HOST1, NULL, 0, NULL);
	ck_assert(is_in("web")); // an operator has set it
	restart_declaring(HOST1, "web", 100, "10.0.0.53");
	struct change tighter = test_put_policy(DIP, "shop", "web");
	tighter.policy->egress_pps = 50;
	tighter.policy->egress_bps = 9000000;
	ALLOWED(put(OPERATOR, tighter));
	ALLOWED(stop(HOST1, "web"));
	ALLOWED(start(HOST1, "web", "if1"));
	ck_assert(store_policy(&state.store, 0)->egress_pps == 50 && !ip_addr_is_unspecified(&address()->dns[0]));
	restart_declaring(HOST2, "web", 0, NULL);
	ck_assert(is_in("web") && store_policy(&state.store, 0)->egress_pps == 0);
	ck_assert(ip_addr_is_unspecified(&address()->dns[0]));
	restart_declaring(HOST1, NULL, 0, NULL);
	const struct dip_policy *left = store_policy(&state.store, 0);
	ck_assert(left->n_groups == 0 && left->egress_bps == 9000000 && strcmp(left->tenant, "shop") == 0);
	cluster_state_fini(&state);

	begin("schema 12"); // replicas of 0.3.0 ignore the request
	restart_declaring(HOST1, "web", 0, NULL);
	restart_declaring(HOST1, NULL, 0, NULL);
	ck_assert(is_in("web") && address()->declared_options == 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_later_address_ranks_behind_the_first_through_stops)
{
	begin("schema 5");
	ALLOWED(stop(HOST1, "web"));
	ALLOWED(say(OPERATOR, "dip 10.1.1.7 host1 web if1" MAC));
	ALLOWED(start(HOST1, "web", "if1"));
	ck_assert_uint_lt(address()->rank, store_lookup_dip(&state.store, ADDR("10.1.1.7"))->rank);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_host_needs_prefix_tenant_and_via_to_take_a_vm_by_a_move_or_a_start)
{
	for (int is_move = 0; is_move < 2; is_move++) {
		const struct change take = step_of(is_move ? MOVE_PREPARE : MOVE_START, DIP, "web", "host2", "if2");
		begin("schema 5");
		if (!is_move)
			ALLOWED(stop(HOST1, "web"));
		ALLOWED(put(OPERATOR, grant_of(HOST2, "*", "10.1.2.0/24", NULL, 0)));
		DENIED(put(HOST2, take), "is not in the prefixes");
		ALLOWED(put(OPERATOR, grant_of(HOST2, "bank", "10.1.0.0/16", NULL, 0)));
		DENIED(put(HOST2, take), "--tenants");
		ALLOWED(say(OPERATOR, "dip " DIP " host1 web if1" MAC " via=2001:db8:1::11"));
		DENIED(put(HOST2, take), "via: 2001:db8:1::11 is not in the prefixes");
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(expected_and_stopped_vms_count_towards_a_hosts_quota)
{
	struct change one = grant_of(HOST2, "*", "10.1.0.0/16", NULL, 0);
	one.grant->max_dips = 1;
	begin("schema 5");
	ALLOWED(put(OPERATOR, one));
	ALLOWED(say(OPERATOR, "dip " OTHER " host1 db if2" MAC));
	for (int again = 0; again < 2; again++)
		ALLOWED(put(HOST2, step_of(MOVE_PREPARE, DIP, "web", "host2", "if1")));
	REFUSED(put(HOST2, step_of(MOVE_PREPARE, OTHER, "db", "host2", "if2")), ERR_LIMIT, "its quota is 1");
	ALLOWED(stop(HOST1, "web"));
	ALLOWED(stop(HOST2, "web"));
	ALLOWED(put(HOST1, step_of(MOVE_STOP, OTHER, "db", "host1", "")));
	REFUSED(put(HOST2, step_of(MOVE_START, OTHER, "db", "host2", "if2")), ERR_LIMIT, "its quota is 1");
	ALLOWED(start(HOST2, "web", "if1"));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_placer_neither_touches_nor_hears_of_another_tenants_vm)
{
	static const enum move_step steps[] = { MOVE_NONE, MOVE_START, MOVE_PREPARE, MOVE_STOP, MOVE_SWITCH, MOVE_LEAVE };
	struct store seen;
	begin("schema 5");
	ALLOWED(say(OPERATOR, "dip " OTHER " host2 vault if2" MAC));
	ALLOWED(put(OPERATOR, test_put_policy(OTHER, "bank", "")));
	ALLOWED(put(OPERATOR, grant_of(PLACER, "shop", "10.1.1.0/24", NULL, 0)));
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		DENIED(put(PLACER, step_of(steps[i], OTHER, "guess", "host1", "if3")), OTHER " is not granted");
		DENIED(put(PLACER, step_of(steps[i], DIP, "web", "host2", "if2")), "interface: \"if2\" of host");
		DENIED(put(PLACER, step_of(steps[i], "10.1.1.5", "vault", "host2", "if2.100")), "is not granted");
	}
	ALLOWED(put(OPERATOR, step_of(MOVE_STOP, OTHER, "vault", "host2", "")));
	DENIED(put(PLACER, step_of(MOVE_NONE, "10.1.1.5", "vault", "host2", "if2")), "name:");
	ALLOWED(put(PLACER, step_of(MOVE_NONE, "10.1.1.5", "web", "host1", "if1")));
	get_seen(PLACER, false, &seen);
	ck_assert(seen.dips.n == 2 && seen.stopped.n == 0 && seen.policies.n == 1);
	store_fini(&seen);
	cluster_state_fini(&state);
}
END_TEST

static bool frees(const char *author, const char *vm, const char *host, bool is_asked)
{
	struct dip_info info = { .dip = addr_of(DIP) };
	const struct identity who = identity_of(author);
	text_copy(info.vm, sizeof info.vm, vm);
	struct change stop = change_of_step(&info, host, MOVE_STOP);
	stop.dip.move.frees_address = is_asked;
	return run_rules_stop_frees(&state.store, &who, &stop);
}

START_TEST(a_stop_frees_only_the_address_of_that_vm_on_that_host)
{
	begin("schema 17");
	ck_assert(!frees(HOST1, "web", "host1", false));
	ck_assert(frees(HOST1, "web", "host1", true));
	ck_assert(!frees(HOST1, "clone", "host1", true) && !frees(HOST2, "web", "host2", true));

	struct change prepare = change_of_step(store_lookup_dip(&state.store, ADDR(DIP)), "host2", MOVE_PREPARE);
	text_copy(prepare.dip.interface, sizeof prepare.dip.interface, "if2");
	ALLOWED(put(HOST2, prepare));
	ck_assert(!frees(HOST1, "web", "host1", true) && !frees(HOST2, "web", "host2", true));
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("runs", a_stop_frees_only_the_address_of_that_vm_on_that_host,
           a_stopped_vm_keeps_its_groups_and_leases_and_gets_no_connections,
           the_host_that_the_route_leads_to_forwards_wherever_the_vm_starts,
           a_vm_keeps_its_address_whatever_other_vms_do, a_vm_starts_elsewhere_only_when_it_cannot_be_running,
           a_stale_attachment_yields_its_interface_and_keeps_its_address,
           a_stop_calls_off_completes_or_takes_back_a_move,
           a_stop_on_the_new_host_keeps_the_address_there_unless_the_vm_may_have_gone_back,
           a_host_runs_any_vm_only_by_the_setting_and_unless_its_grant_lists_tenants,
           the_policy_of_a_start_replaces_a_later_one_only_when_it_has_changed,
           a_start_that_clears_omitted_options_removes_only_those_that_the_last_one_named,
           a_later_address_ranks_behind_the_first_through_stops,
           a_host_needs_prefix_tenant_and_via_to_take_a_vm_by_a_move_or_a_start,
           expected_and_stopped_vms_count_towards_a_hosts_quota,
           a_placer_neither_touches_nor_hears_of_another_tenants_vm)
