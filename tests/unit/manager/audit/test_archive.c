// The archive of events and ports: no line is doubled or lost over a restart, and it says what it lacks.
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/utc_text.h"
#include "common/model/conditions/conditions.h"
#include "manager/audit/archive.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define WEEK_S (7 * 86400)

static uv_loop_t loop;
static char dir[64];
static struct audit_config config;
static struct audit *audit;
static struct archive *archive;
static uint64_t t0;

static int shell(const char *command)
{
	char line[256];
	text_format(line, sizeof line, "cd %s && %s", dir, command);
	return system(line); // NOLINT(cert-env33-c): the test's own words
}

static void start(void)
{
	ck_assert_int_eq(audit_create(&loop, &config, dir, 2, &audit), 0);
	archive = archive_create(audit, 2);
}

static void stop(void)
{
	archive_destroy(archive);
	audit_destroy(audit);
	uv_run(&loop, UV_RUN_DEFAULT);
}

static void begin(void)
{
	text_copy(dir, sizeof dir, "/tmp/test-archive-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	t0 = clock_ms(CLOCK_REALTIME) - 60000;
	uv_loop_init(&loop);
}

static void end(void)
{
	stop();
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	(void)umount2(dir, MNT_DETACH);
	ck_assert_int_eq(shell("rm -r \"$PWD\""), 0);
}

// The command of this number has the time t0 + number. It releases n ranges from port 1024 on.
static void release(uint64_t number, const char *tenant, uint32_t n)
{
	struct port_use uses[8] = {};
	for (uint32_t i = 0; i < n; i++) {
		uses[i] = (struct port_use){ { .vip = addr_of("203.0.113.10"),
			                           .dip = addr_of("10.1.1.11"),
			                           .first_port = (uint16_t)(1024 + 8 * i),
			                           .n_ports = 8,
			                           .epoch = 1,
			                           .granted_ms = t0 },
			                         { .vm = "vm1", .host = "host1" },
			                         true };
		text_copy(uses[i].holder.tenant, NAME_BYTES, tenant);
	}
	archive_add_ports(archive, &(struct port_use_list){ .n = n, .items = uses }, t0 + number, number, WEEK_S);
}

static void raise_event(uint64_t seq, uint64_t time_ms)
{
	struct archived_event *e = memory_array(1, sizeof *e);
	e->event = event_make(EVENT_MUX_UP, "mux1", "\"seq\":9, \xff");
	e->event.seq = seq;
	e->event.time_ms = time_ms;
	archive_add_events(archive, e, 1);
}

static struct audit_page last_page;
static json_t *lines;

static void on_page(const struct audit_page *page, void *is_answered)
{
	for (const char *at = page->lines, *end; (end = strchr(at, '\n')) != nullptr; at = end + 1)
		ck_assert_int_eq(json_array_append_new(lines, json_loadb(at, (size_t)(end - at), 0, nullptr)), 0);
	last_page = *page;
	*(bool *)is_answered = true;
}

// Reads all pages into `lines`, and counts those of this `what` and, unless that is NULL, this tenant.
static uint32_t count(struct audit_page request, const char *what, const char *tenant)
{
	uint32_t n = 0;
	json_decref(lines);
	lines = json_array();
	for (last_page = request, last_page.more = true; last_page.more;) {
		bool is_answered = false;
		ck_assert_int_eq(archive_read(archive, &last_page, nullptr, on_page, &is_answered), 0);
		while (!is_answered)
			uv_run(&loop, UV_RUN_ONCE);
	}
	for (size_t i = 0; i < json_array_size(lines); i++) {
		const json_t *line = json_array_get(lines, i);
		const char *own = json_string_value(json_object_get(line, "tenant"));
		n += strcmp(json_string_value(json_object_get(line, "what")), what) == 0 &&
		     (tenant == nullptr || (own != nullptr && strcmp(own, tenant) == 0));
	}
	return n;
}

#define PORTS                  \
	(struct audit_page)        \
	{                          \
		.kind = AUDIT_PORT_LOG \
	}
#define EVENTS                                          \
	(struct audit_page)                                 \
	{                                                   \
		.kind = AUDIT_EVENT_LOG, .last_seq = UINT64_MAX \
	}

static void expect_one_gap(uint64_t since_ms, uint64_t until_ms)
{
	ck_assert_uint_eq(count(PORTS, ARCHIVE_GAP, nullptr), 1);
	const json_t *gap = json_array_get(lines, 0); // the main series comes first
	ck_assert_str_eq(json_string_value(json_object_get(gap, "since")), UTC_TEXT(since_ms));
	ck_assert_str_eq(json_string_value(json_object_get(gap, "until")), UTC_TEXT(until_ms));
}

START_TEST(a_replay_writes_again_only_what_a_kill_has_cut_off)
{
	begin();
	for (int life = 0; life < 3; life++) {
		start();
		release(1, "shop", 3);
		release(2, "bank", 3);
		raise_event(1, t0);
		raise_event(2, t0);
		ck_assert_uint_eq(count(PORTS, ARCHIVE_RELEASED, nullptr), 6);
		ck_assert_uint_eq(count(EVENTS, "event", nullptr), 2);
		ck_assert_uint_eq(audit_counts(audit).n_archived, ((int[]){ 8, 2, 0 })[life]);
		if (life < 2)
			stop();
		if (life == 0)
			ck_assert_int_eq(shell("truncate -s -20 audit/of-tenant-shop/ports-* audit/events-*"), 0);
	}
	raise_event(1, t0 + 1); // after a restore, the numbers go back
	ck_assert_uint_eq(count(EVENTS, "event", nullptr), 3);
	ck_assert_uint_eq(count((struct audit_page){ .kind = AUDIT_PORT_LOG, .port = 1039 }, ARCHIVE_RELEASED, nullptr), 2);
	end();
}
END_TEST

START_TEST(a_busy_tenant_loses_only_its_own_past_and_the_archive_says_so)
{
	begin();
	config.archive_mb = 1;
	start();
	release(1, "bank", 8);
	release(2, "", 8);
	for (uint64_t number = 3; number < 1000; number++)
		release(number, "shop", 8);
	ck_assert_uint_eq(count(PORTS, ARCHIVE_RELEASED, "bank"), 8);
	ck_assert_uint_eq(count(PORTS, ARCHIVE_RELEASED, ""), 8);
	ck_assert_uint_gt(count(PORTS, ARCHIVE_TRIMMED, "shop"), 0);
	ck_assert_uint_eq(count(PORTS, ARCHIVE_TRIMMED, "shop"), count(PORTS, ARCHIVE_TRIMMED, nullptr));
	ck_assert_uint_eq(count(PORTS, ARCHIVE_GAP, nullptr), 0);
	ck_assert_int_eq(shell("test $(cat $(find audit -type f) | wc -c) -le 786432"), 0);
	end();
}
END_TEST

START_TEST(a_full_disk_leaves_a_gap_that_readers_learn_of_at_once_and_after_a_restart)
{
	ck_assert_int_eq(unshare(geteuid() == 0 ? CLONE_NEWNS : CLONE_NEWNS | CLONE_NEWUSER), 0);
	ck_assert_int_eq(mount("none", "/", "none", MS_REC | MS_PRIVATE, nullptr), 0);
	begin();
	ck_assert_int_eq(mount("none", dir, "tmpfs", 0, "size=64k"), 0);
	start();
	release(1, "shop", 8);
	ck_assert_uint_eq(count(PORTS, ARCHIVE_RELEASED, nullptr), 8);
	ck_assert_int_ne(shell("cat /dev/zero > filler 2> /dev/null"), 0);
	release(10, "shop", 8); // only a part fits into the file's last page
	release(20, "bank", 1);
	archive_checkpoint(archive, t0 + 20);
	ck_assert_uint_eq(count(PORTS, ARCHIVE_RELEASED, nullptr), 8);
	ck_assert(last_page.gap_since_ms == t0 + 9 && last_page.gap_until_ms == t0 + 20);
	ck_assert_uint_eq(audit_counts(audit).n_not_archived, 9);
	ck_assert_int_eq(shell("rm filler"), 0);
	release(30, "shop", 1);
	stop();
	start();
	ck_assert_uint_eq(count(PORTS, ARCHIVE_RELEASED, nullptr), 9);
	expect_one_gap(t0 + 9, t0 + 20);
	end();
}
END_TEST

START_TEST(a_snapshot_leaves_a_gap_only_behind_the_last_checkpoint)
{
	begin();
	start();
	archive_checkpoint(archive, t0 + 10);
	stop();
	start();
	archive_skip(archive, AUDIT_PORT_LOG, (struct time_span){ 0, t0 + 10 }); // its own snapshot
	ck_assert_uint_eq(count(PORTS, ARCHIVE_GAP, nullptr), 0);
	archive_skip(archive, AUDIT_PORT_LOG, (struct time_span){ t0 + 15, t0 + 50 }); // the leader's
	stop();
	start();
	archive_skip(archive, AUDIT_PORT_LOG, (struct time_span){ 0, t0 + 50 });
	expect_one_gap(t0 + 15, t0 + 50);
	end();
}
END_TEST

START_TEST(ports_are_kept_as_long_as_the_setting_says_and_then_known_to_be_gone)
{
	begin();
	start();
	release(1, "shop", 1);
	stop();
	ck_assert_int_eq(shell("touch -d '20 days ago' audit/of-tenant-shop/*"), 0);
	start();
	archive_prune(archive, 30 * 86400);
	ck_assert_uint_eq(count(PORTS, ARCHIVE_RELEASED, nullptr), 1);
	ck_assert_uint_eq(json_array_size(lines), 1);
	archive_prune(archive, WEEK_S);
	ck_assert_uint_eq(count(PORTS, ARCHIVE_TRIMMED, nullptr), 1);
	ck_assert_uint_eq(json_array_size(lines), 1);
	end();
}
END_TEST

SUITE_MAIN("archive", a_replay_writes_again_only_what_a_kill_has_cut_off,
           a_busy_tenant_loses_only_its_own_past_and_the_archive_says_so,
           a_full_disk_leaves_a_gap_that_readers_learn_of_at_once_and_after_a_restart,
           a_snapshot_leaves_a_gap_only_behind_the_last_checkpoint,
           ports_are_kept_as_long_as_the_setting_says_and_then_known_to_be_gone)
