// The versions of every VIP's configuration, as a part of the replicated state: the present one and up to VERSIONS_KEPT before it.
//
//   version       the state's version at which the VIP became what it is; the present one's configuration is in the store
//   too many      of one VIP: its oldest goes. Of all together, in VERSIONS_BYTES: the one that has been past the longest goes,
//                 never a present one
//   shares        once they hold, the tenant with the most bytes loses its oldest version instead, if it has more than a
//                 VERSIONS_SHARE-th of the room. So a tenant may fill unused room, but displaces no more than that part
//   deleted VIPs  keep their versions for VERSIONS_DELETED_MS, then all of them go
//
// Security groups, networks and pools are kept in the same way, by their ids. An old version of a network may lack
// its document. The settings count no bytes, and nothing else displaces them.
// What a configuration counts in bytes is a formula (vip_config_weight; with shares share_document_bytes),
// the same in every program and on every machine.
// Deterministic: the only time is that of the commands. Threads: as the state. Cost: O(log n) a version.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/objects/inherited.h"
#include "common/model/objects/object.h"
#include "common/model/objects/vip_version.h"
#include "manager/core/index/addr_index.h"
#include "manager/core/state/name_table.h"

#define VERSIONS_KEPT 16 // beside the present one
#define VERSIONS_BYTES (32u << 20)
#define VERSIONS_SHARE 64
#define VERSIONS_DELETED_MS (7ull * 86400 * 1000)
#define VERSION_UNKNOWN 1 // of a VIP that was there before versions were kept

// Past versions, by when they became past.
struct version_list {
	struct version_node *oldest;
	struct version_node *newest;
};

enum version_list_kind { VERSIONS_OF_ALL, VERSIONS_OF_TENANT, VERSION_LISTS };

struct version_share {
	char tenant[NAME_BYTES]; // "": deletions
	uint64_t n_bytes;
	struct version_list past;
	struct version_share *next_large;
	bool is_large; // it has more than its part
};

struct version_node {
	struct vip_version v;
	struct version_node *older[VERSION_LISTS];
	struct version_node *newer[VERSION_LISTS];
	struct version_share *share; // of a past one, once shares hold
	uint32_t n_bytes; // that it counts; 0: it is a present one
	uint32_t n_more_owners; // beside the first; its trail and views own it
};

struct vip_trail { // of a VIP; there is at least one version
	struct ip_addr vip;
	uint32_t n;
	struct version_node *nodes[VERSIONS_KEPT + 1]; // oldest first; the last is the present one
};

struct vip_versions {
	struct paged_array trails; // struct vip_trail, ascending by VIP
	struct version_list past;
	bool has_shares;
	struct name_table shares; // struct version_share
	struct version_share *large; // those that are, in no order
	uint64_t n_bytes; // of the past ones
	uint64_t limit_bytes; // VERSIONS_BYTES; less in tests
	uint64_t config_version; // at which a VIP or the settings were changed last
	struct addr_index deletions; // of a time_ms: the VIPs whose present version is a deletion made then
	// Of a vip_name_id without a tenant: the VIPs that have a past version of that name, if it has a slash.
	struct addr_index past_names;
};

// Returns true if a command can name the version that such an object must have. Pools have tags for that.
static inline bool vip_versions_cover(enum object_kind kind)
{
	return kind == OBJECT_VIP || kind == OBJECT_GROUP || kind == OBJECT_NETWORK;
}

void vip_versions_init(struct vip_versions *v);
void vip_versions_fini(struct vip_versions *v);

// Shares hold from now on, and the past versions are counted anew; none goes before the next one comes. ERR_NO_MEMORY: the state is of no use any more.
NODISCARD int vip_versions_begin_shares(struct vip_versions *v);

// Notes that a document has changed at the version `next`, whose own documents are ignored. Takes ownership of
// `before`, which is NULL if the document did not exist. The versions must come in ascending order, and within one
// version the ids. ERR_NO_MEMORY: the state is of no use any more.
NODISCARD int vip_versions_append(struct vip_versions *v, const struct vip_version *next, enum object_kind kind,
                                  void *before);

// Writes the inherited values into the past versions of the settings, so that a rollback restores what they meant.
// ERR_NO_MEMORY: the state is of no use any more.
NODISCARD int vip_versions_write_inherited(struct vip_versions *v, struct inherited inherited);

// What deleted VIPs were goes when it was kept long enough.
void vip_versions_expire(struct vip_versions *v, uint64_t now_ms);

// NULL: nothing is known of this VIP.
const struct vip_trail *vip_versions_lookup(const struct vip_versions *v, const struct ip_addr *vip);

// Lists the versions in which a VIP had a name with a slash until less than VERSIONS_DELETED_MS ago. `name_id` is a
// vip_name_id without a tenant, and *cursor begins at 0. Each VIP gives its last such version. NULL ends the list.
const struct vip_version *vip_versions_next_named(const struct vip_versions *v, const struct ip_addr *name_id,
                                                  uint64_t now_ms, uint32_t *cursor);

// NULL: there is none, or it is not kept any more. Its configuration is NULL for the present one and for a deletion.
const struct vip_version *vip_versions_find(const struct vip_versions *v, const struct ip_addr *vip, uint64_t version);

// At which the VIP is; 0: it is not there. One that is there and was never seen to change is at VERSION_UNKNOWN.
uint64_t vip_versions_present(const struct vip_versions *v, const struct ip_addr *vip, bool is_there);

// All, by VIP, oldest first, as copies. And back, into an initialized, empty one; configurations are moved. ERR_NO_MEMORY.
NODISCARD int vip_versions_get_all(const struct vip_versions *v, struct vip_version_list *ret_list);
NODISCARD int vip_versions_restore(struct vip_versions *v, struct vip_version_list *list, uint64_t config_version);

// The versions of one moment, at a pointer for each. Any thread may read a view; the state's thread makes and ends it.
struct vip_versions_view {
	uint32_t n;
	struct version_node **nodes; // by VIP, oldest first
};

NODISCARD int vip_versions_freeze(const struct vip_versions *v, struct vip_versions_view *ret_view); // ERR_NO_MEMORY
void vip_versions_view_fini(struct vip_versions_view *view);
NODISCARD int vip_versions_view_get_all(const struct vip_versions_view *view, struct vip_version_list *ret_list);

static inline const struct vip_version *vip_trail_present(const struct vip_trail *t)
{
	return &t->nodes[t->n - 1]->v;
}

// What a configuration counts before shares hold, in bytes: about what its endpoints and DIPs take in memory.
uint32_t vip_config_weight(const struct vip_config *vip);
