#include "common/sharing/reply_tables.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "common/io/long_work.h"

static const char *const names[SHARED_TABLES] = {
	[SHARED_SETTLED] = "settled", [SHARED_DATAGRAMS] = "datagrams", [SHARED_BUSY] = "busy"
};

static int map_fd(const struct reply_tables *r, const char *name)
{
	return bpf_object__find_map_fd_by_name(r->object, name);
}

void reply_tables_fini(struct reply_tables *r)
{
	for (int table = 0; table < SHARED_TABLES; table++)
		if (r->large_fds[table] != 0)
			close(r->large_fds[table]);
	*r = (struct reply_tables){ 0 };
}

// Returns an errno.
static int create_large(struct reply_tables *r, uint32_t table)
{
	const int fd = bpf_map_create(BPF_MAP_TYPE_LRU_HASH, names[table], sizeof(struct shared_tuple),
	                              sizeof(struct shared_flow), r->full_sizes[table], NULL);
	const int code = fd < 0 ? fd : bpf_map_update_elem(map_fd(r, "large_tables"), &table, &fd, BPF_ANY);
	if (code == 0)
		r->large_fds[table] = fd;
	else if (fd >= 0)
		close(fd);
	return -code;
}

int reply_tables_grow(struct reply_tables *r, struct error *err)
{
	for (uint32_t table = 0; r->object != NULL && table < SHARED_TABLES; table++) {
		const uint32_t small = table == SHARED_BUSY ? SHARED_DATAGRAMS : table;
		int32_t n = 0;
		if (r->large_fds[table] != 0 || bpf_map_lookup_elem(map_fd(r, "small_counts"), &small, &n) != 0)
			continue;
		if (n + r->n_restored[small] < REPLY_TABLES_GROW_AT)
			continue;
		long_work_begin();
		const int cause = create_large(r, table);
		long_work_end();
		if (cause != 0)
			return error_set(err, ERR_IO, "the kernel refuses a table for %u connections: %s", r->full_sizes[table],
			                 strerror(cause));
	}
	return 0;
}

void reply_tables_restore(struct reply_tables *r, const struct shared_tuple *tuple, bool is_established)
{
	const struct shared_flow flow = { .phase = SHARED_OPEN, .is_guess = !is_established };
	const enum shared_table table = tuple->protocol == IPPROTO_TCP ? SHARED_SETTLED : SHARED_DATAGRAMS;
	if (table == SHARED_SETTLED && !is_established) {
		(void)bpf_map_update_elem(map_fd(r, "loose"), tuple, &flow, BPF_ANY);
		return;
	}
	if (++r->n_restored[table] == REPLY_TABLES_GROW_AT)
		(void)!reply_tables_grow(r, NULL); // the next check reports a failure
	const bool is_busy = table == SHARED_DATAGRAMS && r->large_fds[SHARED_BUSY] != 0 &&
	                     ++r->n_at_ports[tuple->local_port % SHARED_PORT_BINS] > r->full_sizes[table] / 8;
	const int large_fd = r->large_fds[is_busy ? SHARED_BUSY : table];
	const int fd = large_fd != 0 ? large_fd : map_fd(r, names[table]);
	(void)bpf_map_update_elem(fd, tuple, &flow, BPF_ANY);
}
