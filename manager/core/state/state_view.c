#include "manager/core/state/state_view.h"

#include "common/base/scope.h"

int state_view_init(struct state_view *view, const struct cluster_state *s, bool with_staged)
{
	*view = (struct state_view){ .copied = { .version = s->store.version,
		                                     .schema = s->store.schema,
		                                     .config_version = s->versions.config_version,
		                                     .last_manager = s->last_manager } };
	if (store_freeze(&s->store, &view->store) == 0 && snat_view_create(&s->snat, &view->snat) == 0 &&
	    vip_versions_freeze(&s->versions, &view->versions) == 0 &&
	    event_ring_get_all(&s->events, &view->copied.events) == 0 &&
	    (!with_staged || staging_copy(&s->staged, &view->copied.staged) == 0))
		return 0;
	state_view_fini(view);
	return ERR_NO_MEMORY;
}

void state_view_fini(struct state_view *view)
{
	store_fini(&view->store);
	snat_view_destroy(view->snat);
	vip_versions_view_fini(&view->versions);
	state_snapshot_fini(&view->copied);
	view->snat = nullptr;
}

int state_view_take_rest(struct state_view *view, struct state_snapshot *ret_rest)
{
	TRY(snat_view_get_image(view->snat, &view->copied.snat));
	TRY(vip_versions_view_get_all(&view->versions, &view->copied.versions));
	*ret_rest = TAKE(view->copied);
	return 0;
}
