// A private network as a JSON document, in both directions. No document has the blocks.
// Fuzz target: tests/fuzz/vip_json.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"

#define NETWORK_TEXT_BYTES (2 * NAME_BYTES) // NAME@TENANT

// Reads and validates a network's document, ignoring its member "status". In an error's sentence, `path` precedes the
// field.
NODISCARD int network_json_read(json_t *root, const char *path, struct network **ret_network, struct error *err);
json_t *network_json_make(const struct network *n);

// Returns true if the stored network has this document. Returns false if `stored` is NULL.
bool network_json_equal(const struct network *document, const struct network *stored);

// Returns a list of warnings about a network: outside addresses that its subnets hide from its members, and problems
// with its name, routes and resolvers.
json_t *network_json_warnings(const struct cluster_settings *settings, const struct network *n);

struct network_name {
	char name[NAME_BYTES];
	char tenant[NAME_BYTES]; // "": it was not given
};

// Parses a network's name: NAME, NAME@TENANT, or TENANT/NAME as for a group. `tenant` is a separately given tenant, or
// NULL. Returns ERR_INVALID if the name is malformed or has a different tenant.
NODISCARD int network_json_parse_name(const char *text, const char *tenant, struct network_name *ret_name,
                                      struct error *err);
// Parses a network's name like network_json_parse_name, but requires the name to include the tenant.
NODISCARD int network_json_parse_full_name(const char *text, struct network_name *ret_name, struct error *err);
// Formats the network's name as NAME@TENANT. Returns buf.
const char *network_json_format_name(const struct network *n, char buf[NETWORK_TEXT_BYTES]);

// Reports in *err that the network in the arguments "network" and "tenant" does not exist, and returns ERR_NOT_FOUND.
// The managers cannot name it, because they get only a hash of these names.
int network_json_refuse_unknown(const json_t *args, struct error *err);
