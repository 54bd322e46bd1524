#include "manager/clients/cli/site/plan.h"
#include "tests/support/suite.h"

static struct machine_address addresses[8];
static struct site_request request;
static struct site_facts facts;
static struct site_plan plan;

static struct ip_addr addr(const char *text)
{
	struct ip_addr a;
	ck_assert_int_eq(ip_addr_parse(text, &a, NULL), 0);
	return a;
}

static struct machine_address *give(const char *interface, const char *prefix)
{
	struct machine_address *a = &addresses[facts.network.n_addresses++];
	*a = (struct machine_address){ .is_up = true, .is_ethernet = true };
	ck_assert(text_copy(a->interface, sizeof a->interface, interface) &&
	          ip_prefix_parse(prefix, &a->prefix, NULL) == 0);
	return a;
}

static void begin(enum site_verb verb)
{
	request = (struct site_request){ .verb = verb, .manager = addr("192.0.2.10") };
	facts = (struct site_facts){ .is_root = true,
		                         .has_systemd = true,
		                         .has_jq = true,
		                         .host_name = "one",
		                         .memory_mb = 400,
		                         .free_disk_mb = 150,
		                         .network = { .addresses = addresses, .routes[0] = { "eth0", addr("192.0.2.1"), 0 } } };
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES)
		facts.roles[role].is_installed = true;
	give("eth0", "192.0.2.11/24");
	if (verb == SITE_JOIN)
		facts.source = addr("192.0.2.11");
}

static void ask_for_pool(const char *first, const char *last)
{
	request.pool = first;
	request.n_ranges = 1;
	request.ranges[0] = (struct addr_range){ addr(first), addr(last) };
}

static void must_plan(void)
{
	struct error err = { 0 };
	ck_assert_msg(site_plan_make(&request, &facts, &plan, &err) == 0, "%s", err.text);
}

static void must_refuse(const char *words)
{
	struct error err = { 0 };
	ck_assert_msg(site_plan_make(&request, &facts, &plan, &err) != 0 && strstr(err.text, words) != NULL,
	              "wanted \"%s\", got \"%s\"", words, err.text);
	ck_assert_uint_eq(plan.n_steps, 0);
}

static void must_choose(const char *wanted)
{
	char got[160];
	char text[2][IP_ADDR_TEXT_BYTES] = { "-", "-" };
	must_plan();
	for (int i = 0; i < 2; i++)
		if (plan.site.addresses[i].is_set)
			ip_addr_format(&plan.site.addresses[i].prefix.addr, text[i]);
	(void)text_format(got, sizeof got, "%s %s %s", plan.site.interface, text[0], text[1]);
	ck_assert_str_eq(got, wanted);
}

// From 1 on; 0: the plan has no such step.
static uint32_t position(enum step_kind kind, unsigned roles)
{
	for (uint32_t i = 0; i < plan.n_steps; i++)
		if (plan.steps[i].kind == kind && (plan.steps[i].roles & roles) == roles)
			return i + 1;
	return 0;
}

// The facts as they are after a step of `init` or `join`.
static void take(const struct site_step *step)
{
	const enum step_kind kind = step->kind;
	if (kind == STEP_CLAIM)
		facts.site = plan.site;
	ck_assert_msg(facts.site.stage != SITE_ABSENT, "\"%s\" comes before the record", step->text);
	if (kind == STEP_SETTINGS || kind == STEP_RESTORE || kind == STEP_ENROL)
		facts.site.stage = SITE_MEMBER;
	if (kind == STEP_ENROL)
		facts.site.pending = 0;
	if (kind == STEP_POOL)
		(void)text_copy(facts.site.pool, sizeof facts.site.pool, request.pool);
	facts.site.is_gateway_listed |= kind == STEP_LIST_GATEWAY;
	facts.has_authority |= kind == STEP_AUTHORITY;
	facts.has_issuer |= kind == STEP_ISSUER;
	facts.has_rotation |= kind == STEP_ROTATION;
	facts.has_context |= kind == STEP_CONTEXT;
	facts.has_operator = facts.has_context;
	SITE_EACH_ROLE (role, step->roles) {
		struct role_facts *f = &facts.roles[role];
		f->has_certificate |= kind == STEP_CERTIFICATE || kind == STEP_ENROL;
		f->has_config |= kind == STEP_CONFIG || (kind == STEP_ENROL && role == JOIN_MANAGER);
		f->is_started |= kind == STEP_START;
		f->used_path = "its own";
		ck_assert(!f->is_started || (f->has_config && f->has_certificate));
	}
}

// Returns the number of changes among the first n steps, without the record.
static uint32_t run(uint32_t n)
{
	uint32_t n_changes = 0;
	must_plan();
	for (uint32_t i = 0; i < n && i < plan.n_steps; i++) {
		take(&plan.steps[i]);
		n_changes += plan.steps[i].kind != STEP_WAIT && plan.steps[i].kind != STEP_CLAIM;
	}
	return n_changes;
}

static void begin_reset(bool has_leader, uint32_t n_others, uint32_t n_others_up)
{
	begin(SITE_INIT);
	run(SITE_STEPS_MAX);
	request.verb = SITE_RESET;
	facts.cluster = (struct cluster_facts){
		.has_leader = has_leader, .is_member = true, .is_up = true, .n_others = n_others, .n_others_up = n_others_up
	};
}

START_TEST(options_come_before_the_manager_the_pool_and_the_default_route)
{
	begin(SITE_INIT);
	give("eth1", "10.0.1.5/24");
	give("eth2", "10.0.2.5/24");
	must_choose("eth0 192.0.2.11 -");
	ask_for_pool("10.0.1.200", "10.0.1.210");
	must_choose("eth1 10.0.1.5 -");
	request = (struct site_request){ .verb = SITE_JOIN };
	must_refuse("no route to the manager");
	facts.source = addr("10.0.2.5");
	must_choose("eth2 10.0.2.5 -");
	request.addresses[0] = addr("10.0.1.5");
	must_choose("eth1 10.0.1.5 -");
	request.interface = "eth0";
	must_refuse("eth0 does not have 10.0.1.5");
	request = (struct site_request){ .interface = "eth9" };
	must_refuse("no interface \"eth9\"");
}
END_TEST

START_TEST(without_a_default_route_only_a_single_interface_is_taken)
{
	begin(SITE_INIT);
	facts.network.routes[0].interface[0] = '\0';
	give("docker0", "172.17.0.1/16");
	give("wg0", "10.9.0.1/24")->is_ethernet = false;
	give("eth1", "10.0.1.5/24")->is_up = false;
	must_choose("eth0 192.0.2.11 -");
	give("eth2", "10.0.2.5/24");
	must_refuse("both eth0 and eth2");
	request.interface = "eth1";
	must_refuse("eth1 is down");
	request.interface = "wg0";
	must_refuse("not an Ethernet interface");
	request.roles = 1 << JOIN_MANAGER;
	must_choose("wg0 10.9.0.1 -");
}
END_TEST

START_TEST(a_temporary_address_is_never_chosen_and_a_leased_one_is_warned_of)
{
	begin(SITE_JOIN);
	give("eth0", "2001:db8::aaaa/64")->is_fleeting = true;
	facts.source = addr("2001:db8::aaaa");
	must_choose("eth0 192.0.2.11 -");
	give("eth0", "2001:db8::bbbb/64")->is_leased = true;
	must_choose("eth0 192.0.2.11 2001:db8::bbbb");
	ck_assert_ptr_nonnull(strstr(plan.warnings[0], "2001:db8::bbbb comes from DHCP"));
	give("eth0", "2001:db8::f/128");
	give("eth0", "2001:db8::11/64");
	must_choose("eth0 192.0.2.11 2001:db8::11");
	ck_assert_uint_eq(plan.n_warnings, 0);
	request.addresses[1] = addr("2001:db8::11");
	must_choose("eth0 - 2001:db8::11");
	request.addresses[1] = facts.source;
	must_refuse("is temporary");
}
END_TEST

START_TEST(a_default_route_that_avoids_the_interface_is_named_and_never_refused)
{
	static const char *const cases[][2] = { { "eth1", "the replies leave by eth1" },
		                                    { "wg0", "wg0, which is not an Ethernet interface" },
		                                    { "", "no default route for IPv4" } };
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		begin(SITE_JOIN);
		give("eth0", "2001:db8::11/64");
		give("eth1", "10.0.1.5/24");
		give("wg0", "10.9.0.1/24")->is_ethernet = false;
		(void)text_copy(facts.network.routes[0].interface, SITE_INTERFACE_BYTES, cases[i][0]);
		must_choose("eth0 192.0.2.11 2001:db8::11");
		ck_assert_msg(plan.n_warnings == 1 && strstr(plan.warnings[0], cases[i][1]) != NULL, "%s", plan.warnings[0]);
		request.roles = 1 << JOIN_MANAGER;
		must_plan();
		ck_assert_uint_eq(plan.n_warnings, 0);
	}
}
END_TEST

START_TEST(a_member_follows_its_address_to_a_bridge_and_does_without_its_ipv6_address)
{
	begin(SITE_INIT);
	give("eth0", "2001:db8::11/64");
	run(SITE_STEPS_MAX);
	facts.network.n_addresses = 1;
	addresses[0].is_port = true;
	must_refuse("eth0 belongs to a bridge");
	give("vmbr0", "192.0.2.11/24");
	request.interface = "eth0";
	must_choose("vmbr0 192.0.2.11 2001:db8::11");
	ck_assert_ptr_nonnull(strstr(plan.warnings[0], "vmbr0 no longer has the address 2001:db8::11"));
	ask_for_pool("2001:db8::f0", "2001:db8::ff");
	must_refuse("needs an IPv6 address");
}
END_TEST

START_TEST(filters_that_cannot_attach_are_refused_and_what_runs_before_them_is_named)
{
	begin(SITE_INIT);
	addresses[0].hooks = (struct hooks){ .has_ingress_qdisc = true };
	must_refuse("replace it with `clsact`");
	addresses[0].hooks = (struct hooks){ .slots[true][true].is_taken = true };
	must_refuse("has priority 7");
	addresses[0].hooks = (struct hooks){ .slots[false][false].has_earlier = true, .has_lro = true };
	must_plan();
	ck_assert_ptr_nonnull(strstr(plan.warnings[0], "a tc filter of eth0 runs before"));
	ck_assert_ptr_nonnull(strstr(plan.warnings[1], "large receive offload"));
}
END_TEST

START_TEST(the_host_name_is_made_valid)
{
	begin(SITE_INIT);
	(void)text_copy(facts.host_name, sizeof facts.host_name, "-Al's box.lan");
	must_plan();
	ck_assert_str_eq(plan.site.name, "Al-s-box.lan");
	memset(facts.host_name, 'x', 64);
	must_plan();
	ck_assert_uint_eq(strlen(plan.site.name), 63);
	(void)text_copy(facts.host_name, sizeof facts.host_name, "localhost");
	must_refuse("give --name");
	request.name = "a b";
	must_refuse("--name: must be");
}
END_TEST

#define REFUSES(change, words) (begin(SITE_INIT), must_plan(), (change), must_refuse(words))

START_TEST(a_machine_that_is_unfit_gets_no_step)
{
	REFUSES(facts.is_root = false, "sudo");
	REFUSES(facts.has_systemd = false, "systemd");
	REFUSES(strcpy(facts.roles[JOIN_MUX].kernel_refusal, "no veth"), "the mux cannot run on this machine: no veth");
	REFUSES(facts.has_jq = false, "jq");
	REFUSES(facts.memory_mb--, "399 MB of memory");
	REFUSES(facts.free_disk_mb--, "149 MB free");
	REFUSES(facts.roles[JOIN_MUX].is_installed = false, "ananta-mux");
	REFUSES(facts.roles[JOIN_MANAGER].taken_port = 7401, "port 7401");
	REFUSES(facts.roles[JOIN_AGENT].used_path = "/a", "/a was not made by");
	REFUSES(facts.used_path = "/b", "/b was not made by");
	REFUSES(request.roles = 1 << JOIN_MUX, "must be a manager");
	REFUSES(ask_for_pool("192.0.2.11", "192.0.2.20"), "this machine's address");
	REFUSES(ask_for_pool("192.0.2.0", "192.0.2.1"), "the gateway");
	REFUSES(ask_for_pool("192.0.2.250", "192.0.2.255"), "broadcast");
	REFUSES(ask_for_pool("2001:db8::1", "2001:db8::2"), "needs an IPv6 address");
}
END_TEST

enum { GATEWAY = 1 << JOIN_GATEWAY };

START_TEST(a_new_site_does_without_an_unfit_gateway_unless_it_is_asked_for)
{
	for (int is_installed = 0; is_installed < 2; is_installed++) {
		const char *cause = is_installed ? "port 8443" : "is not installed";
		begin(SITE_INIT);
		facts.roles[JOIN_GATEWAY] =
			(struct role_facts){ .is_installed = is_installed, .taken_port = is_installed ? 8443 : 0 };
		request.gateway_port = 8443;
		must_refuse(cause);
		request.gateway_port = 0;
		run(SITE_STEPS_MAX);
		ck_assert(plan.site.roles == JOIN_USUAL_ROLES && plan.n_warnings == 1 &&
		          strstr(plan.warnings[0], cause) != NULL);
		request.roles = GATEWAY;
		must_refuse(cause);
		facts.roles[JOIN_GATEWAY] = (struct role_facts){ .is_installed = true };
		request.gateway_port = 9443;
		ck_assert_uint_eq(run(SITE_STEPS_MAX), 4);
		ck_assert_ptr_nonnull(strstr(plan.steps[position(STEP_LIST_GATEWAY, 0) - 1].text, "https://192.0.2.11:9443"));
	}
	REFUSES((run(SITE_STEPS_MAX), request.gateway_port = 443), "was set up with port 8443");
	REFUSES((request.roles = JOIN_USUAL_ROLES, request.gateway_port = 443), "only a gateway");
}
END_TEST

START_TEST(only_an_operator_takes_a_gateway_off_the_list)
{
	begin_reset(true, 2, 2);
	must_plan();
	ck_assert(position(STEP_STOP, GATEWAY) > 0 && position(STEP_LEAVE, GATEWAY) > 0 &&
	          position(STEP_CLEAN_UP, GATEWAY) == 0);
	facts.has_operator = false;
	must_plan();
	ck_assert(position(STEP_LEAVE, GATEWAY) == 0 && strstr(plan.warnings[0], "gateway remove one") != NULL);
}
END_TEST

START_TEST(a_member_keeps_its_cluster_name_and_address)
{
	REFUSES((run(SITE_STEPS_MAX), request.name = "two"), "is already one");
	REFUSES((run(SITE_STEPS_MAX), request.verb = SITE_JOIN), "run `join` on another one");
	REFUSES((run(SITE_STEPS_MAX), facts.site.is_founder = false), "`anantactl join` has been run");
	REFUSES((run(SITE_STEPS_MAX), facts.is_other_cluster = true), "another site");
	REFUSES((run(SITE_STEPS_MAX), facts.network.n_addresses = 0), "no longer has");
	REFUSES((run(SITE_STEPS_MAX), facts.site.stage = SITE_LEAVING), "unfinished");
	REFUSES((run(SITE_STEPS_MAX), facts.has_authority = facts.has_issuer = false), "are gone");
}
END_TEST

static uint32_t count_changes(enum site_verb verb, unsigned roles, uint32_t killed_at)
{
	begin(verb);
	request.roles = roles;
	if (verb == SITE_INIT)
		ask_for_pool("192.0.2.240", "192.0.2.250");
	uint32_t n = run(killed_at);
	n += run(SITE_STEPS_MAX);
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES)
		ck_assert(facts.roles[role].is_started == join_roles_have(roles, role));
	must_plan();
	ck_assert(!site_plan_has_changes(&plan));
	return n;
}

START_TEST(wherever_a_run_is_killed_the_next_does_exactly_the_rest)
{
	for (unsigned roles = 1; roles <= JOIN_ALL_ROLES; roles++) {
		for (uint32_t at = 1; (roles & JOIN_AS_TENANT) == 0 && at < SITE_STEPS_MAX; at++) {
			ck_assert_uint_eq(count_changes(SITE_JOIN, roles, at), count_changes(SITE_JOIN, roles, 0));
			ck_assert_uint_eq(count_changes(SITE_INIT, roles | 1, at), count_changes(SITE_INIT, roles | 1, 0));
		}
	}
}
END_TEST

START_TEST(a_role_is_added_alone_and_never_over_one_made_by_hand)
{
	begin(SITE_JOIN);
	request.roles = 1 << JOIN_AGENT;
	run(SITE_STEPS_MAX);
	request.roles = 1 << JOIN_MUX;
	run(1);
	facts.roles[JOIN_MUX].has_certificate = true; // it was killed before the enrolment had ended
	ck_assert_uint_eq(run(SITE_STEPS_MAX), 3);
	ck_assert_uint_eq(position(STEP_ENROL, 1 << JOIN_AGENT), 0);
	request.roles = JOIN_ALL_ROLES;
	facts.roles[JOIN_MANAGER] = (struct role_facts){ .is_installed = true, .has_config = true, .used_path = "/m" };
	must_refuse("/m was not made by");
	request.verb = SITE_RESET;
	must_plan();
	ck_assert_uint_eq(position(STEP_STOP, 1 << JOIN_MANAGER) + position(STEP_REMOVE, 1 << JOIN_MANAGER), 0);
}
END_TEST

START_TEST(reset_never_costs_the_majority_or_the_only_copy_of_the_data)
{
	begin_reset(true, 2, 1);
	must_refuse("lose its majority");
	begin_reset(true, 3, 2);
	must_plan();
	ck_assert_uint_eq(position(STEP_DRAIN, 0), 1);
	ck_assert_uint_eq(position(STEP_LEAVE, 1 << JOIN_MANAGER) + 1, position(STEP_STOP, 1 << JOIN_MANAGER));
	ck_assert_uint_eq(position(STEP_KEEP_AUTHORITY, 0), plan.n_steps - 1);
	for (unsigned has_leader = 0; has_leader < 2; has_leader++) {
		begin_reset(has_leader, has_leader ? 0 : 2, 0);
		must_plan();
		ck_assert_uint_eq(position(STEP_BACKUP, 0), has_leader);
		ck_assert_uint_eq(position(STEP_KEEP_DATA, 0), plan.n_steps - 1);
		ck_assert_uint_eq(position(STEP_LEAVE, 0), 0);
		ck_assert_uint_eq(plan.n_warnings, 1);
	}
	facts.site.stage = SITE_LEFT;
	must_plan();
	ck_assert_uint_eq(position(STEP_REMOVE, 0), 1);
	facts.site = (struct site){ 0 };
	must_refuse("undoes only those");
}
END_TEST

START_TEST(a_tenants_token_puts_the_tenant_before_the_name)
{
	begin(SITE_JOIN);
	request.roles = 1u << JOIN_AGENT;
	request.name = "node1";
	(void)text_copy(request.tenant, sizeof request.tenant, "prod");
	ck_assert_uint_gt(run(SITE_STEPS_MAX), 0);
	ck_assert_str_eq(facts.site.name, "prod.node1");
	request.tenant[0] = '\0'; // a member does not ask the managers
	ck_assert_uint_eq(run(SITE_STEPS_MAX), 0);
	request.name = "node2";
	must_refuse("is already prod.node1");
}
END_TEST

static bool warns(const char *words)
{
	for (uint32_t i = 0; i < plan.n_warnings; i++)
		if (strstr(plan.warnings[i], words) != NULL)
			return true;
	return false;
}

static bool notifies_cluster(void)
{
	must_plan();
	ck_assert_uint_gt(position(STEP_REMOVE, 0), 0);
	return position(STEP_DRAIN, 0) + position(STEP_LEAVE, 0) + position(STEP_BACKUP, 0) > 0;
}

START_TEST(reset_acts_for_a_server_only_on_that_server)
{
	static const struct {
		enum site_origin origin;
		bool has_address;
		bool is_up; // a manager answers at the recorded address
		bool notifies_cluster;
	} rows[] = {
		{ ORIGIN_HERE, true, true, true },       { ORIGIN_UNKNOWN, true, true, true },
		{ ORIGIN_HERE, false, false, true }, // its address was changed
		{ ORIGIN_HERE, false, true, false },     { ORIGIN_UNKNOWN, false, true, false },
		{ ORIGIN_UNKNOWN, false, false, false }, { ORIGIN_ELSEWHERE, false, false, false },
		{ ORIGIN_ELSEWHERE, true, true, false },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin_reset(true, 2, 2);
		facts.origin = rows[i].origin;
		facts.cluster.is_up = rows[i].is_up;
		if (!rows[i].has_address)
			addresses[0].prefix.addr = addr("192.0.2.99");
		ck_assert_msg(notifies_cluster() == rows[i].notifies_cluster, "row %zu", i);
		ck_assert(rows[i].notifies_cluster || (warns("may be a clone of one") && position(STEP_KEEP_DATA, 0) > 0));
	}
	begin_reset(true, 2, 2);
	facts.cluster.is_member = false;
	facts.cluster.is_refused = true;
	ck_assert(!notifies_cluster());
}
END_TEST

START_TEST(every_other_command_sends_a_clone_to_reset)
{
	for (enum site_verb verb = SITE_INIT; verb <= SITE_UPGRADE; verb++) {
		begin_reset(false, 1, 0);
		addresses[0].prefix.addr = addr("192.0.2.99");
		request.verb = verb;
		if (verb != SITE_RESET)
			must_refuse("leaves the original alone");
	}
}
END_TEST

static void begin_join(uint32_t n_managers)
{
	begin(SITE_JOIN);
	request.roles = JOIN_USUAL_ROLES;
	request.takes_token_roles = true;
	request.n_managers = n_managers;
}

START_TEST(a_full_server_makes_its_own_gateway_wherever_its_join_is_killed)
{
	for (uint32_t at = 0; at < SITE_STEPS_MAX; at++) {
		begin_join(2);
		run(at);
		run(SITE_STEPS_MAX);
		ck_assert(facts.roles[JOIN_GATEWAY].is_started && facts.site.is_gateway_listed);
		ck_assert_uint_eq(position(STEP_ENROL, GATEWAY), 0);
		must_plan();
		ck_assert(!site_plan_has_changes(&plan));
	}
	begin_join(2);
	facts.roles[JOIN_GATEWAY].taken_port = 8443;
	must_plan();
	ck_assert(plan.site.roles == JOIN_USUAL_ROLES && warns("no console"));
	begin_join(2);
	request.takes_token_roles = false;
	must_plan();
	ck_assert_uint_eq(plan.site.roles, JOIN_USUAL_ROLES);
}
END_TEST

START_TEST(only_the_second_server_is_told_what_two_cannot_do)
{
	for (uint32_t n_managers = 1; n_managers <= 2; n_managers++) {
		begin_join(n_managers);
		must_plan();
		ck_assert(warns("anantactl cluster recover") == (n_managers == 1));
	}
}
END_TEST

START_TEST(join_gives_a_new_manager_to_a_server_whose_manager_was_removed)
{
	begin_reset(true, 1, 1);
	facts.cluster.is_member = false;
	facts.cluster.is_removed = true;
	facts.source = addr("192.0.2.11");
	request = (struct site_request){ .verb = SITE_JOIN, .roles = JOIN_ALL_ROLES };
	must_plan();
	ck_assert(!plan.site.is_founder && plan.site.pending == 1 << JOIN_MANAGER);
	ck_assert_uint_eq(position(STEP_DISCARD, 0) + 1, position(STEP_ENROL, 0));
	ck_assert_uint_gt(position(STEP_START, 1 << JOIN_MANAGER), 0);
}
END_TEST

static void begin_recovery(uint32_t n_others, uint32_t n_others_up)
{
	begin_reset(false, n_others, n_others_up);
	request.verb = SITE_RECOVER;
}

START_TEST(only_the_best_survivor_of_a_minority_goes_on_alone)
{
	for (uint32_t n_others = 1; n_others < 5; n_others++) {
		for (uint32_t n_up = 0; n_up <= n_others; n_up++) {
			begin_recovery(n_others, n_up);
			if (n_up + 1 > n_others - n_up) {
				must_refuse("they are not lost");
				continue;
			}
			must_plan();
			ck_assert_uint_eq(position(STEP_GO_ALONE, 0), 1);
			ck_assert_uint_eq(position(STEP_STOP, 0) + position(STEP_RESTART, 0), 0);
		}
	}
	begin_recovery(4, 1);
	facts.cluster.ahead_id = 3;
	must_refuse("manager 3 has newer changes");
	(void)text_copy(facts.cluster.rival, sizeof facts.cluster.rival, "192.0.2.14:7400");
	must_refuse("a leader with another history at 192.0.2.14:7400");
	facts.cluster.hidden_leader_id = 2;
	must_refuse("manager 2 leads, so it is not lost");
	facts.cluster.is_up = false;
	must_refuse("does not answer");
	facts.cluster.has_lost_data = true;
	must_refuse("no copy of the state");
	facts.cluster.has_leader = true;
	must_plan();
	ck_assert(!site_plan_has_changes(&plan));
	facts.site = (struct site){ 0 };
	must_refuse("recovery.md");
}
END_TEST

START_TEST(upgrade_restarts_what_is_outdated_and_waits_for_each_before_the_next)
{
	begin_reset(true, 2, 2);
	request.verb = SITE_UPGRADE;
	must_plan();
	ck_assert(!site_plan_has_changes(&plan));
	facts.roles[JOIN_MANAGER].is_outdated = facts.roles[JOIN_AGENT].is_outdated = true;
	must_plan();
	ck_assert_uint_eq(position(STEP_ORIGIN, 0), 1);
	ck_assert_uint_eq(position(STEP_RESTART, 1 << JOIN_MUX), 0);
	ck_assert_uint_eq(position(STEP_RESTART, 1 << JOIN_MANAGER) + 1, position(STEP_WAIT, 1 << JOIN_MANAGER));
	ck_assert_uint_gt(position(STEP_RESTART, 1 << JOIN_AGENT), position(STEP_WAIT, 1 << JOIN_MUX));
	facts.cluster.has_leader = false;
	must_refuse("no leader");
}
END_TEST

START_TEST(a_restore_comes_before_the_nodes_and_never_over_another_site)
{
	begin(SITE_INIT);
	request.restore = "monday.ananta";
	request.backup.cluster_id = 7;
	must_plan();
	ck_assert(warns("new CA") && position(STEP_SETTINGS, 0) == 0);
	ck_assert_uint_eq(position(STEP_RESTORE, 0), position(STEP_WAIT, 1 << JOIN_MANAGER) + 1);
	ck_assert_uint_lt(position(STEP_RESTORE, 0), position(STEP_START, 1 << JOIN_MUX));
	facts.kept_authority = "/safe";
	run(SITE_STEPS_MAX);
	ck_assert(!warns("new CA"));
	facts.cluster.cluster_id = 7;
	must_plan();
	ck_assert(!site_plan_has_changes(&plan));
	facts.cluster.cluster_id = 9;
	must_refuse("part of a site already");
}
END_TEST

START_TEST(a_pod_needs_no_systemd_and_its_reset_only_stops_and_deletes)
{
	begin(SITE_INIT);
	facts.has_systemd = false;
	must_refuse("systemd does not run");
	facts.is_pod = true;
	must_plan();
	ck_assert(position(STEP_START, 0) == 0 && position(STEP_WAIT, 1u << JOIN_MUX) == 0);
	ck_assert_uint_lt(position(STEP_WAIT, 1u << JOIN_MANAGER) - 1, position(STEP_SETTINGS, 0));
	facts.site = plan.site;
	request.verb = SITE_RESET;
	must_plan();
	ck_assert_uint_eq(plan.n_warnings, 0);
	ck_assert_uint_eq(position(STEP_REMOVE, 0), 5);
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES)
		ck_assert_uint_ne(position(STEP_STOP, 1u << role), 0);
}
END_TEST

START_TEST(a_member_adds_its_second_family_and_records_it_last)
{
	REFUSES((run(SITE_STEPS_MAX), request.addresses[1] = addr("2001:db8::11")), "does not have 2001:db8::11");
	give("eth0", "2001:db8::11/64");
	must_choose("eth0 192.0.2.11 2001:db8::11");
	for (enum join_role role = JOIN_MUX; role <= JOIN_AGENT; role++) {
		ck_assert(position(STEP_ADDRESSES, 0) != 0 && position(STEP_ADDRESSES, 0) < position(STEP_CONFIG, 1u << role));
		ck_assert_uint_lt(position(STEP_CONFIG, 1u << role), position(STEP_RESTART, 1u << role));
		ck_assert_uint_lt(position(STEP_RESTART, 1u << role), position(STEP_CLAIM, 0));
	}
	run(SITE_STEPS_MAX);
	must_plan();
	ck_assert(!site_plan_has_changes(&plan));
	request.addresses[1] = give("eth0", "2001:db8::12/64")->prefix.addr;
	must_refuse("is already one");
}
END_TEST

SUITE_MAIN(
	"site-plan", reset_acts_for_a_server_only_on_that_server, every_other_command_sends_a_clone_to_reset,
	a_full_server_makes_its_own_gateway_wherever_its_join_is_killed, only_the_second_server_is_told_what_two_cannot_do,
	join_gives_a_new_manager_to_a_server_whose_manager_was_removed, only_the_best_survivor_of_a_minority_goes_on_alone,
	upgrade_restarts_what_is_outdated_and_waits_for_each_before_the_next,
	a_restore_comes_before_the_nodes_and_never_over_another_site,
	options_come_before_the_manager_the_pool_and_the_default_route,
	without_a_default_route_only_a_single_interface_is_taken,
	a_temporary_address_is_never_chosen_and_a_leased_one_is_warned_of, the_host_name_is_made_valid,
	filters_that_cannot_attach_are_refused_and_what_runs_before_them_is_named,
	a_default_route_that_avoids_the_interface_is_named_and_never_refused,
	a_member_follows_its_address_to_a_bridge_and_does_without_its_ipv6_address,
	a_tenants_token_puts_the_tenant_before_the_name, a_machine_that_is_unfit_gets_no_step,
	a_new_site_does_without_an_unfit_gateway_unless_it_is_asked_for, only_an_operator_takes_a_gateway_off_the_list,
	a_member_keeps_its_cluster_name_and_address, wherever_a_run_is_killed_the_next_does_exactly_the_rest,
	a_role_is_added_alone_and_never_over_one_made_by_hand, reset_never_costs_the_majority_or_the_only_copy_of_the_data,
	a_pod_needs_no_systemd_and_its_reset_only_stops_and_deletes, a_member_adds_its_second_family_and_records_it_last)
