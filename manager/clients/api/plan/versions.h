// The stored versions of VIPs, groups and settings. An object's ETag is the version at which it last changed.
#pragma once

#include "manager/clients/api/plan/submit.h"

#define ARG_VERSION ARG("version", ARG_NUMBER, IN_PATH, "A version from the object's list.")
#define ARG_ROLLBACK_TO ARG("to", ARG_NUMBER, IN_BODY, "The version to restore.", .is_required = true)
#define SHAPE_AUTHOR "author: string, author_name?: string (The same with the person's name decoded, if that differs.)"
#define ARGS_CHANGE ARG_IF_VERSION, ARG_DRY_RUN, ARG_WAIT

// Returns the versions as a list of the shape Version, newest first.
json_t *versions_make(const struct client *c, const struct vip_version_list *list);

// Returns true if an endpoint of the VIP has the DIP as a backend. `vip` may be NULL.
bool versions_has_backend(const struct vip_config *vip, const struct ip_addr *dip);

// Adds "drains" to the items of a page of a VIP's versions. If a query fails, the history only lacks its drains.
void versions_add_drains(struct api_call *call, const struct vip_version_list *all, const json_t *items);

// Cuts the requested page out of a list from versions_make, and takes ownership of the list.
NODISCARD int versions_page(struct api_call *call, const json_t *args, json_t *items, json_t **ret_page);

// Finds the version that the object had when the cluster was at version `at`. *ret_version is 0 if the object did not
// exist then.
NODISCARD int versions_find(struct client *c, const struct ip_addr *id, uint64_t at, uint64_t *ret_version,
                            struct error *err);

// Fetches one version of an object with its document. The caller frees it with vip_version_fini. Returns ERR_NOT_FOUND
// if there is no such version.
NODISCARD int versions_get(struct client *c, const struct ip_addr *id, uint64_t version,
                           struct vip_version *ret_version, struct error *err);

// Sets the call's ETag after a put. A dry run gets the present ETag, with which the caller can apply exactly that plan.
void versions_set_etag(struct api_call *call, const struct ip_addr *id, const struct submission *s);

enum put_effect { PUT_UNCHANGED, PUT_CREATED, PUT_CHANGED };

// Returns whether an accepted submission has created a document, changed it, or left it unchanged. `existed` says
// whether the document existed at `read_version`, where 0 means at some earlier time.
// The leader answers only for the whole command, so the document's history decides if other commands came in between.
// If the history cannot be read, the result follows from `existed`.
enum put_effect versions_find_effect(struct client *c, const struct ip_addr *id, const struct submission *s,
                                     uint64_t read_version, bool existed);
