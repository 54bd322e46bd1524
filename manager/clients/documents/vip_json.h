// The JSON document of a VIP, and back: what is printed parses back to the same configuration. docs/reference/vip-document.md has its fields, by the rows of
// common/model/fields.h. Unknown fields are refused by name.
// A `status` object is ignored: `vip show -o json` prints there what is no configuration (manager/clients/api/facts/vip_status.h).
// Fuzz target: tests/fuzz/vip_json.
#pragma once

#include <jansson.h>
#include <stddef.h>

#include "common/base/error.h"
#include "common/model/vip.h"

// A checked configuration (vip_config_validate), for vip_config_destroy. The sentence begins with the path of the field:
// "endpoints[1].dips[0].port: must be 1 to 65535, got 0"; syntax errors say line and column.
NODISCARD int vip_json_parse(const char *text, size_t n, struct vip_config **ret_vip, struct error *err);

// The same from a value that is read already; `path` is put before fields: "" or "vips[3].".
NODISCARD int vip_json_read(json_t *root, const char *path, struct vip_config **ret_vip, struct error *err);

// The prefixes of a document's snat.dips, of which its configuration has only the first addresses so far.
struct snat_prefixes {
	uint32_t n;
	uint32_t capacity;
	struct ip_prefix *items;
	uint32_t n_addrs; // that the configuration lacks
};

// As vip_json_read, but it leaves the prefixes to the caller unless `ret_deferred` is NULL. A reader of many documents
// can then count all their addresses before it allocates any.
NODISCARD int vip_json_read_deferring(json_t *root, const char *path, struct snat_prefixes *ret_deferred,
                                      struct vip_config **ret_vip, struct error *err);

// Moves the addresses into the configuration, and checks it again.
NODISCARD int snat_prefixes_expand(struct snat_prefixes *p, struct vip_config *vip, struct error *err);
void snat_prefixes_fini(struct snat_prefixes *p);

// Does the document leave its address to be chosen from a grant, and not from a pool? One with a prefix cannot.
bool vip_json_lacks_address(const json_t *root);

// Reads such a document. Until its address is chosen it has the n-th stand-in of its DIPs' family, so that all checks can run.
NODISCARD int vip_json_read_stand_in(json_t *root, const char *path, uint32_t n, struct snat_prefixes *ret_deferred,
                                     struct vip_config **ret_vip, struct error *err);

// The document, for json_decref; NULL when memory is short.
json_t *vip_json_make(const struct vip_config *vip);

// Returns the value of an endpoint's "probe". It has the type "none" if there is no probe, since an omitted one means
// something else (omitted_probes.h).
json_t *vip_json_make_probe(const struct probe *probe);
