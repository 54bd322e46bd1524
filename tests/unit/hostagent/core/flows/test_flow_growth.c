// A flow table in a real file takes memory as its flows need it, and loses neither flows nor capacity by that.
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "hostagent/dpdk/flow_growth.h"
#include "hostagent/io/flows/flow_file.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

enum { STEP = FLOW_GROWTH_STEP, CAPACITY = 10 * STEP + 7, PAGE = 4096 };

static char directory[32];
static char path[STATE_PATH_BYTES];
static struct state_dir dir;
static struct flow_file file;
static struct flow_table table;
static struct flow_growth growth;

static void restart(void)
{
	const struct flow_file_config config = {
		.dir = &dir,
		.host = "host1",
		.capacity = CAPACITY,
		.handles = test_handles(),
		.now = at_s(1000),
		.keeps_holes = true,
	};
	flow_file_close(&file);
	ck_assert_int_eq(flow_file_open(&file, &config, &table, NULL), 0);
	ck_assert_uint_lt(table.n_usable, CAPACITY);
	flow_growth_begin(&table);
	growth = (struct flow_growth){ .is_on = true };
}

static void begin(void)
{
	ck_assert_ptr_nonnull(mkdtemp(strcpy(directory, "/dev/shm/agent-test-XXXXXX")));
	ck_assert_int_eq(state_dir_open(&dir, directory, NULL), 0);
	state_dir_path(&dir, "flows", path);
	restart();
}

static void end(void)
{
	flow_file_close(&file);
	flow_file_remove(&dir, 0);
	unlink(state_dir_path(&dir, "lock", path));
	state_dir_close(&dir);
	ck_assert_int_eq(rmdir(directory), 0);
}

// The file has memory for so many entries of this size, beside the pages that its parts share.
static void expect_file_to_hold(uint32_t n, size_t entry_bytes)
{
	struct stat st;
	ck_assert_int_eq(stat(path, &st), 0);
	ck_assert_uint_ge((size_t)st.st_blocks * 512, n * entry_bytes);
	ck_assert_uint_le((size_t)st.st_blocks * 512, n * entry_bytes + 4 * PAGE);
}

// Opens a whole step of flows in each iteration of the loop, until there are n or the table is full.
static void open_flows(uint32_t n, bool has_ip6, struct mono_time now)
{
	for (uint32_t i = 0; table.n_flows < n; i++) {
		if (i % STEP == 0)
			flow_growth_step(&growth, &table, has_ip6, now);
		const struct flow_tuple tuple = flow_number(table.n_flows);
		if (flow_table_insert(&table, &tuple, FLOW_ESTABLISHED) == NULL)
			return;
	}
}

static void expect_flows(uint32_t n)
{
	ck_assert_uint_eq(table.n_flows, n);
	for (uint32_t i = 0; i < n; i++) {
		const struct flow_tuple tuple = flow_number(i);
		const struct flow_key key = flow_tuple_key(&tuple, FLOW_REPLY);
		ck_assert_ptr_nonnull(flow_table_lookup(&table, &key, flow_table_hash(&table, &key)));
	}
}

START_TEST(an_empty_table_is_small_and_still_holds_its_capacity)
{
	unsigned char is_resident[CAPACITY / 100] = { 0 };
	begin();
	expect_file_to_hold(2 * STEP, sizeof(struct flow_entry));
	ck_assert_int_eq(mincore(table.buckets, table.n_buckets * sizeof *table.buckets, is_resident), 0);
	ck_assert_ptr_null(memchr(is_resident, 1, sizeof is_resident));
	open_flows(CAPACITY + 1, false, at_s(1000));
	expect_flows(CAPACITY);
	expect_file_to_hold(CAPACITY, sizeof(struct flow_entry));
	ck_assert(table.lacks_room6);
	end();
}
END_TEST

START_TEST(addresses_of_ipv6_grow_with_the_entries)
{
	begin();
	open_flows(3 * STEP, false, at_s(1000));
	flow_growth_step(&growth, &table, true, at_s(1000));
	ck_assert(!table.lacks_room6);
	expect_file_to_hold(4 * STEP, sizeof(struct flow_entry) + sizeof(struct flow_addrs));
	open_flows(6 * STEP, true, at_s(1000));
	ck_assert(!table.lacks_room6);
	expect_file_to_hold(6 * STEP, sizeof(struct flow_entry) + sizeof(struct flow_addrs));
	end();
}
END_TEST

START_TEST(a_restart_keeps_the_flows_and_takes_no_more_than_they_need)
{
	begin();
	open_flows(3 * STEP, true, at_s(1000));
	restart();
	expect_flows(3 * STEP);
	ck_assert(!table.lacks_room6);
	ck_assert_uint_lt(table.n_usable, 3 * STEP + PAGE / sizeof(struct flow_entry)); // no hole was filled
	expect_file_to_hold(table.n_usable, sizeof(struct flow_entry) + sizeof(struct flow_addrs));
	open_flows(CAPACITY, true, at_s(1000));
	expect_flows(CAPACITY);
	end();
}
END_TEST

// The kernel refuses pages beyond the end of a file as it does those of a full tmpfs.
START_TEST(without_memory_the_table_is_full_until_there_is_some)
{
	begin();
	ck_assert_int_eq(truncate(path, (off_t)flow_table_persistent_bytes_ip4(2 * STEP)), 0);
	open_flows(CAPACITY, false, at_s(1000));
	expect_flows(2 * STEP);
	ck_assert(flow_table_is_full(&table));
	ck_assert_uint_eq(flow_table_room(&table), 2 * STEP);
	ck_assert_int_eq(truncate(path, (off_t)flow_table_persistent_bytes(CAPACITY)), 0);
	open_flows(CAPACITY, false, mono_add_us(at_s(1000), FLOW_GROWTH_RETRY_US));
	expect_flows(CAPACITY);
	end();
}
END_TEST

SUITE_MAIN("flow growth", an_empty_table_is_small_and_still_holds_its_capacity, addresses_of_ipv6_grow_with_the_entries,
           a_restart_keeps_the_flows_and_takes_no_more_than_they_need,
           without_memory_the_table_is_full_until_there_is_some)
