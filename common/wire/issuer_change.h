// The messages with which anantactl replaces the issuer. Each manager answers for its own files, so every step goes to
// all managers before the next one begins. docs/internals/issuers.md explains the order.
#pragma once

#include <stdint.h>

enum issuer_step {
	ISSUER_SHOW, // changes nothing
	ISSUER_ADD_CA, // `authorities` is one more CA for ca.crt
	ISSUER_BEGIN, // the manager signs with this issuer from now on, and the earlier ones are outgoing
	ISSUER_RENEW, // it renews its own certificate
	ISSUER_FINISH, // it refuses the outgoing issuers
};

// A reply has the manager's ca.crt, and the certificate of its issuer if it has one. All texts are PEM, or NULL.
struct issuer_change {
	uint32_t step; // enum issuer_step
	char *authorities; // with ISSUER_BEGIN and ISSUER_FINISH: the CAs that stay. The manager drops all others
	char *certificate; // of the new issuer, from ISSUER_BEGIN on
	char *key; // only with ISSUER_BEGIN
	bool replaces_ca; // likewise
};
