// Builds the changes that tests/unit/manager/objects.h has no notation for. Lists are separated by spaces, and text that
// does not parse aborts. The caller owns each result.
#pragma once

#include "tests/replay/recorder/site.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/objects.h"

#if __has_include("common/model/stored_causes.h")
#include "common/model/stored_causes.h"
#else
#include "common/model/released_texts.h" // its name in 0.7.0, in whose tree the recorder is built too
#endif

#define SET_TEXT(array, ...) text_format(array, sizeof(array), __VA_ARGS__)

// Formats a text that lives until the end of the enclosing block.
#define TEXT(...) format_into((char[TEXT_MAX_BYTES]){}, __VA_ARGS__)
enum { TEXT_MAX_BYTES = 128 };
[[gnu::format(printf, 2, 3)]] const char *format_into(char *buf, const char *format, ...);

// Returns how many prefixes the list has.
uint32_t parse_prefixes(const char *list, struct ip_prefix *ret_prefixes);

struct change deletion_of(struct object_key key);

// Return a put of the present object, for the caller to edit. current_host aborts if there is no such host.
struct change current_settings(const struct site *s);
struct change current_host(const struct site *s, const char *name);

struct change put_grant(const char *who, const char *tenants, const char *dips, const char *vips, uint32_t verbs);
struct change put_standing(const char *who, enum revocation_status state);
struct change put_quota(const char *tenant, struct quota quota);
struct change put_pool(const char *name, const char *ranges, const char *tenant);
struct change put_network(const char *tenant, const char *name, const char *subnets);
void network_add_route(struct network *network, const char *prefix, const char *via);

// The ID of a token or an access token is its number in hex.
struct change put_token(uint32_t number, struct token token);
struct change put_access(uint32_t number, const char *who, struct access_token token);

// Asks to join with this token. `addr6` may be nullptr.
struct change put_join(uint32_t token, const char *name, const char *addr, const char *addr6, uint32_t roles);

// Attaches a VM, or takes a step of its run or move. `mac` is the last byte of its MAC, or 0 if that is unknown.
struct change put_vm(enum move_step step, const char *dip, const char *host, const char *vm, uint8_t mac);

// Does the same for a VM in the network "prod" of the tenant "shop", whose address the managers choose.
struct change put_member(enum move_step step, const char *host, const char *vm, uint8_t mac);

struct change put_shared(const char *dip, const char *first_sharer, const char *second_sharer);

// Binds the draft to this version or tag of an object.
void site_expect(struct site *s, struct vip_expect expect);
