// Finds the operation of a method and a path. Pure.
#pragma once

#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/http/syntax.h"

#define ROUTE_ALLOW_BYTES 64

// HEAD finds the row of GET. A literal segment wins over a placeholder. NULL: there is none.
const struct operation *route_lookup(const struct api_area *const *areas, const char *method, struct span path);

// The value of Allow for a path, which is "" if no row has the path. Returns buf.
const char *route_allow(const struct api_area *const *areas, struct span path, char buf[ROUTE_ALLOW_BYTES]);

// The path of the object that a request has made. After a POST to a list, the result has a field for the placeholder
// of the list's items. False: unknown.
bool route_locate(const struct api_area *const *areas, const struct operation *op, struct span path,
                  const json_t *result, char *buf, size_t size);

// Writes `~` for each %2F, so that the path passes every proxy unchanged.
void route_replace_escaped_slashes(char *path);

// Decodes the value of a placeholder. `~` stands for a slash, because many proxies decode %2F.
bool route_decode(struct span segment, char *buf, size_t size);

// Does the path begin with /v1/vips/NAME or NAME@TENANT, without a slash in the name? Only then can such a proxy have
// changed its meaning.
bool route_read_vip_name(struct span path, struct vip_reference *ret_reference);

// Behind such a proxy, /v1/vips/db/vm may be meant for the VIP "db/vm" instead of the VM of "db". This finds the next
// longer name of a VIP that the request could be meant for. ret_name begins as "". False: there is none.
bool route_next_vip_name(const struct api_area *const *areas, const char *method, struct span path,
                         char ret_name[VIP_NAME_BYTES]);

// Could a request for the VIP of this name, or for something below it, arrive with this path after decoding and
// normalising? A name that climbs above the API may have left a proxy's prefix and entered it again.
bool route_may_come_from(const struct api_area *const *areas, const char *method, struct span path, const char *name);

// The path of a URL, without slashes at its end. It is empty unless a proxy serves the gateway under a prefix.
struct span route_prefix(const char *url);

// False: the path does not begin with the segments of this prefix.
bool route_skip_prefix(struct span prefix, struct span *path);

bool route_parse_placeholder(struct span segment, char ret_name[NAME_BYTES]); // "{vip}"
