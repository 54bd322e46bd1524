// The configuration as files: what `anantactl apply` reads and `anantactl export` writes.
//
//   a file         the document of a VIP (vip_json.h) or of a security group (group_json.h) or network
//                  (network_json.h) or pool (pool_json.h), or a list of such, or an object with any of
//                  { "settings": {..}, "vips": [..], "groups": [..], "networks": [..], "pools": [..] }
//                  or the settings' document by itself (settings_json.h); in JSON or YAML (document.h)
//   a directory    its documents (document_dir.h), by name. Its other entries are listed as ignored
//   -              standard input, as a file
//
// Settings that no file has are not touched. A VIP, a group, and settings may be in one file only.
#pragma once

#include <jansson.h>

#include "common/model/objects/store.h"
#include "common/model/settings.h"
#include "common/model/vip.h"
#include "manager/clients/documents/omitted_probes.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/documents/omitted_protections.h"

struct config_vip {
	struct vip_config *config; // owned. With "in" it has private addresses, until vip_network.h replaces them
	struct omitted_protections omitted_protections;
	uint32_t file; // index
	bool lacks_address; // its document has no "vip": the address is a stand-in, until vip_choice.h replaces it
	bool asks_pool; // its document has a name in place of "vip": it is unplaced, until named_vips.h finds its address
	struct omitted_probes omitted_probes; // the configuration lacks them, until they are filled in
};

struct config_set {
	uint32_t n_vips;
	uint32_t capacity;
	struct config_vip *vips; // ascending by VIP, once all files are read
	bool has_null_vips; // a file has "vips": null
	bool has_groups; // a file speaks of groups, if only by an empty list
	struct store groups; // holds nothing else
	bool has_networks; // likewise
	struct store networks;
	bool has_pools; // likewise
	struct store pools;
	bool has_settings;
	struct settings_patch settings;
	uint32_t settings_file; // index
	uint32_t n_files;
	uint32_t files_capacity;
	char **files; // their names, as sentences call them
	json_t *ignored; // a list of the paths in directories that were not read, which need not be UTF-8; NULL: none
	bool is_of_request; // config_set_read
	bool is_incomplete; // a directory holds parts of two exports
	json_t *warnings; // a list of sentences about values that may not mean what their author meant; NULL: none
};

#define LIMIT_CONFIG_SET_BYTES (64u << 20) // of a file

// Returns the document with addresses in place of the names of VMs, for json_decref, or NULL with the reason in `err`.
struct config_resolver {
	json_t *(*resolve)(struct config_resolver *resolver, json_t *document, struct error *err);
};

// Reads files and directories. `resolver` may be NULL. ERR_INVALID and others of JSON's, with the file and the field;
// on failure there is nothing to finish.
NODISCARD int config_files_read(const char *const *paths, uint32_t n_paths, struct config_resolver *resolver,
                                struct config_set *ret_set, struct error *err);

// The same, going on behind each faulty file. *ret_set has what could be read.
typedef void (*config_fault_fn)(const struct error *err, void *user);
void config_files_check(const char *const *paths, uint32_t n_paths, struct config_resolver *resolver,
                        struct config_set *ret_set, config_fault_fn on_fault, void *user);

// The same from a text, as of one file of this name.
NODISCARD int config_set_parse(const char *text, size_t n, const char *name, struct config_set *ret_set,
                               struct error *err);

// From the fields "vips", "groups", "networks", "pools" and "settings" of a request. Each VIP counts as a file
// called "vips[3]".
// The caller finishes the set either way.
NODISCARD int config_set_read(json_t *body, struct config_set *set, struct error *err);
void config_set_fini(struct config_set *set);

// Restores the order after addresses have changed. ERR_INVALID: two documents have one address or one name.
NODISCARD int config_set_sort(struct config_set *set, struct error *err);

// Puts the file of the i-th VIP, or its path in the request, before an error of one of its fields. Returns the code.
int config_set_blame(const struct config_set *set, uint32_t i, struct error *err);

// Checks each VIP against its network: that of the set, or else that of `state`. Without a state, the other networks
// may exist. Errors as vip_network_check.
NODISCARD int config_set_check_networks(const struct config_set *set, const struct store *state, struct error *err);

const struct vip_config *config_set_lookup(const struct config_set *set, const struct ip_addr *vip);

struct export_extent {
	const char *tenant; // NULL: all tenants, and the settings
	bool has_pools; // `apply --prune` deletes pools only if its documents have any
};

// One document of the settings, if any were made, and all objects of the extent.
json_t *config_set_make(const struct store *state, struct export_extent extent);

// Writes a file for each VIP and group and one for the settings into a directory, which is made: all of them or none. Refused when it holds another document, which
// `apply` would read as well. ERR_IO, ERR_CONFLICT.
NODISCARD int config_files_write(const struct store *state, struct export_extent extent, const char *dir,
                                 uint32_t *ret_n_files, struct error *err);
