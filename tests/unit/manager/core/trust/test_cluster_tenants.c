// Real managers and anantactl: what tenants use and read, and that their walls are closed from a cluster's beginning.
#include <signal.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define AS(who) "ANANTA_TLS=$DIR/" who " ctl "
#define VIP "203.0.113.10"

static struct cluster cluster;

static void begin(uint32_t n)
{
	char text[128] = "";
	cluster_begin(&cluster, n);
	for (uint32_t i = 0; i < n; i++)
		(void)text_format(text + strlen(text), sizeof text - strlen(text), "%s,", cluster.managers[i].api);
	setenv("ANANTA_MANAGERS", text, 1);
	setenv("DIR", cluster.dir, 1);
	(void)cluster_leader(&cluster);
}

static void begin_with_tenants(void)
{
	char path[128];
	begin(1);
	(void)text_format(path, sizeof path, "%s/shop", cluster.dir);
	test_pki_write(path, "tenant/shop-ci");
	(void)text_format(path, sizeof path, "%s/bank", cluster.dir);
	test_pki_write(path, "tenant/bank");
	CHECK_RUN("ctl grant set tenant/shop-ci --tenants shop && ctl grant set tenant/bank", 0, "set");
	cluster_must(&cluster, "host host1 10.0.0.101 ; dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.2.11 "
	                       "host1 vm2 if2 02:00:00:00:00:02");
}

static void wait_for(const char *command)
{
	const uint64_t end_ns = uv_hrtime() + CLUSTER_WAIT_MS * 1000000ull;
	while (ctl_run(command) != 0) {
		ck_assert_msg(uv_hrtime() < end_ns, "%s: %s", command, ctl_output);
		clock_sleep(CLUSTER_POLL_MS);
	}
}

START_TEST(the_list_of_tenants_shows_their_shares_to_those_who_may_see_them)
{
	begin_with_tenants();
	cluster_must(&cluster, "vip " VIP " shop web tcp 80 10.1.1.11:80 ; vip 203.0.113.40 bank web tcp 80 10.1.2.11:80");
	cluster_must(&cluster, "vip " VIP " shop web tcp 80 10.1.1.11:81");
	CHECK_RUN("ctl tenant set shop --max-mb 5 && " AS("shop") "tenant list -o json", 0, "\"max_mb\": 5",
	          "\"bytes\": 5336", "\"history_bytes\": 1368", "\"events\": 2", "\"connections\": 1", "\"requests\": 2",
	          "\"delayed\": 0");
	ck_assert_ptr_null(strstr(ctl_output, "bank"));
	CHECK_RUN("ctl tenant list | tr -s ' '", 0, "BYTES MAX-MB HISTORY-BYTES EVENTS REQUESTS DELAYED",
	          " 5336 - 0 1 0 0\n", " 5336 5 1368 2 2 0\n");
	CHECK_RUN("ctl cluster status -o json", 0, "requests_waiting", "requests_delayed", "commands_denied_early");
	CHECK_RUN(AS("shop") "settings reset --dry-run", 1, "needs the role operator");
	CHECK_RUN(AS("shop") "tenant set shop --max-mb 9", 1, "needs the role operator");
	CHECK_RUN(AS("shop") "vip delete " VIP " && ctl audit --who tenant && ls $DIR/1/audit/of-tenant-shop", 0, "refused",
	          "vip-deleted", "access-", "record-");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_vip_that_changes_hands_shows_neither_tenant_the_time_of_the_other)
{
	char version[24];
	begin_with_tenants();
	(void)text_format(
		version, sizeof version, "%llu",
		(unsigned long long)cluster_must(&cluster, "vip " VIP " bank web tcp 80 10.1.2.11:80 , snat 10.1.2.11"));
	setenv("OLD", version, 1);
	CHECK_RUN(AS("bank") "snat show " VIP " -o json", 0, "10.1.2.11");
	struct leases_reply leases;
	struct error err = { 0 };
	ck_assert_int_eq(client_get_leases(cluster.client, &(struct leases_request){ 0 }, &leases, &err), 0);
	(void)text_format(version, sizeof version, VIP ":%u", leases.leases.items[0].first_port);
	setenv("LEASED", version, 1);
	client_leases_fini(&leases);
	clock_sleep(1);
	cluster_must(&cluster, "-vip " VIP " ; vip " VIP " shop web tcp 80 10.1.1.11:80 , snat 10.1.1.11");
	CHECK_RUN("ctl snat lookup $LEASED", 0, "10.1.2.11");
#define READ_ALL(who)                                                                   \
	"for c in 'vip show " VIP "' \"vip show " VIP " --version $OLD\" 'vip history " VIP \
	"' 'vip list' 'dip list' events 'snat show " VIP "' \"snat lookup $LEASED\"; do " AS(who) "$c -o json; done; true"
	CHECK_RUN(READ_ALL("shop"), 0, "10.1.1.11");
	ck_assert_msg(!strstr(ctl_output, "bank") && !strstr(ctl_output, "10.1.2.11"), "%.3000s", ctl_output);
	CHECK_RUN(READ_ALL("bank"), 0, "");
	ck_assert_msg(!strstr(ctl_output, "shop") && !strstr(ctl_output, "10.1.1.11"), "%.3000s", ctl_output);
	CHECK_RUN(AS("shop") "vip rollback " VIP " --to $OLD", 1, "is not kept");
	CHECK_RUN(AS("bank") "vip rollback " VIP " --to $OLD", 1, "is not ");
	cluster_end(&cluster);
}
END_TEST

START_TEST(groups_of_one_name_have_a_history_for_each_tenant)
{
	begin_with_tenants();
	CHECK_RUN("echo '{\"group\": \"db\", \"tenant\": \"bank\", \"rules\": []}' | " AS("bank") "group apply -f -", 0,
	          "");
	CHECK_RUN(AS("bank") "group delete bank/db && " AS("bank") "group history bank/db", 0, "tenant/bank");
	CHECK_RUN("echo '{\"group\": \"db\", \"tenant\": \"shop\", \"rules\": []}' | " AS("shop") "group apply -f -", 0,
	          "");
	CHECK_RUN(AS("shop") "group history shop/db && " AS("shop") "events", 0, "tenant/shop-ci", "group-applied");
	ck_assert_ptr_null(strstr(ctl_output, "bank"));
	CHECK_RUN(AS("shop") "group history bank/db", 1, "");
	CHECK_RUN(AS("shop") "group rollback bank/db --to $(ctl group history bank/db | awk 'NR == 3 { print $1 }')", 1,
	          "");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_watch_of_events_follows_its_grant)
{
	begin_with_tenants();
	CHECK_RUN("ANANTA_TLS=$DIR/shop " ANANTACTL " events --follow >$DIR/watch 2>&1 & echo $! >$DIR/pid", 0, "");
	cluster_must(&cluster, "vip " VIP " shop web tcp 80 10.1.1.11:80");
	wait_for("grep vip-applied $DIR/watch");
	CHECK_RUN("ctl grant delete tenant/shop-ci && ctl vip delete " VIP, 0, "");
	wait_for("grep 'has no grant' $DIR/watch");
	CHECK_RUN("ctl grant set tenant/shop-ci --tenants bank --verbs read", 0, "");
	cluster_must(&cluster, "vip 203.0.113.40 bank web tcp 80 10.1.2.11:80");
	wait_for("grep 203.0.113.40 $DIR/watch");
	CHECK_RUN("kill $(cat $DIR/pid) && ! grep vip-deleted $DIR/watch", 0, "");
	// Without the verb "read" it can still find out what it may do.
	CHECK_RUN("ctl grant set tenant/shop-ci --verbs groups && " AS("shop") "grant list", 0, "groups");
	CHECK_RUN(AS("shop") "vip list", 1, "\"read\"");
	cluster_end(&cluster);
}
END_TEST

static void restart_all(const char *meanwhile)
{
	for (uint32_t i = 0; i < cluster.n; i++)
		cluster_kill(&cluster, i, SIGKILL);
	CHECK_RUN(meanwhile, 0, "");
	for (uint32_t i = 0; i < cluster.n; i++)
		cluster_start(&cluster, i);
}

START_TEST(a_cluster_begins_closed_although_all_founders_restart_before_the_first_election)
{
	begin(3);
	restart_all("cd $DIR; rm -r 1 2 3 log?; sed -i 's/\"election_ms\": 400/\"election_ms\": 10000/' m?.json");
	wait_for("test $(cat $DIR/log? | grep -c 'started.*replica=') = 3");
	restart_all(
		"cd $DIR; ! grep became-leader log? && sed -i 's/\"election_ms\": 10000/\"election_ms\": 400/' m?.json");
	(void)cluster_leader(&cluster);
	CHECK_RUN("ctl settings show", 0, "enforced (this site's default)", "closed (this site's default)");
	cluster_end(&cluster);
}
END_TEST

#define UNPLACED(port, dip)                                                                          \
	"echo '{\"tenant\":\"shop\",\"endpoints\":[{\"name\":\"w\",\"protocol\":\"tcp\",\"port\":" #port \
	",\"dips\":[{\"dip\":\"" dip "\",\"port\":80}]}]}' | "
#define APPLY(port) UNPLACED(port, "10.1.1.11") AS("shop") "vip apply -f -"

START_TEST(a_document_without_vip_gets_the_next_free_address_of_the_grant)
{
	begin_with_tenants();
	CHECK_RUN(APPLY(80), 1, "no free IPv4 address");
	CHECK_RUN("ctl grant set tenant/shop-ci --prefixes 10.1.1.0/24,2001:db8:1::/64 --vip-prefixes "
	          "10.0.0.101/32,203.0.113.8/30,2001:db8:5::8/126",
	          0, "");
	CHECK_RUN(UNPLACED(80, "10.1.1.11") "ctl vip check -", 0, "only a tenant can apply it");
	CHECK_RUN(UNPLACED(80, "10.1.1.11") "ctl vip apply -f -", 2, "vip: is missing; only a tenant");
	CHECK_RUN(UNPLACED(80, "10.1.1.11") AS("shop") "apply --prune -f -", 2, "--prune needs it");
	CHECK_RUN(UNPLACED(80, "2001:db8:1::11") AS("shop") "vip plan -f -", 4, "2001:db8:5::8");
	CHECK_RUN(UNPLACED(80, "2001:db8:1::11") AS("shop") "vip apply -f -", 0, "vip 2001:db8:5::8 created");
	cluster_must(&cluster, "vip 203.0.113.8 bank web tcp 80 10.1.2.11:80");
	CHECK_RUN(APPLY(80) " -o json", 0, "\"vip\": \"203.0.113.9\"", "\"applied\"");
	CHECK_RUN(APPLY(80), 0, "unchanged: 0 changed", "has vip 203.0.113.9");
	CHECK_RUN(APPLY(81) " & " APPLY(82) "; wait", 0, "vip 203.0.113.10 created", "vip 203.0.113.11 created");
	CHECK_RUN(APPLY(83), 1, "no free IPv4 address");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_forced_drain_does_not_end_while_the_last_backend_may_have_connections)
{
	begin_with_tenants();
	cluster_must(&cluster, "vip " VIP " shop web tcp 80 10.1.1.11:80");
	CHECK_RUN("ctl server drain host1 --yes --wait=1", 3, "it is the last backend", "its agent does not answer");
	CHECK_RUN("ctl server drain host1 --yes --wait=1 -o json | tr -d ' \\n'", 0, "\"serving\":[\"10.1.1.11\"]");
	cluster_end(&cluster);
}
END_TEST

START_TEST(views_say_why_a_host_is_out_of_service)
{
	begin_with_tenants();
	CHECK_RUN("ctl host set new --address 10.0.0.109 && ctl host list", 0, "never-connected");
	cluster_must(&cluster, "dip 10.1.9.11 new vm9 if1 02:00:00:00:00:09 ; vip " VIP
	                       " shop web tcp 80 10.1.1.11:80 10.1.2.11:80 10.1.9.11:80");
	CHECK_RUN(AS("shop") "vip show " VIP, 0, "host new: its agent has never connected");
	CHECK_RUN("ctl host drain host1 --wait", 1, "10.1.2.11 of VM vm2 still gets new connections", "stays drained");
	CHECK_RUN("ctl host evacuate new && ctl host list && ctl host show host1", 0, "unreachable,evacuated",
	          "drain    drained since");
	CHECK_RUN("ctl status", 5, "host1 is drained, new is evacuated", "never connected, so its backends");
	CHECK_RUN("ctl host drain new --wait=1 -o json", 3, "\"end\": \"timeout\"");
	CHECK_RUN("ctl host undrain host1 && ctl host undrain host1 && ctl events", 0, "host1 undrained", "host1 unchanged",
	          "host-drained", "host-undrained");
	cluster_must(&cluster, "settings 60 fail_static=100");
	wait_for("ctl events | grep 'host-gone.*host1'"); // added as anantactl of 0.2.0 does it
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cluster tenants", a_watch_of_events_follows_its_grant,
           the_list_of_tenants_shows_their_shares_to_those_who_may_see_them,
           a_vip_that_changes_hands_shows_neither_tenant_the_time_of_the_other,
           groups_of_one_name_have_a_history_for_each_tenant,
           a_cluster_begins_closed_although_all_founders_restart_before_the_first_election,
           a_document_without_vip_gets_the_next_free_address_of_the_grant,
           a_forced_drain_does_not_end_while_the_last_backend_may_have_connections,
           views_say_why_a_host_is_out_of_service)
