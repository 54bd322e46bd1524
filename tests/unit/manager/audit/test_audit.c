// The files of the audit record: what a line says, that none is lost or doubled over a restart, and what makes them go.
#include <jansson.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <utime.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "manager/audit/audit.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define VIP "vip 203.0.113.10 shop web tcp 80 "

static uv_loop_t loop;
static char dir[64];
static struct audit_config config;
static struct audit *audit;
static struct audit_author alice = { .who = "operator/alice", .from = "10.0.0.5:4000" };

static void start(void)
{
	ck_assert_int_eq(audit_create(&loop, &config, dir, 2, &audit), 0);
}

static void stop(void)
{
	audit_destroy(audit);
	uv_run(&loop, UV_RUN_DEFAULT);
}

static void begin(void)
{
	(void)text_copy(dir, sizeof dir, "/tmp/test-audit-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	alice.time_ms = clock_ms(CLOCK_REALTIME);
	uv_loop_init(&loop);
}

static int shell(const char *command)
{
	char line[256];
	(void)text_format(line, sizeof line, "cd %s && %s", dir, command);
	return system(line); // NOLINT(cert-env33-c): the test's own words
}

static void end(void)
{
	stop();
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	ck_assert_int_eq(shell("rm -r \"$PWD\""), 0);
}

static void add_command(uint64_t entry, const char *before_text, const char *after_text)
{
	struct change_list before = changes_of(before_text);
	struct change_list after = changes_of(after_text);
	audit_add_command(audit, &alice, entry, 7, &before, &after, &(struct event_list){ 0 }, NULL);
}

struct reading {
	struct audit_page next;
	bool is_answered;
	FILE *text;
	uint32_t n_pages;
};

static void on_page(const struct audit_page *page, void *user)
{
	struct reading *r = user;
	ck_assert_ptr_nonnull(page);
	fputs(page->lines, r->text);
	r->next = *page;
	r->is_answered = true;
	r->n_pages++;
}

// All pages, parsed.
static json_t *read_records(uint64_t since_ms, const char *who, uint32_t *ret_n_pages)
{
	char *text;
	size_t size;
	struct reading r = { .next = { .since_ms = since_ms, .more = true }, .text = open_memstream(&text, &size) };
	json_t *records = json_array();
	(void)text_copy(r.next.who, sizeof r.next.who, who);
	while (r.next.more) {
		r.is_answered = false;
		ck_assert_int_eq(audit_read(audit, &r.next, on_page, &r), 0);
		while (!r.is_answered)
			uv_run(&loop, UV_RUN_ONCE);
	}
	fclose(r.text);
	for (char *rest = text, *line; (line = strsep(&rest, "\n")) != NULL && line[0] != '\0';)
		ck_assert_int_eq(json_array_append_new(records, json_loads(line, 0, NULL)), 0);
	free(text);
	if (ret_n_pages != NULL)
		*ret_n_pages = r.n_pages;
	return records;
}

static size_t count(uint64_t since_ms, const char *who)
{
	json_t *records = read_records(since_ms, who, NULL);
	const size_t n = json_array_size(records);
	json_decref(records);
	return n;
}

START_TEST(a_change_says_who_from_where_what_before_and_after)
{
	const char *texts[4];
	json_int_t ports[2];
	begin();
	start();
	add_command(5, VIP "10.1.1.11:80", VIP "10.1.1.11:8080");
	json_t *records = read_records(0, "", NULL);
	ck_assert_int_eq(json_unpack(records, "[{s:s, s:s, s:s, s:s, s:{s:[{s:[{s:I}]}]}, s:{s:[{s:[{s:I}]}]}}!]", "who",
	                             &texts[0], "from", &texts[1], "what", &texts[2], "object", &texts[3], "before",
	                             "endpoints", "dips", "port", &ports[0], "after", "endpoints", "dips", "port",
	                             &ports[1]),
	                 0);
	ck_assert_str_eq(texts[0], "operator/alice");
	ck_assert_str_eq(texts[1], "10.0.0.5:4000");
	ck_assert_str_eq(texts[2], "vip-changed");
	ck_assert_str_eq(texts[3], "203.0.113.10");
	ck_assert(ports[0] == 80 && ports[1] == 8080);
	json_decref(records);
	end();
}
END_TEST

START_TEST(records_are_selected_by_time_and_by_identity_or_role)
{
	begin();
	start();
	audit_add(audit, AUDIT_RECORD, &alice, "backup-read", "cluster", "");
	audit_add(audit, AUDIT_ACCESS, &(struct audit_author){ alice.time_ms + 10, "operator/alice2", "", NULL, NULL },
	          "refused", "\"", "\xff\n");
	audit_add(audit, AUDIT_ACCESS, &(struct audit_author){ alice.time_ms + 20, "tenant/shop", "", NULL, NULL },
	          "refused", "", "");
	ck_assert_uint_eq(count(0, ""), 3);
	ck_assert_uint_eq(count(0, "operator/alice"), 1);
	ck_assert_uint_eq(count(0, "operator"), 2);
	ck_assert_uint_eq(count(alice.time_ms + 10, ""), 2);
	ck_assert_uint_eq(count(alice.time_ms + 11, "operator"), 0);
	end();
}
END_TEST

START_TEST(what_is_applied_again_is_written_once_and_what_a_crash_cut_off_is_written_again)
{
	begin();
	for (int life = 0; life < 3; life++) {
		start();
		add_command(5, "-mux a", "mux a 10.0.0.31");
		add_command(6, "-mux b ; -mux c", "mux b 10.0.0.32 ; mux c 10.0.0.33");
		ck_assert_uint_eq(count(0, ""), 3);
		ck_assert_uint_eq(audit_counts(audit).n_written, life == 0 ? 3 : 2 - life);
		if (life == 2)
			break;
		stop();
		if (life == 0)
			ck_assert_int_eq(shell("truncate -s -20 audit/record-00000001.jsonl"), 0);
	}
	end();
}
END_TEST

START_TEST(a_line_that_is_longer_than_a_page_comes_whole)
{
	uint32_t n_pages;
	struct change_list lists[2] = { changes_of(VIP "10.1.1.11:80"), changes_of(VIP "10.1.1.11:80") };
	begin();
	start();
	for (int i = 0; i < 2; i++) {
		struct endpoint *e = &lists[i].items[0].vip->endpoints[0];
		e->dips = memory_resize(e->dips, 8000, sizeof *e->dips);
		for (e->n_dips = 1; e->n_dips < 8000; e->n_dips++)
			e->dips[e->n_dips] = e->dips[0];
	}
	audit_add_command(audit, &alice, 5, 7, &lists[0], &lists[1], &(struct event_list){ 0 }, NULL);
	add_command(6, "-mux a", "mux a 10.0.0.31");
	json_t *records = read_records(0, "operator", &n_pages);
	ck_assert_uint_eq(json_array_size(records), 2);
	ck_assert_uint_gt(n_pages, 1);
	json_decref(records);
	end();
}
END_TEST

START_TEST(a_flood_of_refusals_stays_within_its_size_and_costs_no_change)
{
	begin();
	config.max_mb = 1;
	start();
	add_command(5, "-mux a", "mux a 10.0.0.31");
	for (int i = 0; i < 10000; i++)
		audit_add(audit, AUDIT_ACCESS, &(struct audit_author){ alice.time_ms, "tenant/shop", "", NULL, NULL },
		          "refused", "", "no");
	ck_assert_uint_eq(count(0, "operator"), 1);
	ck_assert_uint_gt(count(0, "tenant"), 1500);
	ck_assert_int_eq(shell("test $(cat audit/access-* | wc -c) -le 262144"), 0);
	end();
}
END_TEST

START_TEST(what_is_too_old_goes_and_does_not_come_back_with_the_log)
{
	begin();
	config.max_days = 2;
	start();
	add_command(5, "-mux a", "mux a 10.0.0.31");
	ck_assert_uint_eq(count(0, ""), 1);
	audit_prune(audit);
	ck_assert_uint_eq(count(0, ""), 1);
	ck_assert_int_eq(shell("touch -d '3 days ago' audit/*"), 0);
	audit_prune(audit);
	ck_assert_uint_eq(count(0, ""), 0);
	stop();
	start();
	alice.time_ms -= 3 * 86400000ull;
	add_command(5, "-mux a", "mux a 10.0.0.31");
	ck_assert_uint_eq(count(0, ""), 0);
	end();
}
END_TEST

START_TEST(a_disk_that_refuses_is_counted_and_the_export_goes_on)
{
	begin();
	(void)text_format(config.file, sizeof config.file, "%s/copy.jsonl", dir);
	ck_assert_int_eq(shell("touch audit"), 0);
	start();
	add_command(5, "-mux a", "mux a 10.0.0.31");
	ck_assert_uint_eq(count(0, ""), 0);
	ck_assert(audit_counts(audit).n_lost == 1 && audit_counts(audit).n_not_exported == 0);
	ck_assert_int_eq(shell("grep -q '\"what\":\"mux-created\"' copy.jsonl && rm copy.jsonl && mkdir copy.jsonl"), 0);
	add_command(6, "-mux b", "mux b 10.0.0.32");
	ck_assert_uint_eq(count(0, ""), 0);
	ck_assert_uint_eq(audit_counts(audit).n_not_exported, 1);
	end();
}
END_TEST

static void write_as(const char *who, const char *share, uint64_t first_entry, uint32_t n)
{
	alice.who = who;
	alice.share = share;
	for (uint32_t i = 0; i < n; i++) {
		add_command(first_entry + i, VIP "10.1.1.11:80", VIP "10.1.1.11:8080");
		audit_add(audit, AUDIT_ACCESS, &alice, "refused", "command_request", "the grant does not have the verb");
	}
}

START_TEST(a_tenant_displaces_neither_operators_nor_smaller_tenants)
{
	begin();
	config.max_mb = 1;
	start();
	write_as("operator/alice", NULL, 1, 100);
	write_as("tenant/bank", "tenant-bank", 101, 100);
	write_as("tenant/shop", "tenant-shop", 1000, 2000);
	stop();
	start();
	write_as("tenant/shop-ci", "tenant-shop", 3000, 2000);
	ck_assert_uint_eq(count(0, "operator"), 200);
	ck_assert_uint_eq(count(0, "tenant/bank"), 200);
	ck_assert_uint_eq(count(0, "tenant/shop"), 0);
	ck_assert_int_eq(shell("n=$(cat $(find audit -type f) | wc -c); test $n -le 1048576 -a $n -gt 1040000"), 0);
	json_t *all = read_records(0, "", NULL); // its pages end inside series
	char command[80];
	(void)text_format(command, sizeof command, "test $(cat $(find audit -type f) | wc -l) = %zu", json_array_size(all));
	ck_assert_int_eq(shell(command), 0);
	json_decref(all);
	end();
}
END_TEST

START_TEST(operators_keep_two_thirds_of_a_full_record_and_shares_one)
{
	begin();
	config.max_mb = 1;
	start();
	write_as("operator/alice", NULL, 1, 2000);
	write_as("tenant/shop", "tenant-shop", 3000, 2000);
	ck_assert_uint_gt(count(0, "operator"), 0);
	ck_assert_int_eq(shell("test $(cat audit/record-* | wc -c) -ge $((524288 - 49152))"), 0); // less one file
	write_as("operator/alice", NULL, 5000, 2000);
	ck_assert_uint_gt(count(0, "tenant"), 0);
	ck_assert_int_eq(shell("test $(cat audit/of-tenant-shop/record-* | wc -c) -ge $((262144 - 3072))"), 0);
	end();
}
END_TEST

START_TEST(a_full_record_knows_how_far_back_it_reaches_also_after_a_restart)
{
	begin();
	config.max_mb = 1;
	start();
	write_as("operator/alice", NULL, 1, 100);
	ck_assert_uint_eq(count(0, "operator"), 200);
	ck_assert_uint_eq(audit_counts(audit).kept_since_s, 0);
	write_as("operator/alice", NULL, 101, 2000);
	stop();
	ck_assert_int_eq(shell("touch -d '2 hours ago' $(ls audit/record-* | head -1)"), 0);
	start();
	ck_assert_uint_gt(count(0, "operator"), 0);
	ck_assert_uint_ge(audit_counts(audit).kept_since_s, alice.time_ms / 1000 - 7200 - 1);
	ck_assert_uint_le(audit_counts(audit).kept_since_s, clock_ms(CLOCK_REALTIME) / 1000 - 7200);
	end();
}
END_TEST

START_TEST(each_series_gets_back_what_a_crash_cut_off_it)
{
	begin();
	for (int life = 0; life < 2; life++) {
		start();
		for (uint64_t entry = 1; entry <= 4; entry++) {
			alice.share = entry % 2 == 1 ? "tenant-shop" : NULL;
			add_command(entry, "-mux a", "mux a 10.0.0.31");
		}
		ck_assert_uint_eq(count(0, ""), 4);
		if (life == 0) {
			stop();
			ck_assert_int_eq(shell("truncate -s -20 audit/of-tenant-shop/record-00000001.jsonl"), 0);
		}
	}
	ck_assert_uint_eq(audit_counts(audit).n_written, 1);
	end();
}
END_TEST

static uint32_t n_backends = 500;

// The VIP has the backends from `first` on.
static struct change_list make_large_vip(uint32_t vip, uint32_t first, uint32_t n)
{
	struct change_list list = changes_of(VIP "10.1.1.11:80");
	struct endpoint *e = &list.items[0].vip->endpoints[0];
	list.items[0].vip->drain_s = vip;
	e->dips = memory_resize(e->dips, n, sizeof *e->dips);
	for (e->n_dips = 0; e->n_dips < n; e->n_dips++) {
		e->dips[e->n_dips] = e->dips[0];
		e->dips[e->n_dips].port = (uint16_t)(first + e->n_dips);
	}
	return list;
}

// Replaces the oldest backend in each change, in n_vips VIPs by turns. Change i has the entry i + 1.
static void scale(uint32_t first, uint32_t n, uint32_t n_vips)
{
	for (uint32_t i = first; i < first + n; i++) {
		struct change_list before = make_large_vip(i % n_vips, 1 + i / n_vips, n_backends);
		struct change_list after = make_large_vip(i % n_vips, 2 + i / n_vips, n_backends);
		audit_add_command(audit, &alice, i + 1, 7, &before, &after, &(struct event_list){ 0 }, NULL);
	}
}

// Checks the objects of the records that scale() has caused. Returns how many records have only their difference.
static size_t check_scaling(size_t n_records, uint32_t n_vips)
{
	json_auto_t *records = read_records(0, "", NULL);
	size_t n_partial = 0;
	ck_assert_uint_ge(json_array_size(records), n_records);
	for (size_t i = 0; i < json_array_size(records); i++) {
		json_t *record = json_array_get(records, i);
		const json_int_t first = 1 + (json_integer_value(json_object_get(record, "entry")) - 1) / n_vips;
		n_partial += json_object_get(record, "diff") != NULL;
		for (int k = 0; k < 2 && json_object_get(record, "diff") == NULL; k++) {
			json_t *dips;
			ck_assert_int_eq(
				json_unpack(record, "{s:{s:[{s:o}]}}", k == 0 ? "before" : "after", "endpoints", "dips", &dips), 0);
			ck_assert_uint_eq(json_array_size(dips), n_backends);
			ck_assert_int_eq(json_integer_value(json_object_get(json_array_get(dips, 0), "port")), first + k);
			ck_assert_int_eq(json_integer_value(json_object_get(json_array_get(dips, n_backends - 1), "port")),
			                 first + k + n_backends - 1);
		}
	}
	return n_partial;
}

START_TEST(a_small_change_of_a_large_object_takes_little_room_and_is_read_whole_also_after_a_kill)
{
	begin();
	start();
	scale(0, 60, 2);
	stop();
	ck_assert_int_eq(shell("truncate -s -20 audit/record-00000001.jsonl"), 0);
	start();
	scale(0, 160, 2);
	ck_assert_uint_eq(check_scaling(160, 2), 0);
	ck_assert_int_eq(shell("test $(cat audit/record-* | wc -c) -lt $((160 * 1500))"), 0);
	end();
}
END_TEST

START_TEST(in_a_full_record_only_the_oldest_changes_lose_their_whole_objects)
{
	begin();
	config.max_mb = 1;
	n_backends = 64;
	alice.share = "tenant-shop"; // whose files are smaller than one of these objects
	start();
	scale(0, 2500, 3);
	const size_t n_partial = check_scaling(1000, 3);
	ck_assert_uint_lt(n_partial, 1000 / 3);
	ck_assert_uint_gt(audit_counts(audit).kept_since_s, 0);
	end();
}
END_TEST

START_TEST(the_export_has_whole_objects_and_a_bound_and_mends_a_torn_line)
{
	begin();
	config.file_mb = 1;
	(void)text_format(config.file, sizeof config.file, "%s/copy", dir);
	ck_assert_int_eq(shell("printf '{\"time' > copy"), 0);
	start();
	scale(0, 2, 1);
	ck_assert_uint_eq(count(0, ""), 2);
	ck_assert_int_eq(shell("test $(grep -c '^{\"time\":.*\"before\".*\"after\"' copy) = 2 -a $(wc -l < copy) = 3"), 0);
	scale(2, 100, 1);
	ck_assert_uint_eq(count(0, ""), 102);
	ck_assert_int_eq(
		shell("test -s copy.old -a $(cat copy* | wc -c) -le 1048576 && tail -1 copy | grep -q 'entry.:102,'"), 0);
	end();
}
END_TEST

START_TEST(the_export_leaves_a_nearly_full_disk_to_raft_and_a_full_one_breaks_no_chain)
{
	ck_assert_int_eq(unshare(geteuid() == 0 ? CLONE_NEWNS : CLONE_NEWNS | CLONE_NEWUSER), 0);
	ck_assert_int_eq(mount("none", "/", "none", MS_REC | MS_PRIVATE, NULL), 0);
	begin();
	ck_assert_int_eq(mount("none", dir, "tmpfs", 0, "size=4m"), 0);
	(void)text_format(config.file, sizeof config.file, "%s/copy", dir);
	start();
	scale(0, 100, 1);
	ck_assert_uint_eq(check_scaling(100, 1), 0);
	ck_assert_uint_eq(audit_counts(audit).n_not_exported, 0);
	ck_assert_int_ne(shell("rm copy*; cat /dev/zero > filler 2> /dev/null"), 0);
	scale(100, 30, 1);
	ck_assert_uint_lt(count(0, ""), 130);
	ck_assert_int_eq(shell("rm filler"), 0);
	scale(130, 10, 1);
	ck_assert_uint_eq(check_scaling(110, 1), 0);
	ck_assert_uint_eq(count(0, "") + audit_counts(audit).n_lost, 140);
	ck_assert_int_eq(umount2(dir, MNT_DETACH), 0);
	end();
}
END_TEST

// /dev is the test's own, in a mount namespace.
START_TEST(lines_go_to_syslog)
{
	char line[1024] = "";
	const struct sockaddr_un address = { .sun_family = AF_UNIX, .sun_path = "/dev/log" };
	ck_assert_int_eq(unshare(geteuid() == 0 ? CLONE_NEWNS : CLONE_NEWNS | CLONE_NEWUSER), 0);
	ck_assert_int_eq(mount("none", "/", "none", MS_REC | MS_PRIVATE, NULL), 0);
	begin();
	ck_assert_int_eq(mount(dir, "/dev", "none", MS_BIND, NULL), 0);
	const int fd = socket(AF_UNIX, SOCK_DGRAM, 0);
	ck_assert_int_eq(bind(fd, (const struct sockaddr *)&address, sizeof address), 0);
	config.uses_syslog = true;
	start();
	add_command(5, "-mux a", "mux a 10.0.0.31");
	ck_assert_int_gt(recv(fd, line, sizeof line - 1, 0), 0);
	ck_assert_msg(strncmp(line, "<86>", 4) == 0 && strstr(line, "ananta-audit[") != NULL, "%s", line); // authpriv.info
	ck_assert_ptr_nonnull(strstr(line, "\"who\":\"operator/alice\""));
	close(fd);
	ck_assert_int_eq(umount2("/dev", MNT_DETACH), 0);
	end();
}
END_TEST

SUITE_MAIN("audit", a_small_change_of_a_large_object_takes_little_room_and_is_read_whole_also_after_a_kill,
           in_a_full_record_only_the_oldest_changes_lose_their_whole_objects,
           the_export_has_whole_objects_and_a_bound_and_mends_a_torn_line,
           the_export_leaves_a_nearly_full_disk_to_raft_and_a_full_one_breaks_no_chain,
           a_tenant_displaces_neither_operators_nor_smaller_tenants,
           operators_keep_two_thirds_of_a_full_record_and_shares_one,
           a_full_record_knows_how_far_back_it_reaches_also_after_a_restart,
           each_series_gets_back_what_a_crash_cut_off_it, a_change_says_who_from_where_what_before_and_after,
           records_are_selected_by_time_and_by_identity_or_role,
           what_is_applied_again_is_written_once_and_what_a_crash_cut_off_is_written_again,
           a_line_that_is_longer_than_a_page_comes_whole, a_flood_of_refusals_stays_within_its_size_and_costs_no_change,
           what_is_too_old_goes_and_does_not_come_back_with_the_log,
           a_disk_that_refuses_is_counted_and_the_export_goes_on, lines_go_to_syslog)
