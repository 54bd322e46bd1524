#include "manager/core/snat/snat_view.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"

struct snat_view {
	struct snat_image head; // without lists
	struct paged_array pools;
	struct snat_log log;
};

int snat_view_create(const struct snat_state *s, struct snat_view **ret_view)
{
	SCOPED_MEMORY struct snat_view *view = memory_array(1, sizeof *view);
	if (view == nullptr || paged_array_copy(&s->pools, &view->pools) != 0)
		return ERR_NO_MEMORY;
	view->head = (struct snat_image){ .version = s->version, .clock_ms = s->clock_ms, .next_epoch = s->next_epoch };
	for (uint32_t i = 0; i < view->pools.n; i++)
		((struct snat_pool *)paged_array_at(&view->pools, i))->n_refs++;
	snat_log_share(&s->log, &view->log);
	*ret_view = TAKE(view);
	return 0;
}

void snat_view_destroy(struct snat_view *view)
{
	if (view == nullptr)
		return;
	for (uint32_t i = 0; i < view->pools.n; i++)
		snat_pool_unref(paged_array_at(&view->pools, i));
	paged_array_fini(&view->pools);
	snat_log_fini(&view->log);
	memory_free(view);
}

static int append_held(const struct snat_pool *pool, struct lease_list *list)
{
	for (uint32_t i = 0; i < pool->held.n; i++) {
		const struct lease run = snat_pool_run_at(pool, i);
		if (lease_list_append(list, &run) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int get_pool(const struct snat_pool *pool, struct snat_image *image)
{
	struct lease run;
	TRY(append_held(pool, &image->held));
	for (uint32_t at = 0; snat_pool_next_freed(pool, &at, &run);)
		TRY(lease_list_append(&image->freed, &run));
	for (uint32_t i = 0; i < pool->holders.n; i++)
		if (pool->holders.items[i].demand.asked_ms != 0)
			TRY(snat_demand_list_append(&image->demands, &pool->holders.items[i].demand));
	return 0;
}

// Sorts the demands by DIP, and keeps one for each DIP.
static void sort_demands(struct snat_demand_list *list)
{
	if (list->n == 0)
		return;
	qsort(list->items, list->n, sizeof *list->items, ip_addr_compare_items);
	uint32_t n = 1;
	for (uint32_t i = 1; i < list->n; i++)
		if (!ip_addr_equal(&list->items[i].dip, &list->items[n - 1].dip))
			list->items[n++] = list->items[i];
	list->n = n;
}

int snat_view_get_image(const struct snat_view *view, struct snat_image *ret_image)
{
	SCOPED(snat_image_fini) struct snat_image image = view->head;
	for (uint32_t i = 0; i < view->pools.n; i++)
		TRY(get_pool(paged_array_at(&view->pools, i), &image));
	for (uint32_t i = 0; i < view->log.n; i++)
		TRY(lease_list_append(&image.log, snat_log_at(&view->log, i)));
	sort_demands(&image.demands);
	*ret_image = TAKE(image);
	return 0;
}

int snat_view_next_leases(const struct snat_view *view, uint32_t *cursor, struct lease_list *list)
{
	if (*cursor == view->pools.n)
		return ERR_NOT_FOUND;
	return append_held(paged_array_at(&view->pools, (*cursor)++), list);
}
