#include "common/model/trust/revocation.h"

#include <string.h>

#include "common/base/reason.h"
#include "common/model/field_rows.h"

static const struct field revocation_fields[] = {
	IDENTITY_ROWS(standing),
	{ NUMBER(standing, state), 0, STANDING_REVOKED, STANDING_REVOKED },
	{ NUMBER(standing, revoked_ms) },
	{ .type = FIELD_TEXT, AT(standing, admitted) },
	{ UNKNOWN(standing) },
};
const struct record standing_record = { "a standing", RECORD(revocation_fields) };

const char *revocation_status_name(uint32_t state)
{
	static const char *const names[] = { "admitted", "removed", "revoked" };
	return names[state < STANDING_REVOKED ? state : STANDING_REVOKED];
}

bool standing_covers(const struct standing *s, uint64_t from_s, const char *fingerprint)
{
	const bool is_named = s->admitted[0] != '\0' && strcmp(s->admitted, fingerprint) == 0;
	return s->revoked_ms != 0 && from_s <= s->revoked_ms / 1000 && !is_named;
}

int standing_check(const struct standing *s, uint64_t from_s, const char *fingerprint, struct error *err)
{
	char who[IDENTITY_TEXT_BYTES];
	if (s == nullptr)
		return 0;
	identity_format(&s->who, who);
	if (s->state == REVOCATION_REMOVED)
		return error_because(err, REASON_NODE_REMOVED,
		                     "%s was removed from the cluster; `anantactl pki admit %s` lets it in", who, who);
	if (s->state == STANDING_REVOKED || standing_covers(s, from_s, fingerprint))
		return error_because(err, REASON_REVOKED,
		                     "the certificate of %s is revoked; `anantactl pki admit %s -f FILE` admits a new one", who,
		                     who);
	return 0;
}
