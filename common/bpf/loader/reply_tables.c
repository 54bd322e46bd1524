#include "common/bpf/loader/reply_tables.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "common/io/os/long_work.h"
#include "common/io/os/scoped.h"

enum {
	PAGE_BYTES_MIN = 4096,
	SLOTS_PER_FLOW = 2,
	CALM_SHARE = 8, // a port that is not busy takes CALM_FLOW_S to fill this part of the table
	CALM_FLOW_S = 256,
	RESTORED_PER_CHECK = 1024,
};

static int map_fd(const struct reply_tables *r, const char *name)
{
	return bpf_object__find_map_fd_by_name(r->object, name);
}

static uint32_t count_calm_flows(const struct reply_tables *r)
{
	return r->records.n_large * (RECORD_SLOTS / CALM_SHARE);
}

bool reply_tables_configure(struct reply_tables *r, struct shared_settings *settings, uint32_t max_flows)
{
	const uint32_t n_needed = (uint32_t)(((uint64_t)max_flows * SLOTS_PER_FLOW + RECORD_SLOTS - 1) / RECORD_SLOTS);
	if (getrandom(&r->records.seed, sizeof r->records.seed, 0) != sizeof r->records.seed)
		return false;
	r->records.n_large = n_needed > RECORD_SMALL_BLOCKS ? n_needed : RECORD_SMALL_BLOCKS;
	settings->record_seed = r->records.seed;
	settings->n_large_blocks = r->records.n_large;
	settings->n_calm_per_s = count_calm_flows(r) / CALM_FLOW_S;
	return true;
}

static void *map_array(int fd, uint32_t n, size_t item_bytes)
{
	void *memory = mmap(nullptr, n * item_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	return memory != MAP_FAILED ? memory : nullptr;
}

static void unmap_array(void *memory, uint32_t n, size_t item_bytes)
{
	if (memory != nullptr)
		munmap(memory, n * item_bytes);
}

uint32_t reply_tables_read_clock(const struct reply_tables *r)
{
	return record_tick(clock_us(CLOCK_MONOTONIC) * 1000 - r->clock_offset_ns);
}

bool reply_tables_map(struct reply_tables *r, uint64_t clock_offset_ns)
{
	struct record_table *t = &r->records;
	r->clock_offset_ns = clock_offset_ns;
	t->loaded = reply_tables_read_clock(r);
	t->small = map_array(map_fd(r, "small_records"), RECORD_SMALL_BLOCKS, sizeof *t->small);
	t->signs = map_array(map_fd(r, "record_signs"), record_count_signs(t->n_large), sizeof *t->signs);
	return t->small != nullptr && t->signs != nullptr;
}

void reply_tables_fini(struct reply_tables *r)
{
	const struct record_table *t = &r->records;
	unmap_array(t->small, RECORD_SMALL_BLOCKS, sizeof *t->small);
	unmap_array(t->large, t->n_large, sizeof *t->large);
	unmap_array(t->signs, record_count_signs(t->n_large), sizeof *t->signs);
	if (r->aliases_fd != 0)
		close(r->aliases_fd);
	if (r->large_fd != 0)
		close(r->large_fd);
	*r = (struct reply_tables){};
}

// ---- Tables that come when they are needed ----

static int fail_table_refused(uint64_t n_flows, int cause, struct error *err)
{
	return error_set(err, ERR_IO, "the kernel refuses a table for %llu connections: %s", (unsigned long long)n_flows,
	                 strerror(cause));
}

int reply_tables_expect_aliases(struct reply_tables *r, struct error *err)
{
	if (r->aliases_fd != 0)
		return 0;
	const int holder_fd = map_fd(r, "aliases");
	const uint32_t n_entries = 3 * REPLY_TABLES_ALIASED_FLOWS + r->n_spare; // one of each kind
	long_work_begin();
	SCOPED_FD int fd = bpf_map_create(BPF_MAP_TYPE_LRU_HASH, "aliased", sizeof(struct shared_tuple),
	                                  sizeof(struct shared_alias), n_entries, nullptr);
	const int code = fd < 0 ? fd : bpf_map_update_elem(holder_fd, &(uint32_t){ 0 }, &fd, BPF_ANY);
	long_work_end();
	if (code != 0)
		return fail_table_refused(REPLY_TABLES_ALIASED_FLOWS, -code, err);
	r->aliases_fd = fd_take(&fd);
	return 0;
}

// The worker must see the large part before any filter writes to it. Returns an errno, and the next call continues at
// the step that has failed.
static int add_large_part(struct reply_tables *r)
{
	LIBBPF_OPTS(bpf_map_create_opts, options, .map_flags = BPF_F_MMAPABLE | BPF_F_INNER_MAP);
	const int holder_fd = map_fd(r, "large_records");
	if (r->large_fd == 0) {
		const int fd = bpf_map_create(BPF_MAP_TYPE_ARRAY, "records", sizeof(uint32_t), sizeof(struct record_block),
		                              r->records.n_large, &options);
		if (fd < 0)
			return -fd;
		r->large_fd = fd;
	}
	if (r->records.large == nullptr)
		__atomic_store_n(&r->records.large, map_array(r->large_fd, r->records.n_large, sizeof *r->records.large),
		                 __ATOMIC_RELEASE);
	if (r->records.large == nullptr)
		return errno;
	const volatile uint8_t *bytes = (const uint8_t *)r->records.large;
	for (size_t i = 0; i < r->records.n_large * sizeof *r->records.large; i += PAGE_BYTES_MIN)
		(void)bytes[i]; // newer kernels map each page at its first use, which would stall the worker
	return -bpf_map_update_elem(holder_fd, &(uint32_t){ 0 }, &r->large_fd, BPF_ANY);
}

int reply_tables_grow(struct reply_tables *r, uint32_t now, struct error *err)
{
	if (r->object == nullptr || r->has_grown || !record_table_is_crowded(&r->records, now))
		return 0;
	long_work_begin();
	const int cause = add_large_part(r);
	long_work_end();
	r->has_tried_to_grow = true;
	r->has_grown = cause == 0;
	if (cause == 0)
		return 0;
	return fail_table_refused((uint64_t)r->records.n_large * RECORD_SLOTS / SLOTS_PER_FLOW, cause, err);
}

// ---- The connections of an earlier process ----

// Restores the alias that says where a client's packets were delivered, since the pod may send before the client does.
static void restore_delivery(const struct reply_tables *r, const struct shared_tuple *t)
{
	const struct shared_tuple client = { .remote = t->remote,
		                                 .remote_port = t->remote_port,
		                                 .protocol = t->protocol | ALIAS_CLIENT };
	const struct shared_alias delivery = { .addr = t->local, .port = t->local_port };
	(void)bpf_map_update_elem(r->aliases_fd, &client, &delivery, BPF_ANY);
}

// The filters look for no record at a port that is unused.
static void raise_port_use(struct reply_tables *r, uint32_t port, enum shared_port_use least)
{
	if (r->port_uses[port] >= least)
		return;
	uint32_t use = SHARED_PORT_UNUSED;
	r->port_uses[port] = (uint8_t)least;
	if (bpf_map_lookup_elem(map_fd(r, "port_uses"), &port, &use) == 0 && use < least)
		(void)bpf_map_update_elem(map_fd(r, "port_uses"), &port, &(uint32_t){ least }, BPF_ANY);
}

static void on_restored(struct reply_tables *r, uint32_t place)
{
	raise_port_use(r, record_table_at(&r->records, place)->tuple.local_port, SHARED_PORT_SERVED);
	if (r->aliases_fd != 0)
		restore_delivery(r, &record_table_at(&r->records, place)->tuple);
	if (!r->has_tried_to_grow && ++r->n_restored % RESTORED_PER_CHECK == 0)
		(void)!reply_tables_grow(r, r->records.loaded, nullptr); // the next check reports a failure
}

uint32_t reply_tables_restore(struct reply_tables *r, const struct shared_tuple *tuple, bool is_established)
{
	enum record_hold hold = is_established ? HOLD_SETTLED : HOLD_LOOSE;
	if (tuple->protocol != IPPROTO_TCP)
		hold = ++r->n_at_ports[tuple->local_port % SHARED_PORT_BINS] > count_calm_flows(r) ? HOLD_BUSY : HOLD_CALM;
	const uint32_t place = record_table_put(&r->records, tuple, hold);
	on_restored(r, place);
	return place;
}

void reply_tables_restore_record(struct reply_tables *r, const struct cache_report *report)
{
	const struct shared_tuple tuple = record_tuple_of_report(report);
	const uint32_t place = reply_tables_restore(r, &tuple, (report->traits & CACHE_ESTABLISHED) != 0);
	const bool is_direct = (report->traits & CACHE_DIRECT) != 0;
	if (is_direct || report->remap != 0)
		record_table_assign(&r->records, place, is_direct, (uint32_t)report->remap);
	else
		record_table_end_permit(&r->records, &tuple, true);
	if (report->remap != 0)
		raise_port_use(r, tuple.local_port, SHARED_PORT_REMAPPED);
}

void reply_tables_restore_caller(const struct reply_tables *r, const struct shared_tuple *tuple, bool is_ip6)
{
	const struct shared_own_call call = { tuple->remote_port, tuple->local_port, is_ip6 };
	(void)bpf_map_update_elem(map_fd(r, "own_calls"), &call, &tuple->remote, BPF_ANY);
}

void reply_tables_restore_report(struct reply_tables *r, const struct cache_report *report)
{
	on_restored(r, record_table_put_report(&r->records, report));
}
