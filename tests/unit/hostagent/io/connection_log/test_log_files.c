// The files of the connection log: their lines, their limits, a full disk, and a write that was cut off.
#include <glob.h>
#include <jansson.h>
#include <signal.h>
#include <sys/resource.h>

#include "common/io/os/clock.h"
#include "hostagent/io/connection_log/log_files.h"
#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

static char directory[64];
static struct log_files files;
static struct log_queue queue;
static struct log_tenant bank = { .name = "bank" };
static struct log_tenant shop = { .name = "shop", .next = &bank };
static struct log_subject of_bank = { .names.tenant = "bank", .tenant = &bank };
static struct log_subject of_shop = { .names = { .tenant = "shop", .vm = "web1", .network = "prod" }, .tenant = &shop };
static struct log_clock now = { .now.us = 9'000'000, .wall_us = 1'800'000'000'000'000 };

static void open_files(void)
{
	log_files_init(&files, &(struct log_files_config){ "host1", directory, .max_mb = 16, .max_days = 2 });
}

static void begin(void)
{
	ck_assert_ptr_nonnull(mkdtemp(strcpy(directory, "/dev/shm/log-test-XXXXXX")));
	open_files();
}

static glob_t find_files(const char *pattern)
{
	char path[PATH_MAX];
	glob_t found = {};
	text_format(path, sizeof path, "%s%s", directory, pattern);
	(void)glob(path, 0, nullptr, &found);
	return found;
}

static void end(void)
{
	static const char *const patterns[] = { "/*/*/*", "/*/*", "/*", "" };
	log_files_fini(&files);
	for (int level = 0; level < 4; level++) {
		glob_t found = find_files(patterns[level]);
		for (size_t i = 0; i < found.gl_pathc; i++)
			ck_assert_int_eq(remove(found.gl_pathv[i]), 0);
		globfree(&found);
	}
	ck_assert(of_shop.n_users == 0 && shop.n_queued == 0);
}

static void put_lines(struct log_subject *s, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		struct log_line *line = log_queue_reserve(&queue, s);
		if (line == nullptr)
			continue;
		*line = (struct log_line){ .subject = s,
			                       .reason = "new",
			                       .time.us = 8'750'000,
			                       .remote = test_addr("198.51.100.7"),
			                       .dip = test_addr("198.18.7.5"),
			                       .remote_port = 40000,
			                       .remote_port_at_vm = 40000,
			                       .dip_port = 22,
			                       .protocol = IP_PROTO_TCP };
		log_queue_publish(&queue);
	}
}

static void write_all(void)
{
	log_files_write(&files, &queue, now);
	log_files_poll(&files, &shop, now);
}

// Returns the number of the tenant's lines, each of which must be whole. *ret_last is the last one.
static uint32_t read_lines(const char *tenant, char ret_last[1024])
{
	char pattern[64];
	uint32_t n = 0;
	text_format(pattern, sizeof pattern, "/connections/of-%s/*.jsonl", tenant);
	glob_t found = find_files(pattern);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		FILE *file = fopen(found.gl_pathv[i], "r");
		for (; fgets(ret_last, 1024, file) != nullptr; n++) {
			json_auto_t *line = json_loads(ret_last, 0, nullptr);
			ck_assert_msg(line != nullptr && strchr(ret_last, '\n') != nullptr, "%s", ret_last);
		}
		fclose(file);
	}
	globfree(&found);
	return n;
}

static char last[1024];

START_TEST(a_line_has_the_time_of_its_event_and_private_addresses)
{
	begin();
	prefix_swap_add(&of_shop.names.to_vm, test_addr("198.18.7.0").bytes, test_addr("10.0.0.0").bytes, 24);
	put_lines(&of_shop, 1);
	put_lines(&of_bank, 2);
	put_lines(&of_shop, 2);
	write_all();
	ck_assert(read_lines("bank", last) == 2 && read_lines("shop", last) == 3 && files.n_written == 5);
	ck_assert_str_eq(last, "{\"time\":\"2027-01-15T07:59:59.750Z\",\"event\":\"begin\",\"host\":\"host1\","
	                       "\"tenant\":\"shop\",\"vm\":\"web1\",\"network\":\"prod\",\"vip_name\":null,"
	                       "\"reason\":\"new\",\"protocol\":\"tcp\",\"direction\":\"inbound\","
	                       "\"remote\":\"198.51.100.7\",\"remote_port\":40000,\"vip\":null,\"vip_port\":null,"
	                       "\"dip\":\"10.0.0.5\",\"dip_port\":22,\"remote_port_at_vm\":40000,\"as_is\":false}\n");
	end();
}
END_TEST

START_TEST(lines_that_a_full_queue_or_disk_has_cost_are_reported_once_there_is_room)
{
	struct rlimit limit;
	begin();
	put_lines(&of_shop, 1);
	write_all();
	signal(SIGXFSZ, SIG_IGN);
	getrlimit(RLIMIT_FSIZE, &limit);
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){ 50, limit.rlim_max }); // each write is cut short
	put_lines(&of_shop, 5000);
	write_all();
	write_all();
	setrlimit(RLIMIT_FSIZE, &limit);
	ck_assert(files.n_lost == 5000 && read_lines("shop", last) == 1);
	write_all();
	write_all();
	ck_assert(read_lines("shop", last) == 2 && files.n_lost == 5000 && files.n_written == 1);
	ck_assert_ptr_nonnull(strstr(last, "\"event\":\"lost\",\"host\":\"host1\",\"tenant\":\"shop\",\"lines\":5000}"));
	end();
}
END_TEST

START_TEST(the_next_process_cuts_off_half_a_line)
{
	begin();
	now.wall_us = clock_us(CLOCK_REALTIME); // the kernel dates the file that is cut
	put_lines(&of_shop, 3);
	write_all();
	glob_t found = find_files("/*/*/*");
	FILE *file = fopen(found.gl_pathv[0], "a");
	fputs("{\"time\":\"20", file);
	fclose(file);
	globfree(&found);
	log_files_fini(&files);
	open_files();
	put_lines(&of_shop, 1);
	write_all();
	ck_assert_uint_eq(read_lines("shop", last), 4);
	end();
}
END_TEST

START_TEST(a_flood_deletes_only_its_tenants_files_and_age_deletes_all)
{
	begin();
	put_lines(&of_bank, 100);
	for (int round = 0; round < 16; round++) {
		put_lines(&of_shop, 3900);
		write_all();
	}
	ck_assert(files.set.n_bytes <= 16 << 20 && files.n_lost == 0);
	ck_assert(read_lines("bank", last) == 100 && read_lines("shop", last) < 16 * 3900);
	now.wall_us += 3 * 86400'000'000;
	write_all();
	ck_assert_uint_eq(read_lines("bank", last) + read_lines("shop", last), 0);
	end();
}
END_TEST

SUITE_MAIN("log-files", a_line_has_the_time_of_its_event_and_private_addresses,
           lines_that_a_full_queue_or_disk_has_cost_are_reported_once_there_is_room,
           the_next_process_cuts_off_half_a_line, a_flood_deletes_only_its_tenants_files_and_age_deletes_all)
