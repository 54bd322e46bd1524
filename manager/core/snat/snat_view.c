#include "manager/core/snat/snat_view.h"

#include "common/base/memory.h"
#include "common/model/schema.h"

struct snat_view {
	struct snat_image image;
};

int snat_view_create(const struct snat_state *s, struct snat_view **ret_view)
{
	struct snat_view *view = memory_array(1, sizeof *view);
	if (view == NULL || snat_state_get_image(s, &view->image) != 0) {
		memory_free(view);
		return ERR_NO_MEMORY;
	}
	*ret_view = view;
	return 0;
}

void snat_view_destroy(struct snat_view *view)
{
	if (view != NULL)
		snat_image_fini(&view->image);
	memory_free(view);
}

uint64_t snat_view_version(const struct snat_view *view)
{
	return view->image.version;
}

int snat_view_get_image(const struct snat_view *view, struct snat_image *ret_image)
{
	struct snat_image x = view->image;
	x.held.items = memory_copy(x.held.items, x.held.capacity * sizeof *x.held.items);
	x.freed.items = memory_copy(x.freed.items, x.freed.capacity * sizeof *x.freed.items);
	x.log.items = memory_copy(x.log.items, x.log.capacity * sizeof *x.log.items);
	x.demands.items = memory_copy(x.demands.items, x.demands.capacity * sizeof *x.demands.items);
	if (x.held.items == NULL || x.freed.items == NULL || x.log.items == NULL || x.demands.items == NULL) {
		snat_image_fini(&x);
		return ERR_NO_MEMORY;
	}
	*ret_image = x;
	return 0;
}

int snat_view_next_leases(const struct snat_view *view, uint32_t mux_schema, uint32_t *cursor, struct lease_list *list)
{
	if (*cursor == view->image.held.n)
		return ERR_NOT_FOUND;
	return lease_list_append_as(list, &view->image.held.items[(*cursor)++],
	                            mux_schema < SCHEMA_SCALE ? LEASE_BLOCKS : LEASE_RUNS);
}
