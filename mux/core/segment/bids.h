// A mux's bid for each VIP that stays at its holder, as its hellos carry them, and the order of two bids. Pure.
#pragma once

#include "common/model/routes/vip_role.h"
#include "mux/core/tables/service.h"

#define BID_NEVER UINT32_MAX
#define BIDS_PER_PAGE 64

enum bid_flag {
	BID_ACTIVE = 1,
	BID_ABSTAINS = 2, // it will not take the VIP now, so nobody may wait for it
	BID_HAS_ANCHOR = 4, // it is active for the first VIP of this one's service
	BID_PREFERRED = 8,
	BID_STEADY = 16, // it is preferred, and has been able to serve for ROLES_PREFER_US
	BID_NEW = 32, // the VIP was just created, so being active means only that the update came here first
	BID_AWAITS_AGENT = 64, // as in struct vip_service
	BID_COVERS = 128, // it returns the VIP if the former holder turns out to have only restarted
};

// Who answers the mux (contact.h).
enum contact_grade : uint8_t { CONTACT_NONE, CONTACT_NEIGHBOR, CONTACT_ROUTER, CONTACT_GRADES };

// Why an active mux asks a hello's receiver to take the VIP.
enum nomination : uint8_t { NOMINATION_NONE, NOMINATION_OPERATOR, NOMINATION_PREFERRED, NOMINATION_RESTARTED };

struct bid {
	uint32_t tag; // the low half of election_hash
	// With contact, the time since it became active. Without, the time since it last served. BID_NEVER: it has had
	// no evidence of being connected since it became active.
	uint32_t age_ms;
	uint8_t flags;
	enum shortfall shortfall; // of the whole service
	enum contact_grade contact;
	enum nomination nomination;
};

// One page of a mux's bids, which are in the order of their VIPs' addresses.
struct bids {
	uint32_t boot_id;
	uint32_t process_id;
	bool is_drained; // by an operator
	bool has_more; // pages
	uint8_t page;
	uint8_t n;
	struct bid items[BIDS_PER_PAGE];
};

// How much a mux wants to hold VIPs. A higher level wins whatever the hashes are.
enum hello_level : uint8_t { HELLO_OUT, HELLO_DRAINING, HELLO_SERVING };

struct bidder {
	struct bid bid;
	enum hello_level level;
	bool is_invited; // by a nomination
	uint64_t hash; // of the mux and the VIP
};

static inline bool bid_has(const struct bid *bid, enum bid_flag flag)
{
	return (bid->flags & flag) != 0;
}

// Returns true if the mux can serve, or may only be waiting for its agent.
bool bid_may_serve(const struct bid *bid);

// Returns true if two bids are equal, apart from the growth of their ages.
bool bid_equal(const struct bid *a, const struct bid *b);

// Returns true if this mux's bid beats the other's. At most one of two muxes finds that it wins, even if each sees the
// other's age a little late.
bool bidder_wins(const struct bidder *own, const struct bidder *other);
