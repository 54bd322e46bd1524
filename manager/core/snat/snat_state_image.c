// Into a snapshot, and out of it.
#include "manager/core/snat/snat_state.h"

#include "manager/core/snat/snat_state_parts.h"
#include "manager/core/snat/snat_view.h"

int snat_state_get_image(const struct snat_state *s, struct snat_image *ret_image)
{
	struct snat_view *view;
	if (snat_view_create(s, &view) != 0)
		return ERR_NO_MEMORY;
	const int code = snat_view_get_image(view, ret_image);
	snat_view_destroy(view);
	return code;
}

static int restore_pools(struct snat_state *s, const struct store *store)
{
	for (uint32_t i = 0; i < store->vips.n; i++) {
		const struct vip_config *vip = store_vip(store, i);
		struct snat_pool *pool;
		if (vip->n_snat_dips == 0)
			continue;
		if (snat_state_make_pool(s, store, &vip->vip, vip->snat.range_size, &pool) != 0)
			return ERR_NO_MEMORY;
		if (snat_pool_set_exclusions(pool, vip) != 0 || snat_state_put_claims(s, store, vip, pool) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// Also of VIPs that are gone: their ranges are in quarantine.
static int restore_freed(struct snat_state *s, const struct store *store, const struct lease_list *freed)
{
	for (uint32_t i = 0; i < freed->n; i++) {
		const struct lease *run = &freed->items[i];
		struct snat_pool *pool = snat_state_own_pool(s, &run->vip);
		const bool is_retired = pool == NULL || pool->is_retired;
		if (!lease_is_valid(run))
			continue;
		if (pool == NULL && snat_state_make_pool(s, store, &run->vip, lease_range_size(run), &pool) != 0)
			return ERR_NO_MEMORY;
		if (snat_pool_restore_freed(pool, run) == ERR_NO_MEMORY || snat_state_set_retired(s, pool, is_retired) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// What was forgotten ended before the retention of the last command began, or before what is there of a full log.
static int restore_log(struct snat_state *s, const struct store *store, const struct lease_list *log)
{
	uint64_t retention_ms = store->settings.snat_log_s * 1000ULL;
	for (uint32_t i = 0; i < log->n; i++)
		if (snat_log_append(&s->log, &log->items[i], UINT64_MAX / 2) != 0)
			return ERR_NO_MEMORY;
	s->log.forgot_ms = s->clock_ms > retention_ms ? s->clock_ms - retention_ms : 0;
	if (s->log.n > 0 && (s->log.n == SNAT_LOG_CAPACITY || snat_log_at(&s->log, 0)->ended_ms < s->log.forgot_ms))
		s->log.forgot_ms = snat_log_at(&s->log, 0)->ended_ms;
	return 0;
}

int snat_state_restore(struct snat_state *s, const struct store *store, const struct snat_image *image)
{
	s->version = image->version;
	s->clock_ms = image->clock_ms;
	s->next_epoch = image->next_epoch == 0 ? 1 : image->next_epoch;
	snat_changes_reset(&s->changes, image->version);
	if (restore_pools(s, store) != 0)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < image->held.n; i++) {
		struct snat_pool *pool = snat_state_own_pool(s, &image->held.items[i].vip);
		const int code = pool != NULL ? snat_pool_restore_held(pool, &image->held.items[i]) : ERR_INVALID;
		if (code == ERR_NO_MEMORY)
			return code;
		s->n_runs += code == 0;
	}
	if (restore_freed(s, store, &image->freed) != 0)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < image->demands.n; i++)
		snat_state_put_demand(s, &image->demands.items[i]);
	return restore_log(s, store, &image->log);
}
