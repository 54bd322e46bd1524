// The backups that real managers take by themselves.
#include "tests/support/suite.h"

#include <signal.h>

#include "common/io/os/backup_dir.h"
#include "common/io/os/clock.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define VIP "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080"
#define OTHER_VIP "vip 203.0.113.11 shop web tcp 80 10.1.1.11:8080"

static struct cluster cluster;

static void note_cluster(void)
{
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
}

static void await(const char *command)
{
	for (uint32_t i = 0; ctl_run(command) != 0; i++) {
		ck_assert_msg(i < 90, "%s: %s", command, ctl_output);
		clock_sleep(1000);
	}
}

static void lose_data(void)
{
	cluster_kill(&cluster, 0, SIGKILL);
	CHECK_RUN("rm -r $DIR/1", 0, "");
	cluster_start(&cluster, 0);
	(void)cluster_leader(&cluster);
}

START_TEST(every_manager_takes_backups_also_after_a_change_of_leader)
{
	cluster_begin(&cluster, 3);
	note_cluster();
	cluster_must(&cluster, VIP);
	await("test $(ls $DIR/?-backups/*_1-vips_periodic.ananta | wc -l) = 3");
	CHECK_RUN("ctl status", 5, "backups       on 3 of 3 managers, the newest less than a minute old");
	CHECK_RUN("stat -c %a $DIR/1-backups $DIR/1-backups/*_1-vips_*", 0, "700\n600\n");
	cluster_kill(&cluster, cluster_leader(&cluster), SIGKILL);
	(void)cluster_leader(&cluster);
	cluster_must(&cluster, OTHER_VIP);
	await("test $(ls $DIR/?-backups/*_2-vips_periodic.ananta | wc -l) = 2");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_manager_that_loses_its_data_keeps_its_backups_and_a_restore_lists_them)
{
	cluster_begin(&cluster, 1);
	note_cluster();
	cluster_must(&cluster, VIP);
	await("ls $DIR/1-backups/*_1-vips_*");
	CHECK_RUN("touch $DIR/1-backups/mine.ananta", 0, "");
	for (uint32_t i = 0; i < 8; i++) {
		lose_data();
		await("ctl status | grep ^backups");
		clock_sleep(1000);
	}
	CHECK_RUN("ls $DIR/1-backups/mine.ananta; ls $DIR/1-backups | grep -c empty-site", 0, "mine.ananta\n2\n");
	CHECK_RUN("ctl cluster restore", 2, "_1-vips_periodic.ananta", "FILE is missing");
	CHECK_RUN("ctl cluster backups -o json", 0, "\"vips\": 1");
	CHECK_RUN("ctl cluster backups $DIR/nothing", 2, "No such file");
	CHECK_RUN("ctl cluster restore $DIR/1-backups/*_1-vips_*", 0, ", 1 VIPs, ");
	cluster_end(&cluster);
}
END_TEST

START_TEST(an_upgrade_and_a_raise_of_the_schema_each_leave_a_backup_of_the_old_schema)
{
	cluster_begin_with(&cluster, 1, ANANTA_MANAGER_PREVIOUS);
	note_cluster();
	cluster_must(&cluster, VIP);
	cluster_kill(&cluster, 0, SIGTERM);
	CHECK_RUN("rm -rf $DIR/1-backups", 0, ""); // the real previous release takes none
	cluster.managers[0].program = nullptr;
	cluster_start(&cluster, 0);
	await("ls $DIR/1-backups/*_1-vips_before-upgrade.ananta");
	cluster_must(&cluster, OTHER_VIP);
	CHECK_RUN("ctl cluster finalize", 0, "");
	cluster_kill(&cluster, 0, SIGKILL); // before the backup is written
	cluster_start(&cluster, 0);
	await("ls $DIR/1-backups/*_2-vips_before-schema.ananta && ls $DIR/1-backups/*_2-vips_periodic.ananta");
	cluster.managers[0].program = ANANTA_MANAGER_PREVIOUS;
	lose_data();
	CHECK_RUN("ctl cluster restore $(ls $DIR/1-backups/*_before-schema.ananta | head -n 1)", 0, ", 2 VIPs, ");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_failed_write_is_reported_and_leaves_no_torn_backup)
{
	cluster_begin_with_faults(&cluster, 1);
	note_cluster();
	cluster_must(&cluster, VIP);
	await("ls $DIR/1-backups/*_1-vips_*");
	cluster_must(&cluster, OTHER_VIP);
	cluster_disturb(&cluster, 0, "full");
	await("ctl status | grep 'cannot write its backups'");
	CHECK_RUN("ls $DIR/1-backups | grep -c -e 2-vips -e unfinished", 1, "0\n");
	cluster_disturb(&cluster, 0, "slow=5000");
	await("ls $DIR/1-backups/unfinished");
	cluster_kill(&cluster, 0, SIGKILL);
	CHECK_RUN("ls $DIR/1-backups | grep -c 2-vips", 1, "0\n");
	cluster_disturb(&cluster, 0, "");
	cluster_start(&cluster, 0);
	await("ctl cluster inspect $DIR/1-backups/*_2-vips_* && ! ls $DIR/1-backups/unfinished");
	CHECK_RUN("ctl status | grep -c 'cannot write'", 1, "0\n");
	cluster_end(&cluster);
}
END_TEST

START_TEST(only_names_that_a_manager_writes_are_backups)
{
	static const char *const others[] = {
		"",
		"unfinished",
		"20270110T120000Z_5b1f0c2a_0.8.0_3-vips_periodic.ananta.gz",
		"20270230T120000Z_5b1f0c2a_0.8.0_3-vips_periodic.ananta",
		"20270110T120000Z_5b1f0c2a_0.8.0_03-vips_periodic.ananta",
		"20270110T120000Z_5b1f0c2a_\033[2J_3-vips_periodic.ananta",
		"20270110T120000Z_5b1f0c2a_0.8.0_3-vips_mine.ananta",
	};
	struct kept_backup b;
	ck_assert(backup_name_parse("20270110T120000Z_5b1f0c2a_0.8.0_3-vips_before-upgrade.ananta", &b));
	ck_assert(b.time_s == 1799582400 && b.site == 0x5b1f0c2a && b.n_vips == 3 && b.kind == BACKUP_BEFORE_UPGRADE);
	for (size_t i = 0; i < sizeof others / sizeof *others; i++)
		ck_assert_msg(!backup_name_parse(others[i], &b), "%s", others[i]);
}
END_TEST

SUITE_MAIN("cluster auto backups", every_manager_takes_backups_also_after_a_change_of_leader,
           a_manager_that_loses_its_data_keeps_its_backups_and_a_restore_lists_them,
           an_upgrade_and_a_raise_of_the_schema_each_leave_a_backup_of_the_old_schema,
           a_failed_write_is_reported_and_leaves_no_torn_backup, only_names_that_a_manager_writes_are_backups)
