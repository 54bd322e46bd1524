// A server that will not come back: what the cluster has of it, and the changes that remove it or give its place in
// the VIPs to another machine. These are ordinary changes, so they work at any schema. Pure.
#pragma once

#include "common/model/lineage.h"
#include "common/model/objects/store.h"

struct lost_server {
	char name[NAME_BYTES]; // "": it has only a manager, and was found by its address
	struct ip_addr addrs[2]; // addr and addr6, as in struct node_info
	bool has_mux;
	bool has_host;
	uint64_t manager_id; // 0: it has no manager
	uint64_t former_manager_id; // one that it had, and that has left the cluster already; 0: none is known
	uint32_t token_roles; // if only an earlier token knows the server: the roles that it offered
};

// Returns the mux or host that has this name, or else this address. `preferred` is the kind that wins if both have it.
// A name comes first, because a Kubernetes node may be named like an address. Returns NULL if there is none.
const struct node_info *server_find_node(const struct store *s, const char *name_or_address,
                                         enum object_kind preferred);

// Searches the muxes, hosts and managers for a name or an address. A server that an earlier token was to replace is
// found as well, without any roles. Returns false if there is no such server.
bool lost_server_find(const struct store *s, const char *name_or_address, struct lost_server *ret_server);

// Finds by name a server that is removed already, and of which only revoked or removed identities remain.
// Returns false if there is no such server.
bool lost_server_find_removed(const struct store *s, const char *name, struct lost_server *ret_server);

// Adds the server's former manager from the leader's lineage to *lost: a recovery or an interrupted command may have
// removed that manager. The caller passes a zeroed *lost if it has found nothing else.
// Returns false if the server has no former manager.
bool lost_server_find_former(const struct store *s, const struct lineage *l, const char *name_or_address,
                             struct lost_server *lost);

// Returns the number of the manager at an address of this mux or host, or 0 if there is none.
uint64_t lost_server_manager_of(const struct store *s, const struct node_info *node);

// Lists the identities that root may have on a server, and returns their number. New certificates get the first, in
// which a long name ends in a hash. Certificates of releases up to 0.5.0 have the second, in which it is cut.
#define SERVER_ROOT_IDENTITIES 2
uint32_t server_root_identities(const char *server, struct identity ret_identities[SERVER_ROOT_IDENTITIES]);

// Lists all identities that `init` or `join` can give the server, whichever roles it has now. Returns their number.
#define LOST_SERVER_IDENTITIES (4 + SERVER_ROOT_IDENTITIES)
uint32_t lost_server_identities(const struct lost_server *lost, struct identity ret_identities[LOST_SERVER_IDENTITIES]);

// Appends the deletions of the server's manager, mux and host. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int lost_server_remove(const struct lost_server *lost, struct change_list *changes);

// Appends each VIP that lists one of the old addresses, with the new address of that family in its place. An old
// address stays if there is no new one of its family, or if it has been attached again.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int lost_server_move_dips(const struct store *s, const struct ip_addr old[2], const struct ip_addr new[2],
                                    struct change_list *changes);

// Replaces the old name with the new one in VIPs' `prefer` and pools' `muxes`, by adding to `changes`. Call it after
// lost_server_move_dips. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int lost_server_move_preferences(const struct store *s, const char *old, const char new[NAME_BYTES],
                                           struct change_list *changes);
