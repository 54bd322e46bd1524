#include "manager/core/snat/snat_log.h"

#include <string.h>

#include "common/base/memory.h"

#define PLACES (SNAT_LOG_PAGES * SNAT_LOG_PAGE)

struct snat_log_page {
	uint32_t n_refs;
	struct lease entries[SNAT_LOG_PAGE];
};

static void unref_page(struct snat_log *log, uint32_t i)
{
	if (log->pages[i] != NULL && --log->pages[i]->n_refs == 0)
		memory_free(log->pages[i]);
	log->pages[i] = NULL;
}

void snat_log_share(const struct snat_log *log, struct snat_log *ret_copy)
{
	*ret_copy = *log;
	for (uint32_t i = 0; i < SNAT_LOG_PAGES; i++)
		if (log->pages[i] != NULL)
			log->pages[i]->n_refs++;
}

void snat_log_fini(struct snat_log *log)
{
	for (uint32_t i = 0; i < SNAT_LOG_PAGES; i++)
		unref_page(log, i);
	memset(log, 0, sizeof *log);
}

static struct lease *entry_at(const struct snat_log *log, uint32_t i)
{
	const uint32_t place = (log->first + i) % PLACES;
	return &log->pages[place / SNAT_LOG_PAGE]->entries[place % SNAT_LOG_PAGE];
}

const struct lease *snat_log_at(const struct snat_log *log, uint32_t i)
{
	return entry_at(log, i);
}

static void forget_oldest(struct snat_log *log)
{
	log->forgot_ms = snat_log_at(log, 0)->ended_ms;
	if ((log->first + 1) % SNAT_LOG_PAGE == 0)
		unref_page(log, log->first / SNAT_LOG_PAGE);
	log->first = (log->first + 1) % PLACES;
	log->n--;
	log->n_forgotten++;
}

void snat_log_forget_until(struct snat_log *log, uint64_t ended_ms)
{
	while (log->n > 0 && snat_log_at(log, 0)->ended_ms <= ended_ms)
		forget_oldest(log);
}

int snat_log_append(struct snat_log *log, const struct lease *ended, uint64_t retention_ms)
{
	while (log->n > 0 && snat_log_at(log, 0)->ended_ms + retention_ms < ended->ended_ms)
		forget_oldest(log);
	if (log->n == SNAT_LOG_CAPACITY)
		forget_oldest(log);
	struct snat_log_page **page = &log->pages[(log->first + log->n) % PLACES / SNAT_LOG_PAGE];
	if (*page == NULL) {
		*page = memory_array(1, sizeof **page);
		if (*page == NULL)
			return ERR_NO_MEMORY;
		(*page)->n_refs = 1;
	}
	*entry_at(log, log->n++) = *ended;
	return 0;
}

bool snat_log_join(struct snat_log *log, const struct lease *ended)
{
	return log->n > 0 && lease_join(entry_at(log, log->n - 1), ended);
}

int snat_log_find(const struct snat_log *log, const struct ip_addr *vip, uint32_t port, uint64_t at_ms,
                  struct lease_list *list)
{
	bool is_any_vip = ip_addr_is_unspecified(vip);
	for (uint32_t i = 0; i < log->n; i++) {
		const struct lease *l = snat_log_at(log, i);
		bool was_held = l->granted_ms <= at_ms && at_ms < l->ended_ms;
		if (!was_held || (port != 0 && !lease_has_port(l, port)) || (!is_any_vip && !ip_addr_equal(&l->vip, vip)))
			continue;
		const struct lease found = port != 0 ? lease_range_of_port(l, port) : *l;
		if (lease_list_append(list, &found) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}
