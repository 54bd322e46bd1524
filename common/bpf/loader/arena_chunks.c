#include "common/bpf/loader/arena_chunks.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <sys/mman.h>

#include "common/io/os/scoped.h"

#define CHUNK_BYTES (ARENA_SLOTS_PER_CHUNK * sizeof(union arena_slot))

static union arena_slot *chunk_at(const struct cache_memory *m, size_t number)
{
	return m->arena + m->n_slots + number * ARENA_SLOTS_PER_CHUNK;
}

static bool map_at(void *at, size_t n_bytes, int fd)
{
	return mmap(at, n_bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0) != MAP_FAILED;
}

bool arena_chunks_map(const struct bpf_object *object, struct cache_memory *m)
{
	m->n_slots = cache_count_first_slots(m->n_sets);
	m->max_chunks = (m->n_sets + CACHE_SETS_PER_CHUNK - 1) / CACHE_SETS_PER_CHUNK;
	const size_t n_bytes = m->n_slots * sizeof *m->arena;
	void *addresses =
		mmap(nullptr, n_bytes + m->max_chunks * CHUNK_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (addresses == MAP_FAILED)
		return false;
	m->arena = addresses;
	return map_at(m->arena, n_bytes, bpf_object__find_map_fd_by_name(object, "cache_cells"));
}

static bool add_chunk(const struct bpf_object *object, const struct cache_memory *m, uint32_t number)
{
	LIBBPF_OPTS(bpf_map_create_opts, options, .map_flags = BPF_F_MMAPABLE);
	const int chunks = bpf_object__find_map_fd_by_name(object, "cache_chunks");
	SCOPED_FD const int fd = bpf_map_create(BPF_MAP_TYPE_ARRAY, "cache_chunk", sizeof number, sizeof *m->arena,
	                                        ARENA_SLOTS_PER_CHUNK, &options);
	if (fd < 0 || bpf_map_update_elem(chunks, &number, &fd, BPF_ANY) != 0)
		return false;
	return map_at(chunk_at(m, number), CHUNK_BYTES, fd);
}

bool arena_chunks_poll(const struct bpf_object *object, const struct cache_memory *m)
{
	if (m->n_sets == 0)
		return true;
	struct cache_growth *g = &m->control->growth;
	if (g->has_failed || __atomic_load_n(&g->n_wanted, __ATOMIC_RELAXED) <= g->n_chunks)
		return true;
	if (!add_chunk(object, m, g->n_chunks)) {
		__atomic_store_n(&g->has_failed, true, __ATOMIC_RELAXED);
		return false;
	}
	__atomic_store_n(&g->n_chunks, g->n_chunks + 1, __ATOMIC_RELEASE);
	return true;
}

void arena_chunks_unmap(const struct cache_memory *m)
{
	if (m->arena == nullptr)
		return;
	munmap(m->arena, m->n_slots * sizeof *m->arena);
	for (uint32_t i = 0; i < m->max_chunks; i++)
		munmap(chunk_at(m, i), CHUNK_BYTES);
}
