// A certificate that a manager has seen in use: a row of `anantactl pki list`.
#pragma once

#include "common/model/ip_addr.h"
#include "common/model/trust/revocation.h"

#define LAST_SEEN_PER_REPLY 2000

struct sighting {
	struct identity who; // IDENTITY_NONE: an authority, and `name` is its subject
	char fingerprint[FINGERPRINT_BYTES];
	uint64_t from_s;
	uint64_t until_s;
	struct ip_addr address; // of its last connection; unspecified: it is one of the manager's own files
	uint32_t n_connections; // that are open
	uint64_t seen_ms; // when a connection began or ended last
	uint64_t issuer_generation; // of its holder's list of issuers; 0: the managers cannot send it a list
};
