// Real managers are replaced by those of the next release, one after the other, and by their own again. Both releases
// are this one, built with a schema less or more (common/model/schema.h).
#include "tests/support/suite.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "common/io/os/clock.h"
#include "common/model/schema.h"
#include "tests/support/newer_vip.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

static struct cluster cluster;

static const struct upgrade {
	const char *from;
	const char *to;
	uint32_t schema; // that `from` knows
} upgrades[] = { { ANANTA_MANAGER_PREVIOUS, ANANTA_MANAGER, SCHEMA_KNOWN - 1 },
	             { ANANTA_MANAGER, ANANTA_MANAGER_NEXT, SCHEMA_KNOWN } };

#define TEXT(...) format_into((char[96]){}, __VA_ARGS__)

[[gnu::format(printf, 2, 3)]] static const char *format_into(char buf[96], const char *format, ...)
{
	va_list args;
	va_start(args);
	vsnprintf(buf, 96, format, args);
	va_end(args);
	return buf;
}

// The last manager runs this program; NULL: that of the others.
static void begin_with(const char *program)
{
	char managers[128];
	cluster_begin_with(&cluster, 3, program);
	(void)cluster_leader(&cluster);
	(void)text_format(managers, sizeof managers, "%s,%s,%s", cluster.managers[0].api, cluster.managers[1].api,
	                  cluster.managers[2].api);
	setenv("ANANTA_MANAGERS", managers, 1);
	setenv("DIR", cluster.dir, 1);
}

static void replace(uint32_t i, const char *program)
{
	cluster_kill(&cluster, i, SIGTERM);
	cluster.managers[i].program = program;
	cluster_start(&cluster, i);
}

static void put(const struct vip_config *vip)
{
	struct change c = { .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .vip = (struct vip_config *)vip };
	struct change_list changes = { .n = 1, .capacity = 1, .items = &c };
	struct error err = { 0 };
	uint64_t version;
	ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
}

static void check_vip(const struct vip_config *want)
{
	struct store state;
	struct error err = { 0 };
	ck_assert_msg(client_get_state(cluster.client, &state, &err) == 0, "%s", err.text);
	const struct vip_config *vip = store_lookup_vip(&state, &want->vip);
	ck_assert(vip != NULL && vip_config_equal(vip, want));
	store_fini(&state);
}

// Each replica ends, and begins as another program; something is written with every mixture of them.
static void replace_all(const char *program, const struct vip_config *vip)
{
	static unsigned n;
	char command[64];
	for (uint32_t i = 0; i < cluster.n; i++) {
		replace(i, program);
		(void)text_format(command, sizeof command, "mux mux%u 10.0.1.%u", n, n + 1);
		n++;
		cluster_wait_version(&cluster, i, cluster_must(&cluster, command));
		check_vip(vip);
	}
}

static void upgrade_and_roll_back(const struct upgrade *u)
{
	struct error err = { 0 };
	struct vip_config *vip = newer_vip(false);
	begin_with(u->from);
	ck_assert_int_eq(vip_config_validate(vip, &err), 0);
	put(vip);
	replace_all(u->from, vip);
	replace_all(u->to, vip);
	replace_all(u->from, vip);
	CHECK_RUN("ctl cluster status -o json", 0, TEXT("\"schema\": %u", u->schema),
	          TEXT("\"schema_known\": %u", u->schema));
	vip_config_destroy(vip);
	cluster_end(&cluster);
}

START_TEST(managers_go_to_the_next_version_and_back_one_by_one)
{
	upgrade_and_roll_back(&upgrades[0]);
	upgrade_and_roll_back(&upgrades[1]);
}
END_TEST

static void await_snapshots(void)
{
	for (uint32_t i = 0; i < cluster.n; i++)
		for (uint32_t ms = 0; ctl_run(TEXT("ls $DIR/%u/snapshot-*[0-9]", i + 1)) != 0; ms += CLUSTER_POLL_MS) {
			ck_assert_uint_lt(ms, CLUSTER_WAIT_MS);
			clock_sleep(CLUSTER_POLL_MS);
		}
}

static void upgrade_and_finalize(const struct upgrade *u)
{
	const uint32_t next = u->schema + 1;
	begin_with(u->from);
	for (uint32_t i = 0; i < 3; i++) {
		CHECK_RUN("ctl cluster finalize", 0, TEXT("at schema %u, as before", u->schema)); // the last one knows no other
		replace(i, u->to);
		cluster_wait_version(&cluster, i, cluster_must(&cluster, TEXT("mux mux%u 10.0.0.3%u", i + 1, i + 1)));
	}
	cluster_kill(&cluster, 0, SIGTERM);
	CHECK_RUN("ctl cluster finalize", 3, "manager 1 (", "does not answer; all must be running");
	cluster_start(&cluster, 0);
	(void)cluster_leader(&cluster);
	cluster_wait_version(&cluster, 0, cluster_must(&cluster, "mux mux4 10.0.0.34"));
	CHECK_RUN("ctl status | grep ^note", 0, "the site is not finalized");
	const char *may_roll_back = u->schema < SCHEMA_KNOWN ? "true" : "false"; // as far as this anantactl can know
	CHECK_RUN("ctl status -o json | jq -c .rollback", 0, TEXT("\"possible\":%s", may_roll_back),
	          TEXT("\"schema\":%u", u->schema));
	CHECK_RUN("ls $DIR/? | grep snapshot-", 1, "");
	CHECK_RUN("ctl cluster finalize", 0, TEXT("from %u to %u, which cannot be undone", u->schema, next),
	          TEXT("the site is at schema %u now", next));
	CHECK_RUN("ctl status -o json | jq -c .rollback", 0, "\"possible\":false", TEXT("\"schema\":%u", next));
	CHECK_RUN("ctl cluster finalize", 0, TEXT("the site is at schema %u, as before", next));
	await_snapshots();
	replace(0, u->from);
	int status = cluster_wait_exit(&cluster, 0);
	ck_assert(!WIFEXITED(status) || WEXITSTATUS(status) != 0);
	CHECK_RUN("cat $DIR/log1", 0, TEXT("the site has moved to schema %u, and this program knows %u", next, u->schema));
	cluster.managers[0].program = u->to;
	cluster_start(&cluster, 0);
	cluster_wait_version(&cluster, 0, cluster_must(&cluster, "mux mux5 10.0.0.35"));
	cluster_end(&cluster);
}

START_TEST(after_the_upgrade_is_final_the_version_before_is_refused)
{
	upgrade_and_finalize(&upgrades[0]);
	upgrade_and_finalize(&upgrades[1]);
}
END_TEST

START_TEST(a_new_cluster_begins_at_what_all_of_its_managers_know)
{
	static const struct {
		const char *last;
		uint32_t want;
	} rows[] = { { NULL, SCHEMA_KNOWN },
		         { ANANTA_MANAGER_NEXT, SCHEMA_KNOWN },
		         { ANANTA_MANAGER_PREVIOUS, SCHEMA_KNOWN - 1 } };
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin_with(rows[i].last);
		CHECK_RUN("ctl cluster status -o json", 0, TEXT("\"schema\": %u,", rows[i].want));
		cluster_end(&cluster);
	}
}
END_TEST

SUITE_MAIN("upgrade", a_new_cluster_begins_at_what_all_of_its_managers_know,
           managers_go_to_the_next_version_and_back_one_by_one,
           after_the_upgrade_is_final_the_version_before_is_refused)
