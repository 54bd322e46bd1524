// A security group: which connections its members may accept and begin. Rules only allow; a member's groups add up.
#pragma once

#include <stdint.h>

#include "common/base/text.h"
#include "common/model/unknown.h"
#include "common/model/traffic.h"

#define LIMIT_GROUPS 20000
#define LIMIT_GROUPS_PER_TENANT 1024
#define LIMIT_RULES_PER_DIP 4096 // in all of its groups together

enum rule_direction : uint8_t {
	RULE_IN,
	RULE_OUT,
	RULE_DIRECTIONS
}; // of a connection's first packet, seen from the VM

struct group_rule {
	enum rule_direction direction;
	struct traffic traffic;
	char group[NAME_BYTES]; // the peers are the members of this group of the same tenant; "": see `traffic`
};

struct security_group {
	struct ip_addr id; // security_group_id; set by security_group_validate
	char name[NAME_BYTES];
	char tenant[NAME_BYTES];
	uint32_t n_rules;
	struct group_rule *rules;
	struct unknown_fields unknown;
};

extern const struct record security_group_record;
extern const struct record group_rule_record;
extern const struct field_word rule_directions[];

// Returns the key of a group: a hash of both names, the same in every version. It has the form of a multicast address,
// which no VIP has, so groups and VIPs share the code that keeps versions. The managers refuse a second group with the
// same id.
struct ip_addr security_group_id(const char *tenant, const char *name);

// Checks all fields, and sets the id. Fails with ERR_INVALID or ERR_LIMIT, and a message that begins with the field.
NODISCARD int security_group_validate(struct security_group *g, struct error *err);

// Returns a deep copy of the group, or NULL if out of memory.
struct security_group *security_group_clone(const struct security_group *g);
// Frees the group. Accepts NULL.
void security_group_destroy(struct security_group *g);

// Returns true if the groups are equal, or are both NULL.
bool security_group_equal(const struct security_group *a, const struct security_group *b);

// Returns the approximate size of the group in bytes, by a formula that is the same on every replica.
uint32_t security_group_weight(const struct security_group *g);

// Writes the group's tenant and name, such as "shop/web". Returns `buf`.
#define GROUP_TEXT_BYTES (2 * NAME_BYTES)
const char *security_group_format(const struct security_group *g, char buf[GROUP_TEXT_BYTES]);

// Writes the rule in words, such as "in tcp 5432 from group web". Returns `buf`.
#define RULE_TEXT_BYTES 128
const char *group_rule_format(const struct group_rule *r, char buf[RULE_TEXT_BYTES]);
