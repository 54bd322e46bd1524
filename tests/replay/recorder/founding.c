#include "tests/replay/recorder/founding.h"

#include "common/base/check.h"
#include "common/model/schema.h"

// Only 0.7.0 can record a choice of defaults or of `compatibility.release`.
#if SCHEMA_KNOWN == 16
#include "common/model/objects/compatibility.h"
#endif

void site_found(struct site *s, uint32_t schema, uint32_t defaults)
{
	const struct cluster_key keys[2] = { { .bytes = { 1 } }, { .bytes = { 2 } } };
	site_add(s, (struct change){ .key.kind = OBJECT_KEYS, .keys = cluster_keys_begin(keys) });
	site_draft(s, "schema %u ; cluster 7", schema);
#if SCHEMA_KNOWN == 16
	struct cluster_info *cluster = &site_last(s)->cluster;
	cluster->began_closed = schema >= SCHEMA_WALLS;
	cluster->began_owned = schema >= SCHEMA_TRUST;
	compatibility_begin(cluster, defaults != 0 ? defaults : RELEASE_THIS, schema);
#endif
	CHECK(site_say(s, LEADER, "manager 1 10.0.0.1:7400 10.0.0.1:7401") == 0);
}

void settings_choose_release(struct cluster_settings *settings, uint32_t value)
{
#if SCHEMA_KNOWN == 16
	settings->compatibility = (uint8_t)value;
#endif
}
