// The real anantactl against a real manager: shared addresses, reserved VIPs, and VMs that their route cannot follow.
#include "tests/support/suite.h"

#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

#define START "ctl vm start --interface "
#define AS_SHOP "export ANANTA_TLS=$DIR/shop; "

static struct cluster cluster;

// No host has an agent, so all of them count as gone, and no route follows a VM.
static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	CHECK_RUN("for i in 1 2 3; do ctl host set host$i --address 10.0.0.2$i || exit; done", 0, "");
	CHECK_RUN(START "if1 db1 host1 --dip 10.1.1.11 --tenant shop && " START
	                "if2 db2 host1 --dip 10.1.1.12 --tenant shop",
	          0, "");
}

static bool has_warned(void)
{
	return strstr(ctl_output, "warning") != NULL;
}

START_TEST(an_address_is_shared_by_names_and_shown_and_ended)
{
	begin();
	CHECK_RUN("ctl dip share 10.1.1.100", 2, "--between");
	CHECK_RUN("ctl dip share 10.1.1.100 --between a,b,c,d,e", 2, "--between: must name 1 to 4 VMs");
	CHECK_RUN("ctl dip share 10.1.1.100 --between db1,db3", 1, "no VM or server is called \"db3\"");
	CHECK_RUN("ctl dip share 10.1.1.100 --between db1,10.1.1.12", 0, "dip 10.1.1.100 shared");
	CHECK_RUN("ctl dip share 10.1.1.100 --between db1,db2", 0, "unchanged");
	CHECK_RUN("ctl dip list", 0, "db1 (unclaimed)");
	CHECK_RUN("ctl dip show 10.1.1.100", 0, "between     10.1.1.11, 10.1.1.12\nclaimed_by  -\ntenant      shop\n");
	CHECK_RUN("ctl vip create db --address 203.0.113.10 --port 80 --to db1 --dry-run", 4, "10.1.1.11");
	CHECK_RUN("ctl vm stop db1 host1 --dip 10.1.1.100", 1, "is a shared address");
	CHECK_RUN("ctl vm move db1 host2 --interface if9 && ctl dip show 10.1.1.100", 0, "host        host2\n");
	CHECK_RUN("ctl dip unshare 10.1.1.11", 1, "is not a shared address");
	CHECK_RUN("ctl dip unshare 10.1.1.100", 0, "deleted");
	CHECK_RUN("ctl dip show 10.1.1.100", 1, "is not attached");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_reserved_vip_outlasts_its_vms)
{
	begin();
	CHECK_RUN("ctl pool create default 203.0.113.64/30 && ctl vip reserve mail --tenant shop", 0, "vip 203.0.113.64");
	CHECK_RUN("ctl vip give mail 10.1.1.11 && ctl vip take mail", 0, "given", "taken");
	CHECK_RUN("ctl -o json vip show mail | ctl vip apply -f -", 0, "unchanged");
	CHECK_RUN("ctl vip reserve other --tenant bank", 0, "vip 203.0.113.65");
	CHECK_RUN("ctl vip reserve six --tenant shop --address 2001:db8:5::1", 0, "vip 2001:db8:5::1");
	ck_assert_msg(strstr(ctl_output, "warning") == NULL, "%s", ctl_output);
	CHECK_RUN("ctl vip give 203.0.113.9 10.1.1.11 --tenant shop && ctl vip take 203.0.113.9", 0, "deleted");
	CHECK_RUN("ctl vip give 203.0.113.9 10.1.1.11 --tenant shop && ctl vip take 203.0.113.9 --reserve", 0, "taken");
	CHECK_RUN("ctl vip show 203.0.113.9", 0, "reserved");
	CHECK_RUN("echo '--- {name: x, tenant: shop, reserved: true}' | ctl vip apply -f -", 2, "family: must be");
	CHECK_RUN("echo '--- {vip: 203.0.113.8, tenant: shop}' | ctl vip apply -f -", 2, "endpoints: must contain");
	cluster_end(&cluster);
}
END_TEST

// The networks `prod` and `test` of tenant shop have the same subnet. The tenant has a certificate, but no grant.
static void begin_with_networks(void)
{
	char path[96];
	begin();
	setenv("DIR", cluster.dir, 1);
	(void)text_format(path, sizeof path, "%s/shop", cluster.dir);
	test_pki_write(path, "tenant/shop");
	uint64_t version;
	struct change_list changes = changes_of("host host1 10.0.0.21");
	changes.items[0].node.routes_follow = true;
	ck_assert_int_eq(client_command(cluster.client, &changes, &version, &(struct error){ 0 }), 0);
	change_list_fini(&changes);
	CHECK_RUN("ctl settings set networks.prefixes=198.18.0.0/15 && for n in prod test; do ctl network create $n "
	          "--tenant shop --subnet 10.0.0.0/24 && for vm in a b; do " START
	          "$n$vm $vm host1 --network $n; done; done",
	          0, "with 10.0.0.3");
}

START_TEST(the_plan_of_a_floating_ip_has_its_members_private_address)
{
	begin_with_networks();
	CHECK_RUN("echo '--- {vip: 203.0.113.9, tenant: shop, in: prod, vm: {dip: 10.0.0.2}}' | ctl vip plan -f - -o json",
	          4, "\"reference\": \"10.0.0.2%prod\"");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_tenant_shares_an_address_within_one_network)
{
	begin_with_networks();
	CHECK_RUN("ctl grant set tenant/shop --verbs read,apply", 0, "set");
	CHECK_RUN(AS_SHOP "ctl dip share 10.0.0.100%prod --between a,b", 1, "networks");
	CHECK_RUN("ctl grant set tenant/shop --verbs read,apply,networks", 0, "set");
	CHECK_RUN(AS_SHOP "ctl dip share 10.0.0.1%prod --between a,b", 1, "gateway");
	CHECK_RUN(AS_SHOP "ctl dip share 10.0.0.2%prod --between a,b", 1, "10.0.0.2%prod");
	CHECK_RUN(AS_SHOP "ctl dip share 10.0.0.100%prod --between a,10.0.0.3%test", 1,
	          "10.0.0.3%test and 10.0.0.100%prod must be in the same network");
	CHECK_RUN(AS_SHOP "ctl dip share 10.0.0.100%prod --between a,b", 0, "dip 10.0.0.100%prod shared");
	CHECK_RUN(AS_SHOP "ctl dip share 10.0.0.100%prod --between 10.0.0.2%prod,10.0.0.3", 0, "unchanged");
	CHECK_RUN(AS_SHOP "ctl dip show 10.0.0.100%prod", 0, "10.0.0.2%prod, 10.0.0.3%prod");
	CHECK_RUN(AS_SHOP "ctl network show prod", 0, "10.0.0.100", "shared");
	CHECK_RUN("ctl vm stop a host1 --network prod && ctl dip show 10.0.0.100%prod", 0, "vm          b\n");
	CHECK_RUN(AS_SHOP "ctl dip unshare 10.0.0.100%prod", 0, "deleted");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_reserved_vip_leaves_the_network_of_its_last_vm)
{
	begin_with_networks();
	CHECK_RUN("ctl vip give 203.0.113.9 10.0.0.2%test --tenant shop && ctl vip take 203.0.113.9 --reserve", 0, "taken");
	CHECK_RUN("for i in 2 3; do ctl host detach host1 --dip 10.0.0.$i%test; done; ctl network delete test", 0,
	          "network test deleted");
	CHECK_RUN("ctl vip give 203.0.113.9 10.0.0.2%prod", 0, "given");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_start_or_move_warns_if_the_route_leads_to_a_host_that_is_gone)
{
	static const char warning[] = "warning: the network routes 10.1.1.11 to host host1, which is gone";
	begin();
	ck_assert(!has_warned());
	CHECK_RUN(START "if1 db1 host2 --dip 10.1.1.11", 0, warning, "route that address to host host2");
	CHECK_RUN("ctl vm move db1 host3 --interface if1", 0, warning, "route that address to host host3");
	CHECK_RUN("ctl -o json vm start db1 host3 --dip 10.1.1.11 --interface if1", 0, warning);
	CHECK_RUN("ctl vm move db1 host1 --interface if1", 0, "is on host host1");
	ck_assert(!has_warned());
	CHECK_RUN("for i in 1 2; do ctl vm stop db$i host1 --dip 10.1.1.1$i; done; ctl host remove host1", 0, "");
	CHECK_RUN(START "if1 db1 host2 --dip 10.1.1.11", 0, warning);
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_floating_ip_by_dhcp_is_shown_and_warns_where_the_guest_does_not_get_it)
{
	begin();
	CHECK_RUN("ctl vip give 203.0.113.9 10.1.1.11 --tenant shop --dhcp", 0, "gives up 10.1.1.11", "12 hours");
	CHECK_RUN("ctl vip show 203.0.113.9", 0, "as it is, by DHCP");
	CHECK_RUN("ctl vip show 203.0.113.9 -o json | tr -d ' '", 0, "\"dhcp\":true");
	CHECK_RUN("ctl vip give 203.0.113.9 10.1.1.12 --as-is", 0, "dhcp is no longer set");
	CHECK_RUN("ctl settings set dhcp.enabled=false && ctl vip give 203.0.113.9 10.1.1.12 --dhcp", 0, "no effect");
	CHECK_RUN("ctl vip give 2001:db8:7::/64 2001:db8:1::11 --tenant shop --dhcp", 2, "a lease has one address");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_member_gets_no_floating_ip_by_dhcp)
{
	begin_with_networks();
	CHECK_RUN("ctl vip give 203.0.113.9 10.0.0.2%test --tenant shop --dhcp", 1, "would lose its address");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("floating addresses", an_address_is_shared_by_names_and_shown_and_ended, a_reserved_vip_outlasts_its_vms,
           the_plan_of_a_floating_ip_has_its_members_private_address, a_tenant_shares_an_address_within_one_network,
           a_reserved_vip_leaves_the_network_of_its_last_vm,
           a_start_or_move_warns_if_the_route_leads_to_a_host_that_is_gone,
           a_floating_ip_by_dhcp_is_shown_and_warns_where_the_guest_does_not_get_it,
           a_member_gets_no_floating_ip_by_dhcp)
