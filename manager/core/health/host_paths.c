#include "manager/core/health/host_paths.h"

#include <string.h>

#include "common/base/memory.h"

uint32_t path_muxes_find(const struct path_muxes *m, const char *mux)
{
	for (uint32_t i = 0; i < m->n; i++)
		if (strcmp(m->names[i], mux) == 0)
			return i;
	return PATH_MUX_NONE;
}

uint32_t path_muxes_add(struct path_muxes *m, const char *mux)
{
	uint32_t i = path_muxes_find(m, mux);
	if (i == PATH_MUX_NONE)
		i = path_muxes_find(m, "");
	if (i == PATH_MUX_NONE && m->n < LIMIT_MUXES)
		i = m->n++;
	if (i != PATH_MUX_NONE)
		text_copy(m->names[i], sizeof m->names[i], mux);
	return i;
}

void path_muxes_remove(struct path_muxes *m, uint32_t mux)
{
	m->names[mux][0] = '\0';
	m->n_told[mux] = 0;
}

static void count_range(struct path_muxes *m, const struct path_range *range, uint32_t by)
{
	if (range->families == 0)
		return;
	if (range->end[0] == '\0')
		m->n_complete[range->families] += by;
	else
		m->n_partial += by;
}

void path_muxes_set_range(struct path_muxes *m, uint32_t mux, const struct path_range *range)
{
	count_range(m, &m->ranges[mux], UINT32_MAX); // -1
	count_range(m, range, 1);
	m->ranges[mux] = *range;
}

uint32_t path_range_reaches(const struct path_range *range, const char *host, uint32_t families)
{
	if (range->end[0] != '\0' && strcmp(host, range->end) >= 0)
		return 0;
	return path_families_probed(range->families, families);
}

uint32_t path_muxes_count_reaching(const struct path_muxes *m, const char *host, uint32_t families)
{
	uint32_t n = 0;
	for (uint32_t of_mux = 0; of_mux < PATH_FAMILY_SETS; of_mux++)
		if (path_families_probed(of_mux, families) != 0)
			n += m->n_complete[of_mux];
	for (uint32_t i = 0; m->n_partial > 0 && i < m->n; i++)
		if (m->ranges[i].end[0] != '\0' && path_range_reaches(&m->ranges[i], host, families) != 0)
			n++;
	return n;
}

void host_paths_clear(struct host_paths *p)
{
	memory_free(p->by_mux);
	*p = (struct host_paths){};
}

static struct host_path read_word(uint8_t word)
{
	return (struct host_path){ .ip4 = word & 15, .ip6 = word >> 4 };
}

static bool is_reaching(enum path_state state)
{
	return state == PATH_REACHED || state == PATH_SMALL_ONLY;
}

static void count(struct host_paths *p, uint8_t word, uint32_t by)
{
	const struct host_path path = read_word(word);
	const enum path_state states[PATH_FAMILIES] = { path.ip4, path.ip6 };
	struct path_sum *sum = &p->sum;
	bool is_failing = false;
	for (int i = 0; i < PATH_FAMILIES; i++) {
		is_failing |= path_state_is_failing(states[i]);
		p->n_reaching[i] += is_reaching(states[i]) ? by : 0;
		p->n_failing[i] += path_state_is_failing(states[i]) ? by : 0;
	}
	sum->n_reaching += host_path_is_reached(&path) ? by : 0;
	sum->n_small_only += host_path_loses_large(&path) ? by : 0;
	sum->n_failing += is_failing && !host_path_is_reached(&path) ? by : 0;
}

int host_paths_set(struct host_paths *p, uint32_t mux, const struct host_path *path)
{
	const uint8_t word = (uint8_t)((unsigned)path->ip4 | (unsigned)path->ip6 << 4);
	if (p->by_mux == nullptr && word == 0)
		return 0;
	if (p->by_mux == nullptr)
		p->by_mux = memory_array(LIMIT_MUXES, 1);
	if (p->by_mux == nullptr)
		return ERR_NO_MEMORY;
	count(p, p->by_mux[mux], UINT32_MAX); // -1
	count(p, word, 1);
	p->by_mux[mux] = word;
	return 0;
}

uint32_t host_paths_broken(const struct host_paths *p)
{
	uint32_t families = 0;
	for (int i = 0; i < PATH_FAMILIES; i++)
		families |= (uint32_t)(p->n_failing[i] > 0 && p->n_reaching[i] == 0) << i;
	return families;
}

struct host_path host_paths_get(const struct host_paths *p, uint32_t mux)
{
	return read_word(p->by_mux == nullptr ? 0 : p->by_mux[mux]);
}
