// Who is at the other end of a connection, as a certificate says: a role, which decides what one may ask for, and a name.
//
// A certificate carries it as a URI among its subject alternative names (RFC 5280 section 4.2.1.6): "ananta:mux/mux1". People write
// it without the scheme. The name of a manager is its number ("1"), of a mux or an agent the name of the node, of the others a
// person's or a program's. "ananta://gateway/gw1" is the same as "ananta:gateway/gw1".
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "common/base/error.h"
#include "common/base/text.h"
#include "common/model/ip_addr.h"

#define IDENTITY_SCHEME "ananta:"
#define IDENTITY_TEXT_BYTES (NAME_BYTES + 16)

enum identity_role {
	IDENTITY_NONE,
	IDENTITY_MANAGER,
	IDENTITY_MUX,
	IDENTITY_AGENT,
	IDENTITY_OPERATOR, // may change everything
	IDENTITY_VIEWER, // may read everything
	IDENTITY_PLACER, // may attach and detach VMs
	IDENTITY_TENANT, // may read and change what its grant says (trust/grant.h)
	IDENTITY_GATEWAY, // has no rights of its own, and passes on the tokens of its callers (trust/access.h)
};

#define IDENTITY_ROLES 9

// The roles of people and their programs.
static inline bool identity_is_client(enum identity_role role)
{
	return role >= IDENTITY_OPERATOR && role <= IDENTITY_TENANT;
}

struct identity {
	enum identity_role role;
	char name[NAME_BYTES];
};

// "mux/mux1". ERR_INVALID says what a role or a name may be.
NODISCARD int identity_parse(const char *text, struct identity *ret_identity, struct error *err);

// The same from n bytes that begin with the scheme and need no end; false for anything else.
bool identity_parse_uri(const char *bytes, size_t n, struct identity *ret_identity);

// Into IDENTITY_TEXT_BYTES. Returns buf.
const char *identity_format(const struct identity *identity, char *buf);

const char *identity_role_name(enum identity_role role);
enum identity_role identity_role_parse(const char *text, size_t n); // IDENTITY_NONE: it is no role

bool identity_equal(const struct identity *a, const struct identity *b);

// The key of the objects that say something about an identity.
struct ip_addr identity_id(const struct identity *identity);

static inline enum identity_role identity_id_role(const struct ip_addr *id)
{
	return (enum identity_role)id->bytes[1];
}

// ERR_INVALID: the name is not one that a certificate can have, or the id is not that of the identity.
NODISCARD int identity_check_id(const struct identity *identity, const struct ip_addr *id, struct error *err);

// The rows (field_rows.h) of an object that has an `id` and a `who`.
#define IDENTITY_ROWS(struct_name)                                                                             \
	{ .type = FIELD_ADDR, AT(struct_name, id), .is_required = true },                                          \
		{ .type = FIELD_NUMBER, AS("role", struct_name, who.role), 0, IDENTITY_ROLES - 1, .is_closed = true }, \
	{                                                                                                          \
		.type = FIELD_TEXT, AS("name", struct_name, who.name)                                                  \
	}
