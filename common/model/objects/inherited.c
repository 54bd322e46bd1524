#include "common/model/objects/inherited.h"

#include "common/model/fields.h"
#include "common/model/objects/spreading.h"

static bool restarts_gracefully(const struct store *s, uint8_t setting)
{
	return setting == RESTART_DEFAULT ? compatibility_has(s, BEHAVIOUR_GRACEFUL_RESTART) : setting == RESTART_ON;
}

bool store_has_graceful_restart(const struct store *s)
{
	return restarts_gracefully(s, s->settings.graceful_restart);
}

struct cluster_settings inherited_resolve(const struct store *s, const struct cluster_settings *settings)
{
	struct cluster_settings r = *settings;
	if (!s->has_cluster)
		return r;
	if (!store_wall_is_closed(s, r.infrastructure))
		r.infrastructure = WALL_OPEN;
	if (!store_wall_is_closed(s, r.dip_access))
		r.dip_access = WALL_OPEN;
	if (r.ownership == OWNERSHIP_DEFAULT && !s->cluster.began_owned)
		r.ownership = OWNERSHIP_OPEN;
	if (!store_would_key_hash6(s, r.ip6_hash))
		r.ip6_hash = HASH6_PLAIN;
	if (!spreading_resolve(s, r.spread))
		r.spread = SPREAD_OFF;
	if (!restarts_gracefully(s, r.graceful_restart))
		r.graceful_restart = RESTART_OFF;
	return r;
}

uint32_t store_inherited_settings(const struct store *s, char ret_assignments[INHERITED_MAX][NAME_BYTES])
{
	const struct cluster_settings resolved = inherited_resolve(s, &s->settings);
	uint32_t n = 0;
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++)
		if (f->type == FIELD_WORD && field_number(f, &resolved) != field_number(f, &s->settings))
			text_format(ret_assignments[n++], NAME_BYTES, "%s.%s=%s", f->group, f->name,
			            field_word_of(f->words, field_number(f, &resolved))->text);
	return n;
}

void inherited_begin(struct cluster_info *cluster)
{
	cluster->began_closed = true;
	cluster->began_owned = true;
	cluster->began_with = RELEASE_0_7_0;
	cluster->behaves_as = RELEASE_0_7_0;
}
