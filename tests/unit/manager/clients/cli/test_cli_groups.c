// The real anantactl against a real manager: security groups, policies of DIPs, and the settings of walls.
#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

static struct cluster cluster;

// A document on standard input, written with ` for ".
#define JSON(text) "echo '" text "' | tr '`' '\"' | "
#define GROUP(name, rules) JSON("{`group`:`" name "`,`tenant`:`shop`,`rules`:[" rules "]}")
#define FROM_WEB "{`direction`:`in`,`protocol`:`tcp`,`ports`:5432,`group`:`web`}"
#define ATTACH "ctl host attach host1 --name vm1 --interface vm1 --mac 02:00:00:00:00:01 --dip "

static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
}

START_TEST(a_group_is_planned_applied_rolled_back_and_deleted)
{
	begin();
	CHECK_RUN(GROUP("db", FROM_WEB) "ctl group plan -f -", 4, "group shop/db: create", "+ in tcp 5432 from group web",
	          "there is no security group shop/web");
	CHECK_RUN(GROUP("db", FROM_WEB) "ctl group apply -f -", 0, "group shop/db created", "warning: shop/db: rules[0]",
	          "(version 2)");
	CHECK_RUN("ctl group show shop/db -o json | ctl apply -f -", 0, "0 changed, 1 unchanged");
	CHECK_RUN(GROUP("db", "{`direction`:`out`,`prefix`:`::/0`}") "ctl apply --dry-run -f -", 4, "+ out any to ::/0",
	          "- in tcp 5432");
	CHECK_RUN(GROUP("db", "") "ctl group apply -f - -o json", 0, "\"shop/db\": \"changed\"");
	CHECK_RUN(GROUP("db", FROM_WEB) "ctl group apply -f - --if-version 2", 1, "changed at version 3");
	CHECK_RUN("ctl group show shop/db", 0, "allows   nothing");
	CHECK_RUN("ctl group show shop/db --version 2", 0, "in tcp 5432 from group web");
	CHECK_RUN("ctl group delete shop/db && ctl group history shop/db", 0, "deleted", "operator/");
	CHECK_RUN("ctl group show shop/db", 1, "shop/db does not exist");
	CHECK_RUN("ctl group rollback shop/db --to 99", 1, "version 99 is not kept");
	CHECK_RUN("ctl group rollback shop/db --to 2 && ctl group show shop/db", 0, "rolled back", "5432");
	CHECK_RUN("ctl events", 0, "group-applied", "group-deleted");
	cluster_end(&cluster);
}
END_TEST

START_TEST(an_export_has_the_groups_and_documents_without_any_prune_none)
{
	begin();
	CHECK_RUN(GROUP("db", FROM_WEB) "ctl apply -f - && " GROUP("web", "") "ctl apply -f -", 0, "shop/web created");
	CHECK_RUN("ctl export | ctl apply --prune -f -", 0, "0 changed, 2 unchanged");
	CHECK_RUN(JSON("{`vips`:[]}") "ctl apply --prune -f -", 0, "0 changed");
	CHECK_RUN(JSON("{`groups`:[]}") "ctl apply --prune --tenant other -f -", 0, "0 changed");
	CHECK_RUN(GROUP("db", "") "ctl apply --tenant other -f -", 2, "belongs to tenant \"shop\"");
	CHECK_RUN("d=$(mktemp -d) && ctl export $d && ctl export $d && rm $d/group-web@shop.json && ctl apply --prune -f "
	          "$d && rm -r $d",
	          0, "2 files written", "group shop/web deleted", "1 unchanged");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_wrong_rule_is_refused_with_its_field)
{
	begin();
	CHECK_RUN(GROUP("a", "{}") "ctl group apply -f -", 2, "rules[0].direction");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`ports`:22}") "ctl group apply -f -", 2,
	          "rules[0].ports: need the protocol");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`protocol`:`tcp`,`ports`:`9-8`}") "ctl group apply -f -", 2,
	          "ports: must be a port");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`protocol`:`tcp`,`port`:22}") "ctl group apply -f -", 2, "rules[0].port");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`prefix`:`10.0.0.1/8`}") "ctl group apply -f -", 2,
	          "bits beyond its length");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`prefix`:``}") "ctl group apply -f -", 2, "rules[0].prefix");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`prefix`:null}") "ctl group apply -f -", 2, "rules[0].prefix");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`group`:``}") "ctl group apply -f -", 2, "rules[0].group");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`group`:`b`,`prefix`:`::/0`}") "ctl group apply -f -", 2,
	          "write two rules");
	CHECK_RUN("ctl group show db", 2, "like shop/web");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_dip_is_a_member_from_its_attachment_to_its_detachment)
{
	begin();
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	CHECK_RUN(ATTACH "10.1.1.11 --groups db", 2, "--tenant: is needed");
	CHECK_RUN(ATTACH "10.1.1.11 --tenant shop --groups db", 1, "not a security group of tenant \"shop\"");
	CHECK_RUN("ctl dip show 10.1.1.11", 1, "is not attached");
	CHECK_RUN(GROUP("db", "") "ctl apply -f - && " ATTACH "10.1.1.11 --tenant shop --groups db --wait", 0, "attached",
	          "acknowledged");
	CHECK_RUN(ATTACH "10.1.1.11 && " ATTACH "2001:db8::11 && ctl dip set 10.1.1.11 --egress-pps 5000", 0, "set");
	CHECK_RUN("ctl dip show 2001:db8::11 && ctl host detach host1 --dip 2001:db8::11", 0, "groups      db",
	          "egress_pps  5000");
	CHECK_RUN("ctl dip show 10.1.1.11", 0, "groups      db", "egress_pps  5000", "the host does not answer");
	CHECK_RUN("ctl dip set 10.1.1.11 --groups db,web", 1, "there is no security group shop/web");
	CHECK_RUN("ctl dip set 10.1.1.11 --tenant other", 2, "--groups: is needed");
	CHECK_RUN("ctl dip set 10.1.1.11 --egress-bps 5", 2, "--egress-bps: must be 64000 to");
	CHECK_RUN("ctl group list -o json", 0, "\"members\": 1");
	CHECK_RUN("ctl group delete shop/db", 1, "has members, such as 10.1.1.11");
	CHECK_RUN("ctl host detach host1 --dip 10.1.1.11 && " ATTACH "10.1.1.11 && ctl dip show 10.1.1.11", 0,
	          "tenant      -");
	CHECK_RUN("ctl group delete shop/db", 0, "deleted");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_vm_begins_closed_and_one_command_closes_those_that_were_opened)
{
	begin();
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	CHECK_RUN(ATTACH "10.1.1.11 --firewall closed", 2, "--tenant: is needed");
	CHECK_RUN(ATTACH "10.1.1.11 --tenant shop && " ATTACH "2001:db8::11 && ctl dip show 2001:db8::11", 0,
	          "firewall    closed, as by default", "dip set 2001:db8::11 --firewall open");
	CHECK_RUN("ctl dip set 10.1.1.11 --firewall open", 0, "warning: firewall: the VM is no longer closed");
	CHECK_RUN(JSON("{`groups`:[]}") "ctl apply --prune -f - && ctl cluster status && ctl vm list", 0, "1 VM is open",
	          "FIREWALL");
	CHECK_RUN("ctl tenant close blog", 1, "has no VMs");
	CHECK_RUN("ctl tenant close shop --dry-run; ctl dip show 2001:db8::11", 0, "firewall    open");
	CHECK_RUN("ctl tenant close shop && ctl dip show 2001:db8::11 -o json && ctl cluster status", 0,
	          "tenant shop closed", "\"firewall\": \"closed\"");
	ck_assert_ptr_null(strstr(ctl_output, "is open"));
	CHECK_RUN("ctl tenant close shop", 0, "unchanged");
	CHECK_RUN(GROUP("db", "") "ctl apply -f - && ctl dip set 10.1.1.11 --groups db --firewall open", 2,
	          "only to a VM without security groups");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_floating_ip_keeps_its_open_ports_until_the_command_names_others)
{
	begin();
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	CHECK_RUN(ATTACH "10.1.1.11 --tenant shop && ctl vip give 203.0.113.50 10.1.1.11", 0, "admits no connections");
	CHECK_RUN("ctl vip give 203.0.113.50 10.1.1.11 --open 80:8080", 2, "no port to translate to");
	CHECK_RUN("ctl vip give 203.0.113.50 10.1.1.11 --open 22,500-510/udp,icmp", 0, "given");
	CHECK_RUN("ctl vip give 203.0.113.50 10.1.1.11 && ctl vip show 203.0.113.50", 0, "unchanged",
	          "open     tcp 22, udp 500-510, icmp");
	CHECK_RUN("ctl export | ctl apply -f -", 0, "0 changed");
	CHECK_RUN("ctl vip give 203.0.113.50 10.1.1.11 --open ''", 0, "given", "admits no connections");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_new_cluster_is_closed_and_says_when_it_is_open)
{
	begin();
	CHECK_RUN("ctl settings show && ctl cluster status", 0, "walls.infrastructure        closed");
	ck_assert_ptr_null(strstr(ctl_output, "VMs can reach"));
	CHECK_RUN(JSON("{`walls`:{`open`:[{`protocol`:`udp`}]}}") "ctl settings apply -f -", 2, "walls.open[0].prefix");
	CHECK_RUN(JSON("{`walls`:{`infrastructure`:`open`,`dips`:`open`}}") "ctl settings apply -f - && ctl cluster status "
	                                                                    "&& ctl events",
	          0, "VMs can reach", "set walls.dips", "walls.infrastructure open");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_rule_names_a_protocol_by_number)
{
	begin();
	CHECK_RUN(
		GROUP(
			"a",
			"{`direction`:`in`,`protocol`:254},{`direction`:`in`,`protocol`:`6`,`ports`:22}") "ctl group apply -f - && "
																							  "ctl group show shop/a",
		0, "in protocol 254 from", "in tcp 22 from");
	CHECK_RUN("ctl export | ctl apply -f -", 0, "0 changed");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`protocol`:255}") "ctl group apply -f -", 2, "protocol: must be 1 to 254");
	CHECK_RUN(GROUP("a", "{`direction`:`in`,`protocol`:`0`}") "ctl group apply -f -", 2, "a number from 1 to 254");
	CHECK_RUN(JSON("{`walls`:{`open`:[{`prefix`:`10.0.0.1`,`protocol`:89}]}}") "ctl settings apply -f - && ctl "
	                                                                           "settings show -o json",
	          0, "\"protocol\": 89");
	cluster_end(&cluster);
}
END_TEST

#define IN(protocol, ports) "{`direction`:`in`,`protocol`:`" protocol "`,`ports`:" ports "}"
#define WEB(port)                                                                                                      \
	JSON("{`vip`:`203.0.113.10`,`tenant`:`shop`,`endpoints`:[{`name`:`web`,`protocol`:`tcp`,`port`:80,`dips`:[{`dip`:" \
	     "`10.1.1.11`,`port`:" port "}]}]}")
#define BLOCKED "warning: 203.0.113.10: endpoint web: no security group rule admits tcp 8080 on backend 10.1.1.11"

static void check_no_warning(const char *command, int code)
{
	ck_assert_msg(ctl_run(command) == code && strstr(ctl_output, "admits") == NULL, "%s: %s", command, ctl_output);
}

START_TEST(every_change_warns_when_no_rule_admits_an_endpoint)
{
	begin();
	CHECK_RUN(GROUP("web", IN("tcp", "80")) "ctl apply -f -", 0, "(version 2)");
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	check_no_warning(ATTACH "10.1.1.11 --tenant shop && " WEB("8080") "ctl vip apply -f -", 0);
	CHECK_RUN("ctl dip set 10.1.1.11 --groups web", 0, BLOCKED,
	          "names the VIP's port 80, but must name the backend's port 8080");
	CHECK_RUN(WEB("8080") "ctl vip plan -f -", 0, BLOCKED);
	CHECK_RUN(WEB("8080") "ctl vip apply -f - -o json", 0, "\"blocked_endpoints\"", "\"rule_names_vip_port\": true");
	CHECK_RUN(WEB("8080") "ctl apply -f -", 0, BLOCKED);
	check_no_warning(WEB("80") "ctl vip plan -f -", 4);
	check_no_warning(GROUP("web", "") "ctl apply --prune --dry-run -f -", 4);
	check_no_warning(GROUP("web", "{`direction`:`in`}") "ctl group plan -f -", 4);
	check_no_warning(GROUP("web", IN("tcp", "`8000-8080`")) "ctl group apply -f -", 0);
	CHECK_RUN(GROUP("web", IN("udp", "8080")) "ctl group plan -f - -o json", 4, BLOCKED,
	          "\"rule_names_vip_port\": false");
	CHECK_RUN(GROUP("web", "{`direction`:`out`},{`direction`:`in`,`prefix`:`::/0`}") "ctl group apply -f -", 0,
	          BLOCKED);
	CHECK_RUN("ctl group rollback shop/web --to 2", 0, BLOCKED);
	cluster_end(&cluster);
}
END_TEST

START_TEST(joining_a_group_and_each_dry_run_have_the_warning_in_their_list)
{
#define LISTED " -o json 2>/dev/null | tr -d '\\n' | grep -o '\"warnings\": [^]]*admits tcp 8080' | wc -l"
	begin();
	CHECK_RUN(GROUP("web", IN("tcp", "80")) "ctl apply -f -", 0, "(version 2)");
	CHECK_RUN(GROUP("all", IN("tcp", "8080")) "ctl apply -f -", 0, "(version 3)");
	(void)cluster_must(&cluster, "host host1 10.0.0.21");
	check_no_warning(ATTACH "10.1.1.11 --tenant shop && " WEB("8080") "ctl vip apply -f -", 0);
	CHECK_RUN("ctl dip set 10.1.1.11 --groups web --dry-run", 4, BLOCKED,
	          "  groups: web\nplan: dip 10.1.1.11 would be set");
	CHECK_RUN("ctl dip set 10.1.1.11 --groups web --dry-run" LISTED, 0, "1\n");
	check_no_warning("ctl dip set 10.1.1.11 --groups all,web --dry-run", 4);
	CHECK_RUN(ATTACH "10.1.1.11 --tenant shop --groups web --dry-run", 4, BLOCKED);
	CHECK_RUN(ATTACH "10.1.1.11 --tenant shop --groups web", 0, BLOCKED);
	CHECK_RUN("ctl vip set 203.0.113.10 drain_s=7200 --dry-run", 4, BLOCKED);
	CHECK_RUN("ctl vip set 203.0.113.10 drain_s=7200 --dry-run" LISTED, 0, "2\n"); // the result's list and the plan's
	CHECK_RUN("ctl vip set 203.0.113.10 drain_s=5 --dry-run 2>&1 | grep -c 'are found for 5 s'", 0, "1\n");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli groups", joining_a_group_and_each_dry_run_have_the_warning_in_their_list,
           every_change_warns_when_no_rule_admits_an_endpoint, a_group_is_planned_applied_rolled_back_and_deleted,
           an_export_has_the_groups_and_documents_without_any_prune_none, a_wrong_rule_is_refused_with_its_field,
           a_dip_is_a_member_from_its_attachment_to_its_detachment, a_new_cluster_is_closed_and_says_when_it_is_open,
           a_vm_begins_closed_and_one_command_closes_those_that_were_opened,
           a_floating_ip_keeps_its_open_ports_until_the_command_names_others, a_rule_names_a_protocol_by_number)
