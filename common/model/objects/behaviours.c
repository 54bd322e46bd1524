#include "common/model/objects/behaviours.h"

#include <stdcountof.h>

#include "common/model/replay/old_schemas.h"
#include "common/model/schema.h"

static const struct {
	const char *word;
	enum release release;
	enum old_schema schema; // below which the value has no effect
} settings[] = {
	[SETTING_DEFAULT] = { "default", RELEASE_NONE, SCHEMA_FIRST },
	[SETTING_0_2_0] = { "0.2.0", RELEASE_0_2_0, SCHEMA_STAYS },
	[SETTING_CURRENT] = { "current", RELEASE_0_7_0, SCHEMA_STAYS },
	[SETTING_0_3_0] = { "0.3.0", RELEASE_0_3_0, SCHEMA_SEAMS },
	[SETTING_0_4_0] = { "0.4.0", RELEASE_0_4_0, SCHEMA_NAMES },
	[SETTING_0_1_0] = { "0.1.0", RELEASE_0_1_0, SCHEMA_RELEASES },
	[SETTING_0_5_0] = { "0.5.0", RELEASE_0_5_0, SCHEMA_RELEASES },
	[SETTING_0_6_0] = { "0.6.0", RELEASE_0_6_0, SCHEMA_RELEASES },
	[SETTING_0_7_0] = { "0.7.0", RELEASE_0_7_0, SCHEMA_RELEASES },
};

// The store of a mux or an agent has the schema 0, and its site is at SCHEMA_OLDEST or later.
static uint32_t schema_of(const struct store *s)
{
	return s->schema != 0 ? s->schema : SCHEMA_OLDEST;
}

// Returns the setting that stands for a site without a recorded release. 0.6.0 ran the sites of 0.5.0 as its own.
static enum release_setting implied_by(uint32_t schema)
{
	if (schema_replays_before(schema, SCHEMA_OWNERS))
		return SETTING_0_2_0;
	if (schema_replays_before(schema, SCHEMA_STAYS))
		return SETTING_0_3_0;
	return schema_replays_before(schema, SCHEMA_SEAMS) ? SETTING_0_4_0 : SETTING_0_6_0;
}

enum release replay_behaves_as(const struct store *s, uint8_t setting)
{
	if (!s->has_cluster)
		return RELEASE_0_7_0;
	if (setting == SETTING_DEFAULT && s->cluster.behaves_as != RELEASE_NONE)
		return s->cluster.behaves_as;
	if (setting >= countof(settings))
		setting = SETTING_CURRENT;
	// A leader may have stored a value that it did not know.
	if (setting == SETTING_DEFAULT || schema_replays_before(schema_of(s), settings[setting].schema))
		setting = implied_by(schema_of(s));
	return settings[setting].release;
}

// A behaviour that sites had before it could be turned off is off only with the release just before its own.
bool replay_has(const struct store *s, enum behaviour b)
{
	const enum release release = replay_behaves_as(s, s->settings.compatibility);
	const bool is_finalized = s->schema >= SCHEMA_EXPLICIT;
	switch (b) {
	case BEHAVIOUR_STOP_KEEPS_ADDRESS:
	case BEHAVIOUR_FAIR_EVENTS:
	case BEHAVIOUR_DEFAULT_BYTE_QUOTA: return is_finalized || release >= RELEASE_0_3_0;
	case BEHAVIOUR_UNDEFINE_FREES_ADDRESS: return is_finalized || release != RELEASE_0_3_0;
	case BEHAVIOUR_REBUILT_VM_KEEPS_ADDRESS: return is_finalized || release != RELEASE_0_5_0;
	case BEHAVIOUR_SPREADING:
	case BEHAVIOUR_GRACEFUL_RESTART: break;
	}
	return s->cluster.began_with >= RELEASE_0_6_0 && release != RELEASE_0_5_0;
}

const char *replay_name_setting(uint8_t setting)
{
	return setting < countof(settings) ? settings[setting].word : nullptr;
}

bool replay_keep_release(struct cluster_info *cluster, uint32_t old_schema, uint32_t schema)
{
	const enum release_setting implied = implied_by(old_schema);
	if (implied == SETTING_0_6_0 || schema_replays_before(schema, settings[implied].schema))
		return false;
	if (cluster->behaves_as == RELEASE_NONE)
		cluster->behaves_as = settings[implied].release;
	if (!schema_replays_before(schema, SCHEMA_NAMES))
		cluster->began_with = RELEASE_0_4_0;
	return true;
}
