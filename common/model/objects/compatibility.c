#include "common/model/objects/compatibility.h"

struct behaviour_row {
	enum release since;
	enum release oldest_without;
	enum behaviour_scope scope;
};

#define ROW(id, since, oldest_without, scope, ...) \
	[BEHAVIOUR_##id] = { RELEASE_##since, RELEASE_##oldest_without, FOR_##scope },
static const struct behaviour_row rows[N_BEHAVIOURS] = { BEHAVIOURS(ROW) };

enum { NO_SCHEMA = 0 }; // in the store of a mux or an agent. manager_link records for them what the schema implies

// 0.6.0 ran the sites of 0.5.0 with its own behaviour, and those of 0.1.0 differ from 0.2.0 only in their settings.
enum release compatibility_implied_by(uint32_t schema)
{
	if (schema == NO_SCHEMA || schema >= SCHEMA_SEAMS)
		return RELEASE_0_6_0;
	return schema == SCHEMA_FIRST ? RELEASE_0_2_0 : release_of_schema(schema);
}

// A site that 0.5.0 has finalized counts as having begun with it, since that release recorded nothing else.
static enum release first_release(const struct cluster_info *cluster, uint32_t schema)
{
	if (cluster->began_with != RELEASE_NONE)
		return cluster->began_with;
	return schema == NO_SCHEMA || schema >= SCHEMA_SEAMS ? RELEASE_0_5_0 : release_of_schema(schema);
}

static enum release release_in_effect(const struct cluster_info *cluster, uint8_t setting, uint32_t schema)
{
	if (setting == COMPATIBILITY_DEFAULT && cluster->behaves_as != RELEASE_NONE)
		return cluster->behaves_as;
	if (setting == COMPATIBILITY_DEFAULT)
		return compatibility_implied_by(schema);
	const enum release named = release_of_setting(setting);
	const uint32_t needed = named != RELEASE_NONE ? releases[named].setting_schema : SCHEMA_STAYS;
	if (schema != NO_SCHEMA && schema < needed) // an older leader has stored the value without knowing it
		return compatibility_implied_by(schema);
	return named != RELEASE_NONE ? named : RELEASE_THIS;
}

static bool has_behaviour(const struct cluster_info *cluster, uint32_t schema, enum release release, enum behaviour b)
{
	const struct behaviour_row *row = &rows[b];
	const enum release first = first_release(cluster, schema);
	if (row->scope == FOR_NEW_SITES && first < row->since)
		return false;
	if (b == BEHAVIOUR_OUTLIER_EJECTION && first == RELEASE_0_5_0) // it ejected them under all values that it knew
		return release != RELEASE_0_4_0;
	return release >= row->since || release < row->oldest_without;
}

enum release compatibility_release(const struct store *s, uint8_t setting)
{
	return s->has_cluster ? release_in_effect(&s->cluster, setting, s->schema) : RELEASE_THIS;
}

bool compatibility_has(const struct store *s, enum behaviour b)
{
	if (s->schema >= SCHEMA_EXPLICIT && rows[b].scope == FOR_ALL_SITES)
		return true;
	return has_behaviour(&s->cluster, s->schema, compatibility_release(s, s->settings.compatibility), b);
}

bool compatibility_cluster_has(const struct cluster_info *cluster, uint8_t setting, enum behaviour b)
{
	return has_behaviour(cluster, NO_SCHEMA, release_in_effect(cluster, setting, NO_SCHEMA), b);
}

enum compatibility_setting compatibility_resolve(const struct store *s, uint8_t setting)
{
	const enum release release = compatibility_release(s, setting);
	if (release >= rows[N_BEHAVIOURS - 1].since)
		return COMPATIBILITY_CURRENT;
	return release == RELEASE_0_1_0 ? COMPATIBILITY_0_2_0 : releases[release].setting;
}

// Replicas of all releases must record alike, so this is frozen for the schemas below SCHEMA_RELEASES.
bool compatibility_keep(struct cluster_info *cluster, enum release release, uint32_t schema)
{
	if (release > RELEASE_0_4_0 || schema < releases[release].setting_schema)
		return false;
	if (cluster->behaves_as == RELEASE_NONE)
		cluster->behaves_as = (uint8_t)release;
	if (schema >= SCHEMA_NAMES)
		cluster->began_with = RELEASE_0_4_0;
	return true;
}

void compatibility_begin(struct cluster_info *cluster, enum release defaults, uint32_t schema)
{
	const uint8_t recorded = schema >= SCHEMA_RELEASES ? (uint8_t)defaults : RELEASE_NONE;
	cluster->began_with = recorded;
	cluster->behaves_as = recorded;
	if (schema == SCHEMA_NAMES && defaults >= RELEASE_0_6_0)
		cluster->began_with = RELEASE_0_6_0;
	else if (schema < SCHEMA_RELEASES)
		(void)compatibility_keep(cluster, defaults, schema);
}
