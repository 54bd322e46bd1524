#include "hostagent/io/flows/stick_files.h"

#include <fcntl.h>
#include <sys/mman.h>

#include "common/base/text.h"
#include "common/io/os/log.h"
#include "common/io/os/pages.h"
#include "common/io/os/scoped.h"
#include "hostagent/core/path/state/state.h"

static bool has_timeout(const struct vip_config *vip)
{
	for (uint32_t i = 0; vip != nullptr && i < vip->n_endpoints; i++)
		if (vip->endpoints[i].affinity_timeout_s != 0)
			return true;
	return false;
}

static bool is_needed(const struct store *store, const struct config_change *change)
{
	for (uint32_t i = 0; change->is_all && i < store->vips.n; i++)
		if (has_timeout(store_vip(store, i)))
			return true;
	for (uint32_t i = 0; i < change->n_vips; i++)
		if (has_timeout(store_lookup_vip(store, &change->vips[i].addr)))
			return true;
	return false;
}

// All pages are allocated here, since a full tmpfs would raise SIGBUS later.
static bool map_file(void *block, size_t n_bytes, const char *path)
{
	SCOPED_FD const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0 || ftruncate(fd, (off_t)n_bytes) != 0 || posix_fallocate(fd, 0, (off_t)n_bytes) != 0)
		return false;
	return mmap(block, n_bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0) != MAP_FAILED;
}

static void use_table(struct agent *a, void *table)
{
	a->sticks = *(struct stick_table *)table;
}

static void open_table(struct flow_files *f, struct data_plane *dp, uint32_t shard)
{
	char name[32] = "affinity";
	char path[STATE_PATH_BYTES];
	const struct flow_table *flows = &f->tables.of[shard];
	const uint32_t capacity = flows->capacity / FLOWS_PER_STICK_ENTRY;
	const size_t n_bytes = stick_table_bytes(capacity);
	void *block = pages_reserve(n_bytes);
	if (block == nullptr) {
		log_error("affinity-table-missing", "text=\"out of memory: clients are kept only while they are connected\"");
		return;
	}
	if (shard > 0)
		text_format(name, sizeof name, "affinity.%u", shard);
	if (!map_file(block, n_bytes, state_dir_path(f->dir, name, path))) {
		log_warn("affinity-table-not-saved", "path=%s bytes=%zu text=\"a restart forgets the clients\"", path, n_bytes);
		(void)unlink(path);
	}
	f->sticks[shard] = (struct flow_file){ .map = block, .map_bytes = n_bytes };
	struct stick_table table = stick_table_attach(block, capacity, flows->seed);
	while (!data_plane_run(dp, shard, use_table, &table))
		continue; // the watchdog deals with a worker that hangs
}

void stick_files_follow(struct flow_files *f, struct data_plane *dp, const struct store *store,
                        const struct config_change *change)
{
	if (!is_needed(store, change))
		return;
	for (uint32_t shard = 0; shard < f->tables.n_shards; shard++)
		if (f->sticks[shard].map == nullptr)
			open_table(f, dp, shard);
}
