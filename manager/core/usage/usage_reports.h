// The managers' rules for the rows of usage that agents report (common/model/usage.h).
#pragma once

#include "manager/core/distribution/visibility.h"

// Corrects the rows of a host's agent. They get the host's name, and a tenant's own host can bill only that tenant.
// A row that is dated ahead of `now_ms`, or more than a year before it, has come from a wrong clock and gets that time.
void usage_reports_correct(const struct store *store, const char *host, uint64_t now_ms, struct usage_row *rows,
                           uint32_t n);

// Returns true if the reader may see the usage of this tenant.
static inline bool usage_is_visible(const struct sight *s, const char *tenant)
{
	return sight_is_whole(s) || (s->role == IDENTITY_TENANT && grant_has_tenant(s->grant, tenant));
}
