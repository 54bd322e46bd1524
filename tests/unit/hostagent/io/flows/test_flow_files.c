// Restarts with other numbers of workers, on real files.
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "hostagent/io/flows/flow_files.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

enum { CAPACITY = 64, N_VMS = 4 };

static char directory[32];
static struct state_dir dir;
static struct agent_fixture f;
static struct flow_files files;
static uint32_t n_of_vm[N_VMS];

static void open_files(uint32_t n_workers, uint32_t capacity)
{
	const struct flow_file_config config = {
		.dir = &dir, .host = "host1", .capacity = capacity, .handles = f.handles, .now = at_s(1000)
	};
	flow_files_close(&files);
	ck_assert_int_eq(flow_files_open(&files, &config, n_workers, NULL), 0);
	memset(f.config->shard_of_port, 0, sizeof f.config->shard_of_port); // as in a new configuration
	flow_sort_place(&files.tables, f.config);
}

static bool restart(uint32_t n_workers)
{
	open_files(n_workers, CAPACITY);
	return flow_files_sort(&files, f.config);
}

static void begin(uint32_t n_workers)
{
	ck_assert_ptr_nonnull(mkdtemp(strcpy(directory, "/dev/shm/agent-test-XXXXXX")));
	ck_assert_int_eq(state_dir_open(&dir, directory, NULL), 0);
	fixture_init(&f, 16);
	fixture_add_ip6(&f);
	fixture_change(&f, test_put_dip("10.1.1.13", "host1", "vm3"));
	fixture_change(&f, test_put_dip("10.1.1.14", "host1", "vm4"));
	memset(n_of_vm, 0, sizeof n_of_vm);
	restart(n_workers);
}

// No file may be left but those of the shards.
static void end(void)
{
	char path[STATE_PATH_BYTES];
	for (uint32_t i = 0; i < files.tables.n_shards; i++)
		flow_file_remove(&dir, i);
	flow_files_close(&files);
	unlink(state_dir_path(&dir, "lock", path));
	state_dir_close(&dir);
	fixture_fini(&f);
	ck_assert_int_eq(rmdir(directory), 0);
}

static struct flow_table *table_of(uint32_t vm)
{
	return &files.tables.of[f.config->shard_of_port[vm]];
}

// Every third flow of VM 1 is of IPv6.
static struct flow_tuple tuple_of(const struct flow_table *t, uint32_t vm, uint32_t i)
{
	struct flow_tuple tuple = flow_number(1000 * vm + i);
	tuple.dip = addr_ref_of_ip4(be32_from(0x0a01010bu + vm));
	if (vm == 1 && i % 3 == 0) {
		tuple.dip = addr_handles_give(f.handles, test_ip6(fixture_ip6("10.1.1.12")));
		tuple.vip = addr_handles_give(f.handles, test_ip6("2001:db8:5::1"));
		tuple.remote6 = test_ip6("2001:db8:c::1");
		tuple.remote = flow_table_addr_hash(t, tuple.remote6);
	}
	return tuple;
}

static struct flow_entry *insert(struct flow_table *t, uint32_t vm, uint32_t i, uint32_t state)
{
	const struct flow_tuple tuple = tuple_of(t, vm, i);
	t->lacks_room6 = false;
	struct flow_entry *e = flow_table_insert(t, &tuple, state);
	ck_assert_ptr_nonnull(e);
	e->seen_s = 500 + i;
	return e;
}

static uint32_t state_of(uint32_t i)
{
	return FLOW_ESTABLISHED | (i % 2 == 1 ? FLOW_IS_SNAT : 0);
}

static void add(struct flow_table *t, uint32_t vm, uint32_t n)
{
	for (; n > 0; n--, n_of_vm[vm]++)
		insert(t, vm, n_of_vm[vm], state_of(n_of_vm[vm]));
}

static void expect_all(void)
{
	uint32_t n = 0;
	for (uint32_t vm = 0; vm < N_VMS; vm++)
		for (uint32_t i = 0; i < n_of_vm[vm]; i++, n++) {
			const struct flow_tuple tuple = tuple_of(table_of(vm), vm, i);
			const struct flow_entry *e = find_flow(table_of(vm), &tuple, FLOW_REPLY);
			if (e == NULL || e->state != state_of(i) || e->seen_s != 500 + i)
				ck_abort_msg("flow %u of VM %u is lost or changed", i, vm);
		}
	for (uint32_t i = 0; i < AGENT_WORKERS_MAX; i++)
		n -= files.tables.of[i].n_flows;
	ck_assert_uint_eq(n, 0);
}

START_TEST(any_sequence_of_worker_counts_keeps_all_flows_and_spreads_the_vms)
{
	uint64_t random = TEST_SEED;
	begin(1);
	for (uint32_t i = 0; i < CAPACITY; i++) {
		const uint32_t vm = random_below(&random, N_VMS);
		const uint32_t n_workers = i == 20 ? AGENT_WORKERS_MAX : 1 + random_below(&random, 4);
		uint32_t n_vms[AGENT_WORKERS_MAX] = { 0 };
		add(table_of(vm), vm, 1);
		*flow_table_config_version(table_of(vm)) = i;
		restart(n_workers);
		expect_all();
		ck_assert_uint_eq(*flow_table_config_version(table_of(vm)), i);
		for (uint32_t k = 0; k < N_VMS; k++)
			ck_assert_uint_le(++n_vms[f.config->shard_of_port[k]], (N_VMS + n_workers - 1) / n_workers);
	}
	end();
}
END_TEST

START_TEST(full_shards_keep_their_vms_however_uneven_they_are)
{
	begin(2);
	add(&files.tables.of[0], 3, CAPACITY);
	for (uint32_t vm = 0; vm < 3; vm++)
		add(&files.tables.of[1], vm, CAPACITY / 3);
	ck_assert(!restart(2));
	expect_all();
	open_files(1, 2 * CAPACITY);
	flow_files_sort(&files, f.config);
	expect_all();
	end();
}
END_TEST

START_TEST(the_two_busiest_vms_get_different_workers)
{
	begin(1);
	for (uint32_t vm = 0; vm < N_VMS; vm++)
		add(table_of(vm), vm, vm % 2 == 0 ? 20 : 1);
	restart(2);
	ck_assert_ptr_ne(table_of(0), table_of(2));
	end();
}
END_TEST

START_TEST(too_few_shards_give_up_half_open_flows_first)
{
	begin(2);
	for (uint32_t vm = 0; vm < 2; vm++) {
		for (uint32_t i = 0; i < 20; i++)
			insert(table_of(vm), vm, 100 + i, FLOW_SYN);
		add(table_of(vm), vm, CAPACITY / 2 + vm);
	}
	open_files(1, CAPACITY);
	ck_assert_uint_eq(flow_sort(&files.tables, f.config).n_lost, 41);
	n_of_vm[1]--;
	restart(1);
	expect_all();
	end();
}
END_TEST

START_TEST(of_two_flows_with_one_key_the_established_one_stays)
{
	for (uint32_t shard = 0; shard < 2; shard++) {
		begin(2);
		add(&files.tables.of[shard], 0, 1);
		insert(&files.tables.of[1 - shard], 0, 0, FLOW_SYN)->seen_s = 900;
		restart(1);
		expect_all();
		end();
	}
}
END_TEST

START_TEST(without_room_for_further_files_fewer_workers_keep_all_flows)
{
	struct rlimit limit;
	begin(2);
	add(table_of(0), 0, 30);
	add(table_of(1), 1, 30);
	signal(SIGXFSZ, SIG_IGN);
	getrlimit(RLIMIT_FSIZE, &limit);
	const struct flow_file_config config = {
		.dir = &dir, .host = "host1", .capacity = CAPACITY, .handles = f.handles, .now = at_s(1000)
	};
	flow_files_close(&files);
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){ 0, limit.rlim_max });
	const int code = flow_files_open(&files, &config, 4, NULL);
	setrlimit(RLIMIT_FSIZE, &limit);
	ck_assert(code == 0 && files.tables.n_shards == 2);
	ck_assert_ptr_nonnull(strstr(files.shortage.text, "no room for"));
	expect_all();
	end();
}
END_TEST

START_TEST(a_damaged_file_costs_only_its_own_flows)
{
	char path[STATE_PATH_BYTES];
	begin(2);
	insert(table_of(0), 0, 0, FLOW_ESTABLISHED)->vip_port++;
	add(table_of(1), 1, 10);
	restart(1);
	expect_all();
	ck_assert_int_eq(unlink(state_dir_path(&dir, "flows.damaged", path)), 0);
	end();
}
END_TEST

// ---- A process that ends before its n-th store to a file: each store faults, and is then allowed for one instruction ----

#define TRAP_FLAG 0x100
#define ENDED_EARLY 7

static uint32_t n_stores_left;

static void protect_files(int protection)
{
	for (const struct flow_table *t = files.tables.of; t < files.tables.of + AGENT_WORKERS_MAX; t++)
		if (t->capacity > 0)
			mprotect((uint8_t *)t->entries - (uintptr_t)t->entries % 4096, flow_table_persistent_bytes(t->capacity),
			         protection);
}

static void on_store(int number, siginfo_t *info, void *context)
{
	if (number == SIGSEGV && n_stores_left-- == 0)
		_exit(ENDED_EARLY);
	protect_files(number == SIGSEGV ? PROT_READ | PROT_WRITE : PROT_READ);
#ifdef __x86_64__
	((ucontext_t *)context)->uc_mcontext.gregs[REG_EFL] ^= TRAP_FLAG;
#endif
}

static bool sort_ends_early(uint32_t n_stores)
{
	const struct sigaction action = { .sa_sigaction = on_store, .sa_flags = SA_SIGINFO };
	int status;
	const pid_t child = fork();
	if (child == 0) {
		n_stores_left = n_stores;
		sigaction(SIGSEGV, &action, NULL);
		sigaction(SIGTRAP, &action, NULL);
		protect_files(PROT_READ);
		flow_sort(&files.tables, f.config);
		_exit(0);
	}
	ck_assert(waitpid(child, &status, 0) == child && WIFEXITED(status));
	return WEXITSTATUS(status) == ENDED_EARLY;
}

START_TEST(a_process_that_is_killed_at_any_store_loses_nothing)
{
#ifndef __x86_64__
	SKIP_TEST("only x86-64 lets a process step through its own instructions");
#endif
	for (uint32_t from = 1; from <= 2; from++) {
		uint32_t n = 0;
		begin(from);
		add(table_of(0), 0, 3);
		add(table_of(1), 1, 2);
		for (bool was_early = true; was_early; n++) {
			open_files(3 - from, CAPACITY);
			was_early = sort_ends_early(n);
			restart(1 + n % 3);
			expect_all();
			restart(1);
			restart(from);
		}
		ck_assert_uint_gt(n, 10);
		end();
	}
}
END_TEST

SUITE_MAIN("agent flow files", any_sequence_of_worker_counts_keeps_all_flows_and_spreads_the_vms,
           full_shards_keep_their_vms_however_uneven_they_are, the_two_busiest_vms_get_different_workers,
           too_few_shards_give_up_half_open_flows_first, of_two_flows_with_one_key_the_established_one_stays,
           without_room_for_further_files_fewer_workers_keep_all_flows, a_damaged_file_costs_only_its_own_flows,
           a_process_that_is_killed_at_any_store_loses_nothing)
