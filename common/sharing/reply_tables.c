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
	if (r->aliases_fd != 0)
		close(r->aliases_fd);
	*r = (struct reply_tables){ 0 };
}

struct table_shape {
	const char *name;
	const char *holder; // the map through which the filters find it
	uint32_t place;
	uint32_t value_bytes;
	uint32_t n_entries;
};

static int create_table(const struct reply_tables *r, struct table_shape t, int *ret_fd, struct error *err)
{
	long_work_begin();
	const int fd =
		bpf_map_create(BPF_MAP_TYPE_LRU_HASH, t.name, sizeof(struct shared_tuple), t.value_bytes, t.n_entries, NULL);
	const int code = fd < 0 ? fd : bpf_map_update_elem(map_fd(r, t.holder), &t.place, &fd, BPF_ANY);
	long_work_end();
	if (code == 0) {
		*ret_fd = fd;
		return 0;
	}
	if (fd >= 0)
		close(fd);
	return error_set(err, ERR_IO, "the kernel refuses a table for %u connections: %s", t.n_entries, strerror(-code));
}

int reply_tables_expect_aliases(struct reply_tables *r, struct error *err)
{
	const struct table_shape shape = { "aliased", "aliases", 0, sizeof(struct shared_alias),
		                               3 * REPLY_TABLES_ALIASED_FLOWS + r->n_spare }; // an entry of each kind
	return r->aliases_fd != 0 ? 0 : create_table(r, shape, &r->aliases_fd, err);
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
		const struct table_shape shape = { names[table], "large_tables", table, sizeof(struct shared_flow),
			                               r->full_sizes[table] };
		if (create_table(r, shape, &r->large_fds[table], err) != 0)
			return ERR_IO;
	}
	return 0;
}

// The pod may send before the client does.
static void restore_delivery(const struct reply_tables *r, const struct shared_tuple *t)
{
	const struct shared_tuple client = { .remote = t->remote,
		                                 .remote_port = t->remote_port,
		                                 .protocol = t->protocol | ALIAS_CLIENT };
	const struct shared_alias delivery = { .addr = t->local, .port = t->local_port };
	(void)bpf_map_update_elem(r->aliases_fd, &client, &delivery, BPF_ANY);
}

void reply_tables_restore(struct reply_tables *r, const struct shared_tuple *tuple, bool is_established)
{
	const struct shared_flow flow = { .phase = SHARED_OPEN, .is_guess = !is_established };
	const enum shared_table table = tuple->protocol == IPPROTO_TCP ? SHARED_SETTLED : SHARED_DATAGRAMS;
	if (r->aliases_fd != 0)
		restore_delivery(r, tuple);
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
