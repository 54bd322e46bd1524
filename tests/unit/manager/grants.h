// Grants for tests.
#pragma once

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/objects/object.h"

// For one tenant, with the DIPs 10.1.0.0/16, and for a tenant's certificate the VIPs 203.0.0.0/16.
static inline struct change test_put_grant(const char *who, const char *tenant, uint32_t verbs)
{
	struct grant_tenant name = { "" };
	struct ip_prefix dips;
	struct ip_prefix vips;
	struct grant g = { .n_tenants = 1,
		               .tenants = &name,
		               .n_vips = verbs != 0,
		               .vips = &vips,
		               .n_dips = 1,
		               .dips = &dips,
		               .verbs = verbs };
	CHECK(identity_parse(who, &g.who, NULL) == 0 && text_copy(name.name, sizeof name.name, tenant));
	CHECK(ip_prefix_parse("10.1.0.0/16", &dips, NULL) == 0 && ip_prefix_parse("203.0.0.0/16", &vips, NULL) == 0);
	g.id = identity_id(&g.who);
	return (struct change){ .key = object_key_of(OBJECT_GRANT, &g),
		                    .grant = fields_clone(&grant_record, &g, sizeof g) };
}
