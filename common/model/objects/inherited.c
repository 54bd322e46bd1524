#include "common/model/objects/inherited.h"

#include "common/model/fields.h"
#include "common/model/objects/behaviours.h"

bool store_has_graceful_restart(const struct store *s)
{
	if (s->settings.graceful_restart == RESTART_DEFAULT)
		return !inherited_of(s).lacks_graceful_restart;
	return s->settings.graceful_restart == RESTART_ON;
}

struct inherited inherited_of(const struct store *s)
{
	return (struct inherited){ .has_open_walls = !s->cluster.began_closed,
		                       .has_open_addresses = !s->cluster.began_fully_closed,
		                       .is_unowned = !s->cluster.began_owned,
		                       .lacks_spreading = !replay_has(s, BEHAVIOUR_SPREADING),
		                       .lacks_graceful_restart = !replay_has(s, BEHAVIOUR_GRACEFUL_RESTART) };
}

void inherited_apply(struct inherited inherited, struct cluster_settings *settings)
{
	if (inherited.has_open_walls && settings->infrastructure == WALL_DEFAULT)
		settings->infrastructure = WALL_OPEN;
	if (inherited.has_open_walls && settings->dip_access == WALL_DEFAULT)
		settings->dip_access = WALL_OPEN;
	if (inherited.has_open_addresses && settings->link_local == WALL_DEFAULT)
		settings->link_local = WALL_OPEN;
	if (inherited.has_open_addresses && settings->other_addresses == WALL_DEFAULT)
		settings->other_addresses = WALL_OPEN;
	if (inherited.is_unowned && settings->ownership == OWNERSHIP_DEFAULT)
		settings->ownership = OWNERSHIP_OPEN;
	if (inherited.is_unowned && settings->ip6_hash == HASH6_DEFAULT)
		settings->ip6_hash = HASH6_PLAIN;
	if (inherited.lacks_spreading && settings->spread == SPREAD_DEFAULT)
		settings->spread = SPREAD_OFF;
	if (inherited.lacks_graceful_restart && settings->graceful_restart == RESTART_DEFAULT)
		settings->graceful_restart = RESTART_OFF;
	settings->compatibility = 0;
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

bool inherited_is_lost(const struct cluster_settings *before, const struct cluster_settings *after)
{
	return (before->infrastructure == WALL_OPEN && after->infrastructure == WALL_DEFAULT) ||
	       (before->dip_access == WALL_OPEN && after->dip_access == WALL_DEFAULT) ||
	       (before->link_local == WALL_OPEN && after->link_local == WALL_DEFAULT) ||
	       (before->other_addresses == WALL_OPEN && after->other_addresses == WALL_DEFAULT) ||
	       (before->n_blocked > 0 && after->n_blocked == 0) ||
	       (before->ownership == OWNERSHIP_OPEN && after->ownership == OWNERSHIP_DEFAULT) ||
	       (before->ip6_hash == HASH6_PLAIN && after->ip6_hash == HASH6_DEFAULT) ||
	       (before->spread == SPREAD_OFF && after->spread == SPREAD_DEFAULT) ||
	       (before->graceful_restart == RESTART_OFF && after->graceful_restart == RESTART_DEFAULT) ||
	       after->compatibility != 0;
}

void inherited_begin(struct cluster_info *cluster)
{
	cluster->began_closed = true;
	cluster->began_owned = true;
	cluster->began_fully_closed = true;
	cluster->began_with = RELEASE_0_7_0;
	cluster->behaves_as = RELEASE_0_7_0;
}
