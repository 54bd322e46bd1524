#include "common/model/objects/inherited.h"

#include "common/model/fields.h"
#include "common/model/objects/compatibility.h"

bool store_has_graceful_restart(const struct store *s)
{
	if (s->settings.graceful_restart == RESTART_DEFAULT)
		return !inherited_of(s).lacks_graceful_restart;
	return s->settings.graceful_restart == RESTART_ON;
}

struct inherited inherited_of(const struct store *s)
{
	if (!s->has_cluster)
		return (struct inherited){};
	return (struct inherited){ .has_open_walls = !s->cluster.began_closed,
		                       .is_unowned = !s->cluster.began_owned,
		                       .lacks_spreading = !compatibility_has(s, BEHAVIOUR_SPREADING),
		                       .lacks_graceful_restart = !compatibility_has(s, BEHAVIOUR_GRACEFUL_RESTART) };
}

void inherited_apply(struct inherited inherited, struct cluster_settings *settings)
{
	if (inherited.has_open_walls && settings->infrastructure == WALL_DEFAULT)
		settings->infrastructure = WALL_OPEN;
	if (inherited.has_open_walls && settings->dip_access == WALL_DEFAULT)
		settings->dip_access = WALL_OPEN;
	if (inherited.is_unowned && settings->ownership == OWNERSHIP_DEFAULT)
		settings->ownership = OWNERSHIP_OPEN;
	if (inherited.is_unowned && settings->ip6_hash == HASH6_DEFAULT)
		settings->ip6_hash = HASH6_PLAIN;
	if (inherited.lacks_spreading && settings->spread == SPREAD_DEFAULT)
		settings->spread = SPREAD_OFF;
	if (inherited.lacks_graceful_restart && settings->graceful_restart == RESTART_DEFAULT)
		settings->graceful_restart = RESTART_OFF;
	settings->compatibility = COMPATIBILITY_DEFAULT;
}

uint32_t store_inherited_settings(const struct store *s, char ret_assignments[INHERITED_MAX][NAME_BYTES])
{
	struct cluster_settings resolved = s->settings;
	inherited_apply(inherited_of(s), &resolved);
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
