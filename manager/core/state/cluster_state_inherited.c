// The raise to SCHEMA_EXPLICIT, which turns a site's inherited values into settings (common/model/objects/inherited.h).
#include <string.h>

#include "common/model/conditions/conditions.h"
#include "common/model/fields.h"
#include "common/model/objects/inherited.h"
#include "common/model/schema.h"
#include "manager/core/state/cluster_state_parts.h"

static int note_event(const struct store *store, struct progress *p)
{
	char assignments[INHERITED_MAX][NAME_BYTES];
	char cause[EVENT_CAUSE_BYTES] = "";
	const uint32_t n = store_inherited_settings(store, assignments);
	for (uint32_t i = 0; i < n; i++) {
		const size_t used = strlen(cause);
		text_format(cause + used, sizeof cause - used, "%s%s", i > 0 ? ", " : "inherited: ", assignments[i]);
	}
	const struct cluster_event e = event_make(EVENT_SETTINGS_CHANGED, "cluster", "%s", cause);
	return n > 0 ? event_list_append(&p->events, &e) : 0;
}

// A command that raises the schema may also change the settings. Its events and the history must then compare them
// with what the earlier ones meant.
static void resolve_earlier_settings(struct inherited inherited, struct change_list *undo)
{
	for (struct change *c = undo->items; c < undo->items + undo->n; c++) {
		if (c->key.kind != OBJECT_SETTINGS)
			continue;
		if (c->is_delete)
			c->settings = cluster_settings_default();
		c->is_delete = false;
		inherited_apply(inherited, &c->settings);
	}
}

int cluster_state_write_inherited(struct cluster_state *s, struct progress *p)
{
	if (!p->raises_schema || p->old_schema >= SCHEMA_EXPLICIT || p->schema < SCHEMA_EXPLICIT || !s->store.has_cluster)
		return 0;
	const struct inherited inherited = inherited_of(&s->store);
	resolve_earlier_settings(inherited, &p->undo);
	if (vip_versions_write_inherited(&s->versions, inherited) != 0 || note_event(&s->store, p) != 0)
		return ERR_NO_MEMORY;

	struct change settings = { .key.kind = OBJECT_SETTINGS, .settings = s->store.settings };
	inherited_apply(inherited, &settings.settings);
	p->writes_inherited = !cluster_settings_equal(&settings.settings, &s->store.settings);
	if (p->writes_inherited && cluster_state_touch(s, &settings, p) != 0)
		return ERR_NO_MEMORY;

	struct change cluster = { .key.kind = OBJECT_CLUSTER, .cluster = s->store.cluster };
	inherited_begin(&cluster.cluster);
	return fields_equal(&cluster_record, &cluster.cluster, &s->store.cluster) ? 0 : cluster_state_touch(s, &cluster, p);
}
