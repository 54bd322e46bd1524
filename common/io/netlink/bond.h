// What the kernel says of the bond under an uplink (Linux, Documentation/networking/bonding.rst), and what follows from it.
// Threads: any. bond_read makes up to three rtnetlink requests; the other functions are pure.
#pragma once

#include "common/base/bytes.h"
#include "common/base/error.h"

#define BOND_MEMBERS_MAX 64
#define BOND_TARGETS_MAX 16

struct bond_member {
	char name[16];
	bool has_carrier;
	bool is_up; // by the bond's monitor
	uint16_t aggregator; // of LACP, as the next ones
	uint8_t actor_state;
	uint8_t partner_state;
};

enum bond_relation {
	BOND_NONE,
	BOND_BELOW, // the interface is a bond, or a VLAN of one
	BOND_ABOVE, // the interface is a member of one
};

struct bond {
	enum bond_relation relation;
	char name[16];
	uint8_t mode; // BOND_MODE_ of linux/if_bonding.h
	bool changes_mac; // fail_over_mac=active
	uint32_t miimon_ms;
	uint32_t arp_interval_ms;
	uint32_t active_index; // of the active member; 0: none
	uint16_t aggregator; // the active one
	uint32_t n_targets;
	be32 targets[BOND_TARGETS_MAX]; // of the ARP monitor
	bool has_more_members; // than the list holds
	uint32_t n_members;
	struct bond_member members[BOND_MEMBERS_MAX];
};

// Reads the state of the bond that `interface` is, lies on, or is a member of. The relation is BOND_NONE if there is no
// such bond, or if the kernel does not answer.
void bond_read(const char *interface, struct bond *ret_bond);

// Checks that an uplink on `interface` can work with this bond. If not, it returns ERR_INVALID, with a message that
// names the alternative.
NODISCARD int bond_check(const struct bond *b, const char *interface, bool uses_xdp, struct error *err);

// Returns the reason why the bond would not survive the loss of a link, or NULL if all is well.
const char *bond_problem(const struct bond *b);
// Returns the reason why a member of the bond carries no traffic, or NULL if all is well.
const char *bond_member_problem(const struct bond *b, const struct bond_member *m);
