#include "hostagent/io/flows/flow_files.h"

#include <inttypes.h>

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/pages.h"

static int give_room6(struct flow_table *t, struct error *err)
{
	if (t->lacks_room6 && pages_populate(t->addrs6, t->capacity * sizeof *t->addrs6) != 0)
		return error_set(err, ERR_NO_MEMORY, "state_dir has no room for the addresses of its IPv6 flows");
	t->lacks_room6 = false;
	return 0;
}

static void remove_file(struct flow_files *f, uint32_t shard)
{
	flow_file_close(&f->files[shard]);
	flow_file_remove(f->dir, shard);
	f->tables.of[shard] = (struct flow_table){};
}

// A further shard must be able to take any flow of the first one.
static int add_shard(struct flow_files *f, const struct flow_file_config *config, struct error *err)
{
	struct flow_table *t = &f->tables.of[config->shard];
	TRY(flow_file_open(&f->files[config->shard], config, t, err));
	const int code = f->tables.of[HOST_SHARD].lacks_room6 ? 0 : give_room6(t, err);
	if (code == 0)
		f->tables.n_shards++;
	else if (t->n_flows == 0)
		remove_file(f, config->shard);
	return code;
}

int flow_files_open(struct flow_files *f, const struct flow_file_config *config, uint32_t n_wanted, struct error *err)
{
	struct flow_file_config one = *config;
	uint64_t n_flows = 0;
	bool is_restored = false;
	bool has_room6 = false;
	*f = (struct flow_files){ .dir = config->dir };
	for (one.shard = 0; one.shard < n_wanted && add_shard(f, &one, &f->shortage) == 0;)
		one.shard++;
	if (one.shard == 0)
		return error_copy(err, &f->shortage);
	for (one.shard = 0; one.shard < AGENT_WORKERS_MAX; one.shard++) {
		struct flow_file *file = &f->files[one.shard];
		struct flow_table *t = &f->tables.of[one.shard];
		if (file->map == nullptr)
			TRY(flow_file_open_left(file, &one, t, err));
		n_flows += t->n_flows;
		is_restored |= file->is_restored;
		has_room6 |= t->n_flows > 0 && !t->lacks_room6;
	}
	for (uint32_t i = 0; has_room6 && i < f->tables.n_shards; i++) // the first file may have been set aside
		(void)give_room6(&f->tables.of[i], nullptr);
	if (is_restored)
		log_info("flows-restored", "flows=%" PRIu64, n_flows);
	return 0;
}

bool flow_files_is_single(const struct flow_files *f)
{
	for (uint32_t i = 1; i < AGENT_WORKERS_MAX; i++)
		if (f->files[i].map != nullptr)
			return false;
	return true;
}

bool flow_files_sort(struct flow_files *f, const struct agent_config *c)
{
	const struct flow_sort_counts counts = flow_sort(&f->tables, c);
	for (uint32_t i = f->tables.n_shards; i < AGENT_WORKERS_MAX; i++)
		if (f->files[i].map != nullptr)
			remove_file(f, i);
	if (counts.n_lost > 0)
		log_warn("flows-sorted", "workers=%u moved=%u without_room=%u text=\"raise max_flows or workers\"",
		         f->tables.n_shards, counts.n_moved, counts.n_lost);
	else if (counts.n_moved > 0)
		log_info("flows-sorted", "workers=%u moved=%u without_room=0", f->tables.n_shards, counts.n_moved);
	return counts.n_moved > 0 || counts.n_lost > 0;
}

void flow_files_close(struct flow_files *f)
{
	for (uint32_t i = 0; i < AGENT_WORKERS_MAX; i++) {
		flow_file_close(&f->files[i]);
		flow_file_close(&f->sticks[i]);
	}
}
