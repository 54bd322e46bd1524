// A cluster that is lost with all of its disks, and its backup in a new one.
#include "tests/support/suite.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/wire/changes.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

static struct cluster cluster;
static uv_loop_t loop;

static void begin_with(uint32_t n, const char *program)
{
	cluster_begin_with(&cluster, n, program);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
}

static void begin(uint32_t n)
{
	begin_with(n, NULL);
}

// The only manager goes over to this version.
static void replace_founder(void)
{
	if (cluster.managers[0].program == NULL)
		return;
	cluster_kill(&cluster, 0, SIGTERM);
	cluster.managers[0].program = NULL;
	cluster_start(&cluster, 0);
	(void)cluster_leader(&cluster);
}

static void lose_everything(void)
{
	char command[128];
	for (uint32_t i = 0; i < cluster.n; i++)
		cluster_kill(&cluster, i, SIGKILL);
	for (uint32_t i = 0; i < cluster.n; i++) {
		(void)text_format(command, sizeof command, "rm -rf %s/%u", cluster.dir, i + 1);
		ck_assert_int_eq(system(command), 0);
		cluster_start(&cluster, i);
	}
	(void)cluster_leader(&cluster);
}

START_TEST(a_new_cluster_goes_on_where_the_backup_of_the_lost_one_was_written)
{
	struct test_node agent;
	begin(3);
	uv_loop_init(&loop);
	test_node_begin(&agent, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.21");
	RUN_UNTIL(&loop, manager_link_is_up(agent.link));
	cluster_must(&cluster, "dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01");
	uint64_t version = cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080 , snat 10.1.1.11");
	RUN_UNTIL(&loop, agent.store.version == version && agent.leases.n > 0);
	uint64_t cluster_id = agent.store.cluster.cluster_id;
	uint16_t first_port = agent.leases.items[0].first_port;
	uint64_t lease_version = agent.lease_version;
	CHECK_RUN("ctl cluster backup $DIR/backup", 0, "written: version", ", 1 VIPs, ");
	lose_everything();
	cluster_must(&cluster, "settings 60"); // whoever begins with them does no harm either
	RUN_UNTIL(&loop, !manager_link_is_up(agent.link));
	// It asks, and the new cluster does not take away what it has.
	RUN_UNTIL(&loop, system("grep -q event=subscription-refused $DIR/log?") == 0 || manager_link_is_up(agent.link));
	ck_assert(!manager_link_is_up(agent.link));
	ck_assert_uint_eq(agent.store.vips.n, 1);
	CHECK_RUN("ctl cluster restore $DIR/backup", 0, "restored: version 10", ", 1 VIPs, ");
	RUN_UNTIL(&loop, agent.store.vips.n == 1 && agent.leases.n > 0 && manager_link_is_up(agent.link));
	ck_assert_uint_eq(agent.store.cluster.cluster_id, cluster_id); // the same hash, the same keys: connections go on
	ck_assert_uint_eq(agent.store.managers.n, 3);
	ck_assert_uint_gt(agent.store.version, version);
	ck_assert_uint_gt(agent.lease_version, lease_version);
	ck_assert_uint_eq(agent.leases.items[0].first_port, first_port);
	for (uint32_t i = 0; i < 3; i++)
		cluster_wait_version(&cluster, i, agent.store.version);
	CHECK_RUN("ctl events", 0, "cluster-restored", "with 1 VIPs");
	CHECK_RUN("ctl vip delete 203.0.113.10", 0, "deleted");
	test_node_end(&agent);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}
END_TEST

#define DOCUMENT                                                                                                    \
	"echo '{ \"vip\": \"203.0.113.10\", \"tenant\": \"shop\", \"endpoints\": [ { \"name\": \"web\", \"protocol\": " \
	"\"tcp\", \"port\": 80, \"dips\": [ { \"dip\": \"10.1.1.11\", \"port\": 80 } ] } "                              \
	"] }' | "

// A cluster begins at the schema that its founder knows.
START_TEST(a_backup_of_any_schema_is_restored_into_a_new_cluster_of_any)
{
	static const struct {
		const char *founder;
		const char *into; // founder of the new cluster
		const char *want;
	} rows[] = {
		{ ANANTA_MANAGER_PREVIOUS, NULL, "\"schema\": 17," },
		{ ANANTA_MANAGER_PREVIOUS, ANANTA_MANAGER_PREVIOUS, "\"schema\": 16," },
		{ NULL, ANANTA_MANAGER_PREVIOUS, "\"schema\": 17," },
		{ NULL, NULL, "\"schema\": 17," },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin_with(1, rows[i].founder);
		replace_founder();
		CHECK_RUN(DOCUMENT "ctl vip apply -f -", 0, "203.0.113.10 applied");
		CHECK_RUN("ctl cluster backup $DIR/backup", 0, ", 1 VIPs, ");
		cluster.managers[0].program = rows[i].into;
		lose_everything();
		replace_founder();
		CHECK_RUN("ctl cluster restore $DIR/backup", 0, "restored: version", ", 1 VIPs, ");
		CHECK_RUN("ctl cluster status -o json", 0, rows[i].want);
		cluster_end(&cluster);
	}
}
END_TEST

START_TEST(what_is_no_whole_backup_or_would_overwrite_something_is_refused)
{
	begin(1);
	cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	CHECK_RUN("umask 0; ctl cluster backup $DIR/backup -o json", 0, "\"vips\": 1");
	CHECK_RUN("stat -c %a $DIR/backup", 0, "600\n"); // it holds keys
	CHECK_RUN("ctl cluster restore $DIR/backup", 1, "the site holds 1 VIPs; a backup is restored into a new site");
	CHECK_RUN("ctl cluster restore $DIR/nothing", 2, "No such file");
	CHECK_RUN("ctl cluster restore /etc/hostname", 2, "is not a backup of `anantactl cluster backup`");
	CHECK_RUN("head -c 300 $DIR/backup > $DIR/cut; ctl cluster restore $DIR/cut", 2, "is damaged");
	CHECK_RUN("sed 's/shop/ship/' $DIR/backup > $DIR/changed; ctl cluster restore $DIR/changed", 2, "is damaged");
	CHECK_RUN("ctl cluster backup /nowhere/backup", 2, "/nowhere/backup: No such file");
	CHECK_RUN("ctl vip list", 0, "203.0.113.10");
	cluster_end(&cluster);
}
END_TEST

#define OTHER_VIP "vip 203.0.113.99 shop web tcp 80 10.1.1.11:8080"

static uint64_t leader_counter(const char *name)
{
	struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, cluster_leader(&cluster), &reply));
	return counter_value(reply.counters, reply.n_counters, name, 0);
}

// The mux's loop does not run between the loss and the VIP, so the VIP comes first.
static void lose_managers_of(struct test_node *mux)
{
	begin(3);
	uv_loop_init(&loop);
	cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	test_node_begin(mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, mux->store.vips.n == 1);
	CHECK_RUN("ctl cluster backup $DIR/backup", 0, "written");
	lose_everything();
	cluster_must(&cluster, OTHER_VIP);
	RUN_UNTIL(&loop, leader_counter("restore_needed") == 1);
}

static void end_with_vip(struct test_node *mux, const char *vip)
{
	char text[IP_ADDR_TEXT_BYTES];
	const uint64_t version = cluster_must(&cluster, "settings 61");
	const uint32_t n_snapshots = mux->n_snapshots;
	RUN_UNTIL(&loop, mux->n_snapshots > n_snapshots && mux->store.version >= version);
	ck_assert_uint_eq(mux->store.vips.n, 1);
	ck_assert_str_eq(ip_addr_format(&store_vip(&mux->store, 0)->vip, text), vip);
	ck_assert_uint_eq(leader_counter("foreign_nodes"), 0);
	test_node_end(mux);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}

// An intact file of an empty cluster; with 0, of none.
static void write_backup(const char *name, uint64_t cluster_id)
{
	struct change c = { .key.kind = OBJECT_CLUSTER, .cluster.cluster_id = cluster_id };
	const struct state_snapshot snapshot = { .version = 1, .schema = 1, .objects = { cluster_id != 0, 1, &c } };
	char path[256];
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(snapshot_encode(&snapshot, &bytes, &n), 0);
	ck_assert(text_format(path, sizeof path, "%s/%s", cluster.dir, name));
	FILE *file = fopen(path, "w");
	ck_assert_ptr_nonnull(file);
	fprintf(file, "ananta-backup 1 version=1 bytes=%zu hash=%016llx\n", n, (unsigned long long)hash_bytes(bytes, n, 0));
	ck_assert(fwrite(bytes, 1, n, file) == n && fclose(file) == 0);
	memory_free(bytes);
}

START_TEST(a_backup_from_below_the_floor_is_raised_and_followed_by_a_snapshot)
{
	begin(1);
	write_backup("old", 42);
	CHECK_RUN("ctl cluster restore $DIR/old --old-certificates keep && ctl cluster status -o json", 0, "restored",
	          "\"schema\": 17,");
	for (uint32_t ms = 0; ctl_run("ls $DIR/1/snapshot-*[0-9]") != 0; ms += CLUSTER_POLL_MS) {
		ck_assert_uint_lt(ms, CLUSTER_WAIT_MS);
		clock_sleep(CLUSTER_POLL_MS);
	}
	cluster_must(&cluster, OTHER_VIP);
	cluster_end(&cluster);
}
END_TEST

START_TEST(nodes_keep_their_state_until_the_restore_whatever_is_applied)
{
	struct test_node mux;
	lose_managers_of(&mux);
	CHECK_RUN("ctl cluster transfer", 0, "");
	RUN_UNTIL(&loop, leader_counter("restore_needed") == 1);
	CHECK_RUN("ctl status", 5, "FAIL  managers: 1 node holds the state of another site: restore a backup");
	CHECK_RUN("ctl doctor", 5, "restore a backup");
	CHECK_RUN(DOCUMENT "ctl vip apply -f -", 1, "cluster restore FILE");
	ck_assert_uint_eq(mux.n_snapshots, 1);
	CHECK_RUN("ctl cluster backup $DIR/backup", 1, "could replace the backup that you need");
	CHECK_RUN("ctl cluster restore $DIR/backup", 1, "holds 1 VIP,", "--yes");
	write_backup("unusable", 0);
	CHECK_RUN("ctl cluster restore $DIR/unusable --yes", 1, "cannot be used");
	CHECK_RUN("ctl cluster backup $DIR/early --yes", 0, ", 1 VIPs");
	write_backup("wrong", 42);
	CHECK_RUN("ctl cluster restore $DIR/wrong --yes --old-certificates keep", 0, "restored",
	          "warning: vip 203.0.113.99");
	RUN_UNTIL(&loop, leader_counter("restore_needed") == 1 || mux.n_snapshots > 1);
	ck_assert_uint_eq(mux.n_snapshots, 1);
	CHECK_RUN("ctl cluster restore $DIR/backup --old-certificates keep", 0, "restored");
	end_with_vip(&mux, "203.0.113.10");
}
END_TEST

START_TEST(an_operator_begins_afresh_and_the_next_leader_knows_it)
{
	struct test_node mux;
	lose_managers_of(&mux);
	CHECK_RUN("ctl cluster reset-nodes", 2, "add --yes");
	CHECK_RUN("ctl cluster reset-nodes --yes && ctl cluster transfer && ctl events", 0, "nodes-reset");
	end_with_vip(&mux, "203.0.113.99");
}
END_TEST

START_TEST(a_node_returns_at_once_to_a_cluster_that_knows_it)
{
	struct test_node mux;
	lose_managers_of(&mux);
	cluster_must(&cluster, "mux mux1 10.0.0.31");
	end_with_vip(&mux, "203.0.113.99");
}
END_TEST

START_TEST(a_node_that_joined_the_empty_cluster_follows_the_restore)
{
	struct test_node mux;
	begin(1);
	cluster_must(&cluster, OTHER_VIP);
	CHECK_RUN("ctl cluster backup $DIR/backup", 0, "written");
	lose_everything();
	uv_loop_init(&loop);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, mux.n_snapshots == 1);
	CHECK_RUN("ctl cluster restore $DIR/backup", 0, "restored");
	end_with_vip(&mux, "203.0.113.99");
}
END_TEST

#define BACK_UP "ctl cluster backup $DIR/daily"

START_TEST(a_backup_keeps_the_file_that_it_replaces_unless_it_has_all_of_it)
{
	begin(1);
	cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	CHECK_RUN("echo notes > $DIR/daily && " BACK_UP " && cp $DIR/daily $DIR/first", 0, "1 VIPs");
	cluster_must(&cluster, "vip 203.0.113.11 shop web tcp 80 10.1.1.11:8080");
	CHECK_RUN(BACK_UP " && cp $DIR/daily $DIR/second && ls $DIR | grep -c kept", 1, "2 VIPs", "\n0\n");

	lose_everything();
	CHECK_RUN(BACK_UP " && cmp $DIR/daily.kept-1 $DIR/second", 0, "is from another site", "daily.kept-1", "0 VIPs");
	CHECK_RUN("ctl cluster inspect $DIR/daily.kept-1", 0, "203.0.113.11");
	CHECK_RUN("ctl cluster inspect $DIR/daily.kept-1 --tenant ''", 2, "--tenant is empty");

	// The restored cluster has the higher version, but lacks the second VIP.
	CHECK_RUN("ctl cluster restore $DIR/first && cp $DIR/second $DIR/daily", 0, "restored");
	CHECK_RUN(BACK_UP " -o json && cmp $DIR/daily.kept-2 $DIR/second", 0, "has lost since", "\"kept\": ");

	// The manager's disk goes back to an earlier copy of itself.
	cluster_kill(&cluster, 0, SIGTERM);
	CHECK_RUN("cp -a $DIR/1 $DIR/disk", 0, "");
	cluster_start(&cluster, 0);
	cluster_must(&cluster, "vip 203.0.113.12 shop web tcp 80 10.1.1.11:8080");
	CHECK_RUN(BACK_UP " && ! ls $DIR/daily.kept-3", 0, "2 VIPs");
	cluster_kill(&cluster, 0, SIGTERM);
	CHECK_RUN("rm -r $DIR/1 && mv $DIR/disk $DIR/1", 0, "");
	cluster_start(&cluster, 0);
	CHECK_RUN(BACK_UP " && ctl cluster inspect $DIR/daily.kept-3", 0, "a later version", "203.0.113.12");
	cluster_end(&cluster);
}
END_TEST

// Without the record, lose_everything() shows that a lone manager founds a cluster.
START_TEST(the_only_manager_of_a_site_founds_no_cluster_until_a_restore_asks_for_it)
{
	begin(1);
	cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	CHECK_RUN(BACK_UP " && cp $DIR/daily $DIR/first", 0, "1 VIPs");
	cluster_kill(&cluster, 0, SIGKILL);
	setenv("CONFIG", cluster.managers[0].config, 1);
	CHECK_RUN("rm -r $DIR/1 && mv $CONFIG $DIR/manager.json && "
	          "echo '{ \"stage\": \"member\", \"founder\": true }' > $DIR/site.json",
	          0, "");
	(void)text_format(cluster.managers[0].config, sizeof cluster.managers[0].config, "%s/manager.json", cluster.dir);
	cluster_start(&cluster, 0);
	CHECK_RUN("! " BACK_UP " && cmp $DIR/daily $DIR/first", 0, "");
	CHECK_RUN("! ctl status", 0, "FAIL", "has lost its data", "`anantactl cluster restore FILE`");
	CHECK_RUN("ctl cluster restore $DIR/daily && ctl vip list", 0, "founds a new site", "203.0.113.10");
	cluster_end(&cluster);
}
END_TEST

#define AS(who) "ctl --tls $DIR/" who " vip list"

static void issue(const char *name, const char *identity)
{
	char dir[128];
	text_format(dir, sizeof dir, "%s/%s", cluster.dir, name);
	test_pki_write(dir, identity);
}

static void back_up_with_persons(uint32_t n_managers)
{
	begin(n_managers);
	issue("bob", "operator/bob");
	issue("eve", "viewer/eve");
	cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	CHECK_RUN("ctl cluster backup $DIR/backup", 0, "written");
}

#define LISTS_BOB "ctl pki list | grep '^operator/bob  *revoked *-'"

static void await_success(const char *command)
{
	uv_loop_init(&loop);
	RUN_UNTIL(&loop, ctl_run(command) == 0);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}

START_TEST(a_revocation_survives_the_loss_of_data_and_a_restore_until_it_is_forgotten)
{
	back_up_with_persons(3);
	CHECK_RUN("ctl pki revoke operator/bob && ctl pki revoke viewer/eve", 0, "revoked");
	const uint64_t version = cluster_must(&cluster, "settings 60");
	CHECK_RUN("ctl pki forget viewer/eve", 0, "forgotten");
	for (uint32_t i = 0; i < 3; i++)
		cluster_wait_version(&cluster, i, version + 1);
	lose_everything();
	CHECK_RUN("! " AS("bob"), 0, "revoked");
	CHECK_RUN("ctl cluster restore $DIR/backup && ! " AS("bob"), 0, "restored", "revoked");
	CHECK_RUN(AS("eve"), 0, "203.0.113.10");
	await_success(LISTS_BOB);
	CHECK_RUN("ctl pki forget operator/bob && ctl cluster transfer && " AS("bob"), 0, "203.0.113.10");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_readmitted_node_keeps_its_new_certificate_and_does_not_regain_its_old_one)
{
	char dir[128];
	back_up_with_persons(1);
	issue("stolen", "mux/mux1");
	const uint64_t now_s = clock_ms(CLOCK_REALTIME) / 1000;
	text_format(dir, sizeof dir, "%s/new", cluster.dir);
	test_pki_write_of(dir, "mux/mux1", &(struct pki_validity){ now_s - 60, now_s + 3600 });
	CHECK_RUN("ctl pki revoke mux/mux1 && ctl pki admit mux/mux1 -f $DIR/new/tls.crt", 0, "admitted");
	lose_everything();
	CHECK_RUN("ctl cluster restore $DIR/backup && ! " AS("stolen"), 0, "is revoked");
	CHECK_RUN(AS("new") " 2>&1 | grep revoked", 1, "");
	await_success("ctl pki forget mux/mux1"); // the state has it again
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_revocation_survives_a_disk_that_goes_back)
{
	back_up_with_persons(1);
	cluster_kill(&cluster, 0, SIGTERM);
	CHECK_RUN("cp -a $DIR/1 $DIR/disk", 0, "");
	cluster_start(&cluster, 0);
	CHECK_RUN("ctl pki revoke operator/bob", 0, "revoked");
	cluster_kill(&cluster, 0, SIGKILL);
	CHECK_RUN("rm -r $DIR/1 && mv $DIR/disk $DIR/1", 0, "");
	cluster_start(&cluster, 0);
	CHECK_RUN("! " AS("bob"), 0, "revoked");
	await_success(LISTS_BOB);
	cluster_end(&cluster);
}
END_TEST

static void lose_revocations_too(void)
{
	cluster_kill(&cluster, 0, SIGKILL);
	CHECK_RUN("rm -r $DIR/1 $DIR/tls1/revocations", 0, "");
	cluster_start(&cluster, 0);
	(void)cluster_leader(&cluster);
}

START_TEST(without_a_copy_old_personal_certificates_stay_valid_only_on_request)
{
	back_up_with_persons(1);
	lose_revocations_too();
	CHECK_RUN("ctl cluster restore $DIR/backup --old-certificates keep && " AS("bob"), 0, "203.0.113.10");
	lose_revocations_too();
	CHECK_RUN("ctl cluster restore $DIR/backup --yes && ctl vip list", 0, "are refused", "203.0.113.10");
	CHECK_RUN("! " AS("bob") " && ! " AS("eve"), 0, "older than the site's restore");
	CHECK_RUN("ctl pki forget operator/all-before-restore && " AS("bob"), 0, "203.0.113.10");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cluster_backup", a_readmitted_node_keeps_its_new_certificate_and_does_not_regain_its_old_one,
           a_revocation_survives_the_loss_of_data_and_a_restore_until_it_is_forgotten,
           a_revocation_survives_a_disk_that_goes_back,
           without_a_copy_old_personal_certificates_stay_valid_only_on_request,
           a_backup_keeps_the_file_that_it_replaces_unless_it_has_all_of_it,
           the_only_manager_of_a_site_founds_no_cluster_until_a_restore_asks_for_it,
           a_new_cluster_goes_on_where_the_backup_of_the_lost_one_was_written,
           a_backup_of_any_schema_is_restored_into_a_new_cluster_of_any,
           a_backup_from_below_the_floor_is_raised_and_followed_by_a_snapshot,
           what_is_no_whole_backup_or_would_overwrite_something_is_refused,
           nodes_keep_their_state_until_the_restore_whatever_is_applied,
           a_node_that_joined_the_empty_cluster_follows_the_restore, a_node_returns_at_once_to_a_cluster_that_knows_it,
           an_operator_begins_afresh_and_the_next_leader_knows_it)
