// From the options for a fabric to a plan and a configuration.
#include <stdcountof.h>

#include "common/bgp/bgp_config.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "manager/clients/cli/site/bird_unit.h"
#include "manager/clients/cli/site/configs.h"
#include "manager/clients/cli/site/pci_uplink.h"
#include "manager/clients/cli/site/plan.h"
#include "manager/clients/cli/site/request.h"
#include "tests/support/suite.h"

#define NIC "--roles agent --uplink eth1 --address 10.0.1.31/24 "
#define BGP "--as 65001 --peer-as 65011 "
#define SEGMENT NIC BGP "--peer 10.0.1.1,10.0.1.2 "
#define UNNUMBERED "--roles agent --uplink eth1,eth2 --address 10.0.9.31 " BGP
#define NUMBERED UNNUMBERED "--link-address 10.21.0.1/31,10.22.0.1/31 --peer 10.21.0.0,10.22.0.0 "
#define TWENTY "01234567890123456789"

static struct machine_address addresses[2];
static struct site_request request;
static struct site_facts facts;
static struct site_plan plan;
static struct error err;

static void give(const char *interface, const char *prefix, bool is_leased)
{
	struct machine_address *a = &addresses[facts.network.n_addresses++];
	*a = (struct machine_address){ .is_up = true, .is_ethernet = true, .is_leased = is_leased };
	ck_assert(text_copy(a->interface, sizeof a->interface, interface));
	ck_assert_int_eq(ip_prefix_parse(prefix, &a->prefix, NULL), 0);
}

static void begin(void)
{
	facts = (struct site_facts){ .is_root = true,
		                         .has_systemd = true,
		                         .has_jq = true,
		                         .host_name = "one",
		                         .memory_mb = 400,
		                         .free_disk_mb = 150,
		                         .network.addresses = addresses,
		                         .fabric.bird.is_installed = true };
	for (int i = 0; i < SITE_UPLINKS_MAX; i++)
		facts.fabric.links[i] = (struct machine_link){ .is_ethernet = true, .mtu_max = 1600 };
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES)
		facts.roles[role].is_installed = true;
	give("eth0", "192.168.0.31/24", false);
	facts.source = addresses[0].prefix.addr;
}

static int make_plan(enum site_verb verb, const char *line)
{
	static struct options options;
	static char copy[1024];
	char *words[64];
	char *rest;
	int n = 0;
	ck_assert(text_copy(copy, sizeof copy, line));
	for (char *word = strtok_r(copy, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest))
		words[n++] = word;
	err = (struct error){ 0 };
	request = (struct site_request){ .verb = verb };
	ck_assert_msg(options_parse(dispatch_table, n, words, &options, &err) == 0, "%s", err.text);
	const int code = request_read(&options, &request, &err);
	return code != 0 ? code : site_plan_make(&request, &facts, &plan, &err);
}

static void must_plan(const char *line)
{
	ck_assert_msg(make_plan(SITE_JOIN, line) == 0, "%s: %s", line, err.text);
}

static void must_refuse(const char *line, const char *words)
{
	ck_assert_msg(make_plan(SITE_JOIN, line) != 0 && strstr(err.text, words) != NULL, "%s: \"%s\"", line, err.text);
}

static uint32_t position(enum step_kind kind)
{
	for (uint32_t i = 0; i < plan.n_steps; i++)
		if (plan.steps[i].kind == kind)
			return i;
	ck_abort_msg("the plan lacks step %d", kind);
	return 0;
}

static void become_member(const char *line)
{
	begin();
	must_plan(line);
	facts.site = plan.site;
	facts.site.stage = SITE_MEMBER;
	facts.site.pending = 0;
	facts.roles[JOIN_AGENT] =
		(struct role_facts){ .is_installed = true, .has_certificate = true, .has_config = true, .is_started = true };
	facts.fabric.bird.is_ours = facts.fabric.bird.is_serving = facts.fabric.bird.is_port_taken = true;
}

static void read_as_program(struct node_config *node, struct bgp_file_config *bgp)
{
	struct json_reader r;
	json_t *config = configs_node(&plan.site, JOIN_AGENT, json_pack("[s]", "10.0.0.11:7400"), facts.memory_mb);
	json_t *fields = fabric_config(&request.fabric, JOIN_AGENT);
	pci_uplink_configure(&facts.fabric.pci, config);
	ck_assert(!fabric_is_configured(config, fields));
	json_object_update_recursive(config, fields);
	ck_assert(fabric_is_configured(config, fields));
	json_reader_init(&r, config, "", &err);
	node_config_read(node, &r);
	bgp_config_read(bgp, node, &r);
	ck_assert_msg(err.code == 0, "%s", err.text);
	json_decref(fields);
	json_decref(config);
}

START_TEST(the_programs_accept_each_form_with_any_further_options)
{
	static const char *const forms[] = {
		SEGMENT,
		SEGMENT "--address 10.0.1.31/24,2001:db8::31/64 --gateway 2001:db8::1",
		NUMBERED,
		UNNUMBERED "--peer fe80::1,fe80::2",
	};
	for (unsigned i = 0; i < 16 * sizeof forms / sizeof *forms; i++) {
		char line[512];
		struct node_config node;
		struct bgp_file_config bgp = { 0 };
		(void)text_format(line, sizeof line, "%s %s %s %s %s", forms[i / 16], i & 1 ? "--mtu 1280 --vlan 4094" : "",
		                  i & 2 ? "--password " TWENTY TWENTY TWENTY TWENTY : "", i & 4 ? "--peer-as 1,4294967295" : "",
		                  i & 8 ? "--bfd-ms 300 --communities 1:2,1:2:3" : "");
		begin();
		must_plan(line);
		read_as_program(&node, &bgp);
		ck_assert(!node.uplink_is_shared && bgp.bgp.n_peers == 2);
		ck_assert_uint_eq(node.mtu, i & 1 ? 1280 : FABRIC_MTU_DEFAULT);
		ck_assert_uint_eq(strlen(bgp.bgp.peers[1].password), i & 2 ? 80 : 0);
		ck_assert_uint_eq(bgp.bgp.peers[1].as, i & 4 ? UINT32_MAX : 65011);
		ck_assert_uint_eq(bgp.bgp.bfd_interval_ms, i & 8 ? 300 : 100);
	}
}
END_TEST

START_TEST(unnumbered_links_need_no_peers)
{
	static const char *const lines[] = { UNNUMBERED, UNNUMBERED "--uplink eth1",
		                                 UNNUMBERED "--uplink eth1 --peer fe80::1" };
	for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
		struct node_config node;
		struct bgp_file_config bgp = { 0 };
		begin();
		must_plan(lines[i]);
		read_as_program(&node, &bgp);
		ck_assert(node_config_is_unnumbered(&node) && bgp.bgp.n_peers == request.fabric.n_uplinks);
	}
}
END_TEST

START_TEST(options_that_cannot_work_are_refused_by_name)
{
	static const char *const cases[][2] = {
		{ NIC, "--gateway: name a router" },
		{ NIC BGP, "--peer: give" },
		{ NIC "--peer 10.0.1.1", "--peer: needs --as" },
		{ SEGMENT "--peer 10.0.2.1", "--peer: 10.0.2.1 is not on the link" },
		{ SEGMENT "--peer 10.0.1.31", "is not on the link" },
		{ SEGMENT "--gateway 10.0.2.1", "--gateway: 10.0.2.1 is not" },
		{ SEGMENT "--address 10.0.1.31/24,2001:db8::31/64", "subnet of 2001:db8::31/64" },
		{ SEGMENT "--peer-as 1,2,3", "--peer-as: " },
		{ SEGMENT "--roles mux,agent", "--uplink: one program" },
		{ SEGMENT "--uplink eth0", "eth0 has the address 192.168.0.31" },
		{ SEGMENT "--uplink a,b,c", "--uplink: give one" },
		{ SEGMENT "--mtu 1601", "--mtu: eth1 takes at most 1600" },
		{ SEGMENT "--own-daemon", "--own-daemon: " },
		{ SEGMENT "--password x" TWENTY TWENTY TWENTY TWENTY, "--password: " },
		{ SEGMENT "--prefixes 10.0.0.0/16", "overlaps this machine's" },
		{ SEGMENT "--prefixes 10.1.1.1/24", "host bits" },
		{ SEGMENT "--prefixes 2001:db8:1::/64", "needs an IPv6" },
		{ SEGMENT "--prefixes 10.1.1.0/24 --roles mux", "only a host" },
		{ SEGMENT "--prefixes 10.1.1.0/24,10.1.2.0/24,10.1.3.0/24,10.1.4.0/24,10.1.5.0/24", "at most 4" },
		{ NUMBERED "--address 10.0.9.31/24", "must be a /32" },
		{ NUMBERED "--address 10.0.9.31,2001:db8::31", "--link-address: " },
		{ UNNUMBERED "--password x", "--peer: a password" },
		{ UNNUMBERED "--peer fe80::1", "--peer: name one" },
		{ UNNUMBERED "--bfd-ms 0", "need BFD" },
		{ UNNUMBERED "--address 192.168.0.31", "eth0 has it already" },
		{ BGP "--peer 192.168.0.1 --roles manager", "only a mux or an agent" },
	};
	begin();
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		must_refuse(cases[i][0], cases[i][1]);
}
END_TEST

#define PCI "--roles agent --uplink 3b:00.0 --address 10.0.1.31/24 --gateway 10.0.1.1 "

static void give_pci_plan(const char *missing, const char *interface)
{
	json_t *said =
		json_pack("{s:[s*], s:[s], s:[s, s]}", "missing", missing, "interfaces", interface, "eal", "-m", "1");
	pci_uplink_read_plan(said, &facts.fabric.pci);
	json_decref(said);
}

START_TEST(a_pci_address_becomes_a_device_that_is_taken_before_the_start_and_returned_after_the_stop)
{
	static struct node_config node;
	static struct bgp_file_config bgp;
	begin();
	give_pci_plan(NULL, "");
	must_plan("--roles agent --uplink 3b:00.0,3b:00.1 --address 10.0.9.31 " BGP);
	read_as_program(&node, &bgp);
	ck_assert_str_eq(node.links[1].device, "0000:3b:00.1");
	must_plan(PCI);
	read_as_program(&node, &bgp);
	ck_assert_str_eq(node.uplink_device, "0000:3b:00.0");
	ck_assert(node.uplink_busy_poll && node.n_eal_args == 2);
	ck_assert(position(STEP_ENROL) < position(STEP_TAKE_NICS) && position(STEP_TAKE_NICS) < position(STEP_START));
	facts.site = plan.site;
	facts.roles[JOIN_AGENT].has_config = true;
	ck_assert_int_eq(make_plan(SITE_RESET, "reset"), 0);
	ck_assert_uint_lt(position(STEP_STOP), position(STEP_GIVE_BACK_NICS));
}
END_TEST

START_TEST(a_pci_address_is_refused_if_something_is_missing_or_the_nic_carries_a_login)
{
	begin();
	give_pci_plan("no IOMMU", "");
	must_refuse(PCI, "--uplink: no IOMMU");
	give_pci_plan(NULL, "eth0");
	must_refuse(PCI, "eth0 has the address 192.168.0.31");
	must_refuse(UNNUMBERED "--uplink eth1,3b:00.0", "two interfaces, or two PCI addresses");
	must_refuse(UNNUMBERED "--uplink 3b:00.0,0000:3b:00.0", "two different ones");
	must_refuse(PCI "--xdp", "--xdp: ");
	pci_uplink_read_plan(NULL, &facts.fabric.pci);
	must_refuse(PCI, "--plan-nics fails");
}
END_TEST

START_TEST(sixteen_peers_fit)
{
	char line[512] = NIC BGP "--peer 10.0.1.1";
	begin();
	for (int n = 1; n <= BGP_PEERS_MAX; n++) {
		must_plan(line);
		(void)text_format(line + strlen(line), sizeof line - strlen(line), ",10.0.1.%d", n + 1);
	}
	must_refuse(line, "at most 16");
}
END_TEST

START_TEST(an_advertised_address_protects_a_nic_only_if_the_operator_needs_it)
{
	begin();
	give("eth1", "2001:db8::5/64", true);
	must_plan(SEGMENT);
	facts.fabric.login = addresses[1].prefix.addr;
	must_refuse(SEGMENT, "cut off");
	begin();
	facts.network.n_addresses = 0;
	give("eth1", "2001:db8::5/64", true);
	must_refuse(SEGMENT, "cut off");
}
END_TEST

START_TEST(only_an_unused_bird_is_borrowed)
{
	ck_assert(!bird_unit_is_configured("router id 1.1.1.1; protocol static { ipv4; }\n# protocol bgp {\n# route"));
	ck_assert(bird_unit_is_configured("# sample\nprotocol bgp{}"));
	ck_assert(bird_unit_is_configured("include \"other.conf\";"));
	begin();
	facts.fabric.bird.is_installed = false;
	must_refuse(SEGMENT, "install the package bird2");
	facts.fabric.bird.is_port_taken = true;
	must_refuse(SEGMENT, "--own-daemon");
	must_plan(NIC "--gateway 10.0.1.1 --own-daemon");
	ck_assert_uint_eq(plan.site.bird_roles, 0);
}
END_TEST

START_TEST(a_member_changes_its_peers_but_not_its_place)
{
	become_member(SEGMENT "--prefixes 10.1.1.0/24,10.1.2.0/24,10.1.3.0/24,10.1.4.0/24");
	json_t *record = site_json(&facts.site);
	ck_assert_int_eq(site_from_json(record, &facts.site, &err), 0);
	json_decref(record);
	must_plan("--roles agent");
	ck_assert(!site_plan_has_changes(&plan) && plan.site.n_prefixes == 4 && plan.site.bird_roles != 0);
	facts.fabric.changes_config = true;
	must_plan(SEGMENT);
	ck_assert_uint_lt(position(STEP_STOP), position(STEP_CONFIG));
	ck_assert_uint_lt(position(STEP_CONFIG), position(STEP_START));
	must_refuse(SEGMENT "--uplink eth2", "reset");
	must_refuse(SEGMENT "--address 10.0.1.31/25", "reset");
	must_refuse(SEGMENT "--prefixes 10.1.1.0/24", "reset");
	must_refuse("--roles manager", "has one role");
}
END_TEST

START_TEST(the_program_runs_whenever_only_the_uplink_leads_to_the_managers)
{
	begin();
	must_plan(SEGMENT);
	ck_assert_uint_lt(position(STEP_ENROL), position(STEP_BORROW_BIRD));
	request.joins_through_uplink = true;
	ck_assert_int_eq(site_plan_make(&request, &facts, &plan, &err), 0);
	ck_assert_uint_lt(position(STEP_START), position(STEP_ENROL));
	become_member(SEGMENT);
	facts.cluster = (struct cluster_facts){ .has_leader = true, .n_others = 3, .n_others_up = 3 };
	ck_assert_int_eq(make_plan(SITE_RESET, "--yes"), 0);
	ck_assert_uint_lt(position(STEP_LEAVE), position(STEP_STOP));
	ck_assert_uint_lt(position(STEP_STOP), position(STEP_GIVE_BACK_BIRD));
}
END_TEST

#define SHARED_BGP BGP "--peer 192.168.0.1 "

START_TEST(a_hypervisor_with_one_nic_attracts_its_prefixes_by_arp_or_through_the_bird_of_its_mux)
{
	static const struct {
		enum site_verb verb;
		const char *line;
		const char *fields;
	} cases[] = {
		{ SITE_JOIN, "--prefixes 192.168.0.128/28", "{\"proxy_arp\":true}" },
		{ SITE_INIT, "--prefixes 192.168.0.128/28", "{\"proxy_arp\":true}" },
		{ SITE_JOIN, "--prefixes 10.1.1.0/24", "{}" },
		{ SITE_JOIN, SHARED_BGP, "{}" },
		{ SITE_JOIN, SHARED_BGP "--roles agent --prefixes 10.1.1.0/24", "{}" },
		{ SITE_JOIN, SHARED_BGP "--prefixes 10.1.1.0/24",
		  "{\"bgp\":{\"external\":true},"
		  "\"routes\":{\"interface\":\"ananta-routes\",\"prefixes\":[\"10.1.1.0/24\"],\"table\":7400}}" },
		{ SITE_INIT, SHARED_BGP "--prefixes 10.1.1.0/24",
		  "{\"bgp\":{\"external\":true},\"routes\":{\"interface\":\"ananta-routes\",\"prefixes\":[],\"table\":7400}}" },
	};
	for (size_t i = 0; i < countof(cases); i++) {
		char text[256] = "";
		begin();
		ck_assert_msg(make_plan(cases[i].verb, cases[i].line) == 0, "%s: %s", cases[i].line, err.text);
		json_auto_t *fields = fabric_make_vm_routing(&request.fabric, &plan.site);
		json_dumpb(fields, text, sizeof text - 1, JSON_COMPACT);
		ck_assert_str_eq(text, cases[i].fields);
		if (cases[i].verb == SITE_INIT)
			ck_assert_uint_gt(position(STEP_PREFIXES), position(STEP_SETTINGS));
	}
	begin();
	must_refuse("--prefixes 192.168.0.0/25", "contains this machine's own address");
	become_member("--prefixes 10.1.1.0/24");
	must_refuse(SHARED_BGP "--prefixes 10.1.1.0/24", "set up without BGP");
	become_member(SHARED_BGP "--roles agent");
	must_refuse(SHARED_BGP "--roles mux", "join with both roles");
	become_member(SHARED_BGP "--roles mux");
	facts.roles[JOIN_MUX] = facts.roles[JOIN_AGENT];
	facts.roles[JOIN_AGENT] = (struct role_facts){ .is_installed = true };
	must_refuse("--roles agent --prefixes 10.1.1.0/24", "give --as");
}
END_TEST

START_TEST(a_pool_for_bgp_may_lie_anywhere)
{
	begin();
	ck_assert_int_eq(make_plan(SITE_INIT, "--roles manager --pool 2001:db8:a::/120"), ERR_INVALID);
	ck_assert_int_eq(make_plan(SITE_INIT, "--roles manager --announce bgp --pool 203.0.113.0/24,2001:db8:a::/120"), 0);
	ck_assert_uint_eq(plan.n_warnings, 0);
}
END_TEST

START_TEST(a_site_with_bgp_begins_with_locators)
{
	begin();
	ck_assert_int_eq(make_plan(SITE_INIT, "--roles manager"), 0);
	ck_assert_ptr_null(strstr(plan.steps[position(STEP_SETTINGS)].text, "locators"));
	ck_assert_int_eq(make_plan(SITE_INIT, "--roles manager --announce bgp"), 0);
	ck_assert_ptr_nonnull(strstr(plan.steps[position(STEP_SETTINGS)].text, "locators"));
}
END_TEST

START_TEST(a_new_host_with_bgp_is_warned_of_each_family_that_gets_no_locators)
{
	static const struct {
		const char *line;
		const char *warning; // NULL: none
	} cases[] = {
		{ SEGMENT, "IPv4 --prefixes" },
		{ SEGMENT "--prefixes 10.1.1.0/24", NULL },
		{ SEGMENT "--prefixes 10.1.1.0/24 --address 10.0.1.31/24,2001:db8::31/64 --gateway 2001:db8::1",
		  "IPv6 --prefixes" },
		{ SEGMENT "--roles mux", NULL },
		{ NIC "--gateway 10.0.1.1", NULL },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		begin();
		must_plan(cases[i].line);
		ck_assert_msg(plan.n_warnings == (cases[i].warning != NULL), "%s: %s", cases[i].line, plan.warnings[0]);
		ck_assert(cases[i].warning == NULL || strstr(plan.warnings[0], cases[i].warning) != NULL);
	}
	become_member(SEGMENT);
	must_plan(SEGMENT);
	ck_assert_uint_eq(plan.n_warnings, 0);
}
END_TEST

START_TEST(xdp_is_only_for_a_mux_with_one_plain_link)
{
	begin();
	must_refuse(SEGMENT "--xdp", "--xdp: needs the role mux");
	must_refuse(SEGMENT "--roles mux --xdp --vlan 7", "--xdp: needs one NIC");
	must_refuse(NUMBERED "--roles mux --xdp", "--xdp: needs one NIC");
	must_refuse(UNNUMBERED "--roles mux --xdp --uplink eth1", "--xdp: needs one NIC");
	ck_assert_msg(make_plan(SITE_JOIN, SEGMENT "--roles mux --xdp") == 0, "%s", err.text);
	json_t *dedicated = fabric_config(&request.fabric, JOIN_MUX);
	json_t *wanted = json_pack("{s:s, s:b}", "interface", "eth1", "xdp", true);
	ck_assert(json_equal(json_object_get(dedicated, "uplink"), wanted));
	json_decref(dedicated);
	json_decref(wanted);
	ck_assert_int_eq(make_plan(SITE_INIT, "init --interface eth0 --roles manager,agent --xdp"), ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(err.text, "--xdp: "));
	ck_assert_msg(make_plan(SITE_INIT, "init --interface eth0 --xdp") == 0, "%s", err.text);
	json_t *fields = fabric_config(&request.fabric, JOIN_MUX);
	ck_assert(json_is_true(json_object_get(json_object_get(fields, "uplink"), "xdp")));
	json_decref(fields);
}
END_TEST

START_TEST(the_plan_has_the_peers_and_their_as_numbers_but_no_password)
{
	begin();
	must_refuse("--roles mux --uplink eth1 --address 10.0.1.31 --as 1 --peer 10.0.1.1 --peer-as 2",
	            "--address: needs the prefix length of the subnet that has --peer 10.0.1.1");
	must_plan("--roles mux --uplink eth1 --address 10.0.1.31/24 --as 1.10 --peer 10.0.1.1 --peer-as 2 --password x");
	json_t *bgp = fabric_make_bgp_summary(&request.fabric);
	char *text = json_dumps(bgp, JSON_COMPACT);
	ck_assert_str_eq(text, "{\"as\":65546,\"peers\":[{\"name\":\"router1\",\"address\":\"10.0.1.1\",\"as\":2}]}");
	free(text);
	json_decref(bgp);
}
END_TEST

static bool plans_password(const char *line)
{
	ck_assert_msg(make_plan(SITE_INIT, line) == 0, "%s: %s", line, err.text);
	for (uint32_t i = 0; i < plan.n_steps; i++)
		if (plan.steps[i].kind == STEP_BGP_PASSWORD)
			return true;
	return false;
}

START_TEST(only_a_new_site_with_bgp_gets_a_password)
{
	begin();
	ck_assert(!plans_password("--roles manager"));
	ck_assert(!plans_password("--roles manager --announce bgp --no-password"));
	ck_assert(plans_password("--as 1 --peer 192.168.0.1 --peer-as 2"));
	ck_assert_uint_lt(position(STEP_BGP_PASSWORD), position(STEP_CONFIG));
	ck_assert(plans_password("--roles manager --announce bgp --password own"));
	ck_assert(plans_password("--roles manager --announce bgp"));
	request.restore = "site.ananta";
	ck_assert_int_eq(site_plan_make(&request, &facts, &plan, &err), 0);
	ck_assert_uint_eq(position(STEP_AUTHORITY) + 1, position(STEP_ISSUER));
	text_copy(facts.kept_bgp_password, sizeof facts.kept_bgp_password, "kept");
	ck_assert_int_eq(site_plan_make(&request, &facts, &plan, &err), 0);
	ck_assert_uint_eq(position(STEP_BGP_PASSWORD) + 1, position(STEP_ISSUER));
	facts.kept_bgp_password[0] = '\0';
	facts.site = plan.site;
	facts.site.stage = SITE_MEMBER;
	ck_assert(!plans_password("--roles manager --announce bgp"));
}
END_TEST

START_TEST(a_node_in_a_subnet_starts_bgp_only_when_it_can_have_the_password)
{
	static const char *const lines[] = { SEGMENT, SEGMENT "--password x", SEGMENT "--no-password", NUMBERED };
	for (size_t i = 0; i < countof(lines); i++) {
		begin();
		must_plan(lines[i]);
		request.joins_through_uplink = true;
		ck_assert_int_eq(site_plan_make(&request, &facts, &plan, &err), 0);
		ck_assert_int_eq(position(STEP_ENROL) < position(STEP_BORROW_BIRD), i == 0);
	}
	must_plan(UNNUMBERED);
	request.fabric.awaits_password = true;
	ck_assert_int_eq(site_plan_make(&request, &facts, &plan, &err), ERR_INVALID);
}
END_TEST

START_TEST(a_session_loses_its_password_only_if_the_options_say_so)
{
	static const char *const cases[][4] = {
		// the options, the present peers, and the passwords of the two peers afterwards
		{ SEGMENT, "[]", "site", "site" },
		{ SEGMENT, "[{\"address\": \"10.0.1.1\"}]", nullptr, nullptr },
		{ SEGMENT, "[{\"password\": \"a\"}, {\"address\": \"10.0.1.1\", \"password\": \"b\"}]", "b", "a" },
		{ SEGMENT "--password new", "[{\"password\": \"a\"}]", "new", "new" },
		{ SEGMENT "--no-password", "[{\"password\": \"a\"}]", nullptr, nullptr },
	};
	for (size_t i = 0; i < countof(cases); i++) {
		begin();
		must_plan(cases[i][0]);
		json_auto_t *config = json_pack("{s:{s:o}}", "bgp", "peers", json_loads(cases[i][1], 0, nullptr));
		json_auto_t *fields = fabric_config(&request.fabric, JOIN_AGENT);
		ck_assert_int_eq(fabric_keep_passwords(&request.fabric, config, "site", fields),
		                 request.fabric.declines_password);
		const json_t *peers = json_object_get(json_object_get(fields, "bgp"), "peers");
		for (size_t k = 0; k < 2; k++)
			ck_assert_pstr_eq(json_string_value(json_object_get(json_array_get(peers, k), "password")),
			                  cases[i][2 + k]);
	}
}
END_TEST

START_TEST(an_uplink_cannot_have_its_subnets_own_address)
{
	begin();
	must_refuse(SEGMENT "--address 10.0.1.0/24", "--address: 10.0.1.0/24 is the subnet's own");
	must_refuse(SEGMENT "--address 10.0.1.255/24", "broadcast");
	must_refuse(SEGMENT "--address 10.0.1.31/24,2001:db8::/64", "2001:db8::/64 is the subnet's own");
	must_refuse(UNNUMBERED "--link-address 10.21.0.0/30,10.22.0.1/30", "--link-address: 10.21.0.0/30");
	must_plan(NIC "--address 10.0.1.0/31");
}
END_TEST

SUITE_MAIN("fabric", only_a_new_site_with_bgp_gets_a_password,
           a_node_in_a_subnet_starts_bgp_only_when_it_can_have_the_password,
           a_session_loses_its_password_only_if_the_options_say_so, an_uplink_cannot_have_its_subnets_own_address,
           the_plan_has_the_peers_and_their_as_numbers_but_no_password, xdp_is_only_for_a_mux_with_one_plain_link,
           the_programs_accept_each_form_with_any_further_options, options_that_cannot_work_are_refused_by_name,
           a_pci_address_becomes_a_device_that_is_taken_before_the_start_and_returned_after_the_stop,
           a_pci_address_is_refused_if_something_is_missing_or_the_nic_carries_a_login, sixteen_peers_fit,
           unnumbered_links_need_no_peers, an_advertised_address_protects_a_nic_only_if_the_operator_needs_it,
           only_an_unused_bird_is_borrowed, a_member_changes_its_peers_but_not_its_place,
           the_program_runs_whenever_only_the_uplink_leads_to_the_managers,
           a_hypervisor_with_one_nic_attracts_its_prefixes_by_arp_or_through_the_bird_of_its_mux,
           a_pool_for_bgp_may_lie_anywhere, a_site_with_bgp_begins_with_locators,
           a_new_host_with_bgp_is_warned_of_each_family_that_gets_no_locators)
