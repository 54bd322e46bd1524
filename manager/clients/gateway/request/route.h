// Finds the operation of a method and a path. Pure.
#pragma once

#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/http/syntax.h"

#define ROUTE_ALLOW_BYTES 64

// Returns the operation for this method and path, or NULL if there is none. HEAD finds the row of GET. A literal
// segment wins over a placeholder.
const struct operation *route_lookup(const struct api_area *const *areas, const char *method, struct span path);

// Writes the value of the Allow header field for a path, which is "" if no row has the path. Returns buf.
const char *route_allow(const struct api_area *const *areas, struct span path, char buf[ROUTE_ALLOW_BYTES]);

// Writes the path of the object that a request has created to `buf`. After a POST to a list, `result` must have a field
// that is named like the placeholder of the list's items. Returns false if the path is unknown.
bool route_locate(const struct api_area *const *areas, const struct operation *op, struct span path,
                  const json_t *result, char *buf, size_t size);

// Replaces each %2F in the path by `~`, so that the path passes every proxy unchanged.
void route_replace_escaped_slashes(char *path);

// Decodes the path segment that fills a placeholder. `~` stands for a slash, because many proxies decode %2F. Returns
// false if the segment is malformed or does not fit.
bool route_decode(struct span segment, char *buf, size_t size);

// Reads the VIP's name from a path that begins with /v1/vips/NAME or /v1/vips/NAME@TENANT. Returns false for other
// paths, and if the name has a slash. A proxy that decodes %2F can have changed the path's meaning only if this returns
// true.
bool route_read_vip_name(struct span path, struct vip_reference *ret_reference);

// Finds the next longer VIP name that the request could be meant for. Behind a proxy that decodes %2F, /v1/vips/db/vm
// may be meant for the VIP "db/vm" instead of the VM of "db". `ret_name` must be "" for the first call. Returns false
// if there is no further name.
bool route_next_vip_name(const struct api_area *const *areas, const char *method, struct span path,
                         char ret_name[VIP_NAME_BYTES]);

// Returns true if a request for the VIP of this name, or for something below that VIP, could arrive with this path
// after decoding and normalising. A name that climbs above the API may have left a proxy's prefix and entered it again.
bool route_may_come_from(const struct api_area *const *areas, const char *method, struct span path, const char *name);

// Returns the path of the gateway's URL, without trailing slashes. The path is empty unless a proxy serves the gateway
// under a prefix.
struct span route_prefix(const char *url);

// Removes the prefix from *path. Returns false if the prefix is empty, or if the path does not begin with its segments.
bool route_skip_prefix(struct span prefix, struct span *path);

// Extracts the name from a placeholder like "{vip}". Returns false if the segment is not a placeholder.
bool route_parse_placeholder(struct span segment, char ret_name[NAME_BYTES]);
