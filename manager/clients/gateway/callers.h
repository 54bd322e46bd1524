// What the gateway remembers in order to share itself fairly. Nothing here grants a right: the managers verify the token of every request.
//
// A caller is a token that the managers have accepted, known by its keyed hash. The tokens of one identity share an
// account. All other requests share the account of anonymous callers, and their failures count against their address.
// Full: the least recently used caller becomes anonymous again. Pure.
#pragma once

#include <jansson.h>

#include "common/base/siphash.h"
#include "common/base/token_bucket.h"
#include "common/model/ip_addr.h"
#include "manager/clients/gateway/work/scheduler.h"

#define CALLERS_MAX 16384
#define CALLERS_SOURCES 16384 // addresses with the same hash share their allowance
#define CALLERS_FAILURE_BURST_S 5
#define ACCOUNT_BYTES (64u << 20)
// An account may hold this much even while the gateway is crowded (work/budget.h).
#define ACCOUNT_SMALL_BYTES (64u << 10)
#define ACCOUNT_FEW_REQUESTS 16
// With more, further bodies, jobs and events of an account wait. One body or answer at a time may pass these limits.
#define ACCOUNT_BODIES_BYTES (4u << 20)
#define ACCOUNT_ANSWERS_BYTES (4u << 20) // for large answers, and again for small ones
#define ACCOUNT_EVENTS_BYTES (4u << 20)
#define ACCOUNT_LARGE_ANSWER_BYTES (1u << 20)
#define CALLERS_RESERVE_PART 8 // of the connections

enum held { HELD_BODY, HELD_SMALL_ANSWER, HELD_LARGE_ANSWER, HELD_EVENTS, HELD_KINDS };

struct caller_key {
	uint64_t words[2];
};

struct account {
	struct caller_key key; // first
	uint32_t n_callers;
	uint32_t n_requests;
	size_t n_bytes; // of bodies, and of answers that are not sent yet
	size_t n_held[HELD_KINDS]; // the same by kind
	const void *uploader; // the request whose body may pass the limit
	struct lane lane;
};

struct known_caller {
	struct caller_key key; // first
	TAILQ_ENTRY(known_caller) link;
	uint32_t n_refs; // it stays while it has any
	struct account *account;
	struct caller_key sight; // equal for callers who see the same
	bool is_tenant;
	bool is_placer;
	uint32_t n_tenants; // of its grant
	bool is_refused; // the managers no longer accept the token
	bool is_being_verified; // for its streams
	uint64_t verified_ms; // the token was good at or after this time
	uint64_t changed_ms; // its last change ended then
	struct token_bucket rate;
};

struct callers {
	uint8_t secrets[2][SIPHASH_KEY_BYTES]; // the owner fills them with random bytes
	uint32_t requests_per_s;
	uint32_t failures_per_s;
	uint32_t n;
	void *by_token;
	void *accounts;
	TAILQ_HEAD(, known_caller) by_use;
	struct account anonymous;
	uint32_t n_of_others; // open requests of callers who are no operators
	uint64_t forgiven_us[CALLERS_SOURCES]; // when an address has paid for all its failures
	uint64_t token_forgiven_us[CALLERS_SOURCES]; // likewise for a bad token at an address
};

void callers_init(struct callers *all, uint32_t requests_per_s, uint32_t failures_per_s);
void callers_fini(struct callers *all);

// Returns the known caller with this token, and marks it as recently used. Returns NULL if the token is unknown or
// refused, which makes the caller anonymous.
struct known_caller *callers_lookup(struct callers *all, const char *token);

// Creates or updates the token's caller from a result of session.show that was requested at `asked_ms`. Returns the
// caller, or NULL if out of memory.
struct known_caller *callers_learn(struct callers *all, const char *token, const json_t *session, uint64_t asked_ms);

// Returns true if the account holds no more bytes than it may. While the gateway is crowded, the limit is lower for all
// but operators.
bool account_has_room(const struct account *a, bool is_crowded);

// Changes the bytes of this kind that the account holds from `n_old` to `n_new`. Holds back the account's lane while
// too many bytes of its answers are unread.
void account_hold(struct account *a, enum held kind, size_t n_old, size_t n_new);

// Counts a request of the account as opened (`change` is 1) or ended (-1).
void callers_count_request(struct callers *all, struct account *a, int change);

// Returns true if the account's open requests, with a new one, leave enough connections for others. A part of the
// connections is reserved for operators, and each other caller must leave at least half as many free as it uses.
bool callers_leave_reserve(const struct callers *all, const struct account *a, uint32_t n_connections);

// Takes a reference to the caller, and returns the caller. Accepts NULL.
struct known_caller *caller_ref(struct known_caller *c);
// Releases a reference to the caller. Accepts NULL.
void caller_unref(struct known_caller *c);

// Counts a failed authentication against its source address and its token, which may be "". An IPv6 address counts with
// its /64. A token that fails again counts only against itself, so a program with an expired token does not lock out
// others who share its address.
void callers_count_failure(struct callers *all, const struct ip_addr *from, const char *token, uint64_t now_ms);
// Returns how many seconds this address and token must wait because of their failures, or 0 if they may try now.
uint32_t callers_penalty_s(const struct callers *all, const struct ip_addr *from, const char *token, uint64_t now_ms);

static inline bool caller_key_equal(struct caller_key a, struct caller_key b)
{
	return a.words[0] == b.words[0] && a.words[1] == b.words[1];
}
