#include "common/model/objects/site_size.h"

#include <stdcountof.h>

#include "common/model/limits.h"
#include "common/model/replay/old_schemas.h"

static const struct {
	const char *noun;
	uint32_t limit;
} counts[SITE_COUNTS] = {
	[SITE_HOSTS] = { "hosts", LIMIT_HOSTS },
	[SITE_MUXES] = { "muxes", LIMIT_MUXES },
	[SITE_VIPS] = { "VIPs", LIMIT_VIPS },
	[SITE_DIPS] = { "DIPs", LIMIT_DIPS },
	[SITE_GRANTS] = { "grants", LIMIT_GRANTS },
	[SITE_REVOCATIONS] = { "revoked and removed identities", LIMIT_REVOCATIONS },
	[SITE_LEASE_RUNS] = { "runs of leases", LIMIT_LEASE_RUNS },
};

// Each row has the limit of a site before that schema. The oldest schemas come first.
static const struct earlier_limit {
	enum old_schema until;
	enum site_count what;
	uint32_t limit;
} earlier_limits[] = {
	{ SCHEMA_SCALE, SITE_VIPS, 20000 },
	{ SCHEMA_SCALE, SITE_DIPS, 100000 },
	{ SCHEMA_NAMES, SITE_MUXES, 256 },
	{ SCHEMA_RELEASES, SITE_HOSTS, 10000 },
	{ SCHEMA_RELEASES, SITE_DIPS, 500000 },
	{ SCHEMA_RELEASES, SITE_GRANTS, 30000 },
	{ SCHEMA_RELEASES, SITE_REVOCATIONS, 30000 },
	{ SCHEMA_RELEASES, SITE_LEASE_RUNS, 2000000 },
};

enum { N_EARLIER_LIMITS = countof(earlier_limits) };

uint32_t site_size_limit(enum site_count what, uint32_t schema)
{
	for (const struct earlier_limit *e = earlier_limits; e < earlier_limits + N_EARLIER_LIMITS; e++)
		if (e->what == what && schema_replays_before(schema, e->until))
			return e->limit;
	return counts[what].limit;
}

int site_size_check_room(const struct store *store, enum site_count what, struct error *err)
{
	const uint32_t limit = site_size_limit(what, store->schema);
	const uint32_t n[SITE_COUNTS] = {
		[SITE_HOSTS] = store->hosts.n,   [SITE_MUXES] = store->muxes.n,
		[SITE_VIPS] = store->vips.n,     [SITE_DIPS] = store_n_addresses(store),
		[SITE_GRANTS] = store->grants.n, [SITE_REVOCATIONS] = store->standings.n,
	};
	if (n[what] < limit)
		return 0;
	if (limit == counts[what].limit)
		return error_set(err, ERR_LIMIT, "the site holds %u %s already, which is the limit", limit, counts[what].noun);
	return error_set(err, ERR_LIMIT,
	                 "the site holds %u %s already, which is the limit; `anantactl cluster finalize` raises it to %u",
	                 limit, counts[what].noun, counts[what].limit);
}
