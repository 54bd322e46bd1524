#include "manager/core/snat/snat_view.h"

#include <stdlib.h>

#include "common/base/memory.h"

struct snat_view {
	struct snat_image head; // without lists
	struct paged_array pools;
	struct snat_log log;
};

int snat_view_create(const struct snat_state *s, struct snat_view **ret_view)
{
	struct snat_view *view = memory_array(1, sizeof *view);
	if (view == nullptr || paged_array_copy(&s->pools, &view->pools) != 0) {
		memory_free(view);
		return ERR_NO_MEMORY;
	}
	view->head = (struct snat_image){ .version = s->version, .clock_ms = s->clock_ms, .next_epoch = s->next_epoch };
	for (uint32_t i = 0; i < view->pools.n; i++)
		((struct snat_pool *)paged_array_at(&view->pools, i))->n_refs++;
	snat_log_share(&s->log, &view->log);
	*ret_view = view;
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
	int code = append_held(pool, &image->held);
	for (uint32_t at = 0; code == 0 && snat_pool_next_freed(pool, &at, &run);)
		code = lease_list_append(&image->freed, &run);
	for (uint32_t i = 0; code == 0 && i < pool->holders.n; i++)
		if (pool->holders.items[i].demand.asked_ms != 0)
			code = snat_demand_list_append(&image->demands, &pool->holders.items[i].demand);
	return code;
}

// Ascending by DIP, and each DIP once.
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
	struct snat_image image = view->head;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < view->pools.n; i++)
		code = get_pool(paged_array_at(&view->pools, i), &image);
	for (uint32_t i = 0; code == 0 && i < view->log.n; i++)
		code = lease_list_append(&image.log, snat_log_at(&view->log, i));
	if (code != 0) {
		snat_image_fini(&image);
		return code;
	}
	sort_demands(&image.demands);
	*ret_image = image;
	return 0;
}

int snat_view_next_leases(const struct snat_view *view, uint32_t *cursor, struct lease_list *list)
{
	if (*cursor == view->pools.n)
		return ERR_NOT_FOUND;
	return append_held(paged_array_at(&view->pools, (*cursor)++), list);
}
