// A private network as a JSON document, in both directions. No document has the blocks.
// Fuzz target: tests/fuzz/vip_json.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"

#define NETWORK_TEXT_BYTES (2 * NAME_BYTES) // NAME@TENANT

// `path` stands in front of the field in the sentence of a failure. A member "status" is ignored.
NODISCARD int network_json_read(json_t *root, const char *path, struct network **ret_network, struct error *err);
json_t *network_json_make(const struct network *n);

// Do both have the same document? `stored` may be NULL.
bool network_json_equal(const struct network *document, const struct network *stored);

// Sentences about the addresses outside the network that its subnets hide from its members.
json_t *network_json_warnings(const struct cluster_settings *settings, const struct network *n);

struct network_name {
	char name[NAME_BYTES];
	char tenant[NAME_BYTES]; // "": it was not given
};

// NAME, NAME@TENANT, or TENANT/NAME as for a group. `tenant` is given separately, or NULL. A full name must have
// the tenant. ERR_INVALID.
NODISCARD int network_json_parse_name(const char *text, const char *tenant, struct network_name *ret_name,
                                      struct error *err);
NODISCARD int network_json_parse_full_name(const char *text, struct network_name *ret_name, struct error *err);
const char *network_json_format_name(const struct network *n, char buf[NETWORK_TEXT_BYTES]); // NAME@TENANT

// ERR_NOT_FOUND for the fields "network" and "tenant" of the arguments. The managers get only a hash of these names.
int network_json_refuse_unknown(const json_t *args, struct error *err);
