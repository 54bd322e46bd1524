// What a change of the configuration may be bound to, and how one that is larger than a command is made: in parts.
//
//   terms    "only if the VIP is at this version", "only if nothing that I have read was changed since that version"
//   stage    parts of one transaction carry its number; they wait in the replicated state, and take effect together, with the
//            command that commits. What is never committed goes by itself.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/model/labels/labels.h"
#include "common/model/objects/object.h"

// The VIP must be at this version; 0: there must be none. With vip_version_settings_id: the settings must not have changed after it.
// It may also name a group, or an object that the command does not change.
struct vip_expect {
	struct ip_addr vip;
	uint64_t version;
};

struct vip_expect_list {
	uint32_t n;
	uint32_t capacity;
	struct vip_expect *items;
};

struct stage_ref {
	uint64_t id; // of the transaction, random; 0: the command is one by itself
	uint32_t part; // counted from 0
	bool is_commit; // this command's changes are the last ones, and all take effect
};

#define COMMAND_RESERVED_MAX 8192
#define READ_SET_IDS_MAX 16384

// The numbers are on the wire.
enum read_extent {
	READ_EVERYTHING, // all VIPs, groups and settings
	READ_LISTED, // those that the command changes, and `ids`
	READ_VIPS, // also the VIPs of the tenant, owner and selector
	READ_VIPS_AND_GROUPS, // also the groups and networks of the tenant
	READ_VISIBLE, // everything that the author may see
};

// The documents from which a command was made. Those that its author may not see never count.
struct read_set {
	enum read_extent extent;
	char tenant[NAME_BYTES]; // "": any
	char owner[NAME_BYTES]; // "": none
	uint32_t n_selector;
	struct selector_term *selector;
	uint32_t n_ids;
	struct ip_addr *ids; // of VIPs and groups that must still exist, and of the settings
	uint32_t n_free_names;
	struct ip_addr *free_names; // vip_name_id of names that no VIP may have got
};

// They are looked at when a command would change something: one whose wishes are all true already is accepted anyway.
struct command_terms {
	uint32_t schema; // the command raises the cluster to it (schema.h), of a transaction the commit; 0: it does not
	uint64_t since_version; // nothing of `reads` was changed after this version; 0: whatever was
	struct read_set reads;
	struct vip_expect_list expects;
	struct stage_ref stage;
	uint32_t n_reserved;
	struct ip_addr *reserved; // pools do not choose these addresses for this command
	bool takes_over; // VIPs may change their owner or name, and an operator may take resting addresses
	bool is_dry_run; // only in a request: the leader answers as it would, and changes nothing
};

// A transaction that waits for its commit.
struct staged {
	uint64_t id;
	uint64_t begun_ms; // by the managers' clock
	uint32_t n_parts;
	struct change_list changes;
};

struct staged_list {
	uint32_t n;
	uint32_t capacity;
	struct staged *items; // by age
};

void command_terms_fini(struct command_terms *t);

void staged_list_fini(struct staged_list *list);

// Takes ownership of the changes, also on failure. ERR_NO_MEMORY.
NODISCARD int staged_list_append(struct staged_list *list, struct staged *s);
void staged_list_remove(struct staged_list *list, uint32_t i); // and its changes
