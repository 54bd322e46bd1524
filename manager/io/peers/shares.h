// Divides the manager's time and queues among its clients.
#pragma once

#include <sys/queue.h>

#include "common/base/token_bucket.h"
#include "manager/core/trust/share.h"
#include "manager/io/service.h"

// What the owner of a share uses of this manager.
struct account {
	char name[NAME_BYTES];
	enum identity_role role;
	struct server *server;
	struct mono_time tat;
	uint32_t n_slots[SHARE_SLOTS];
	uint32_t n_callers; // connections of gateways that act for it
	TAILQ_HEAD(, peer) peers; // that have delayed requests, in the order of their turns
	TAILQ_ENTRY(account) turn; // while it has such peers
	struct token_bucket refusals; // that may be written into the audit record
	uint64_t n_left_out; // of those, since the last line that says so
	uint64_t n_requests; // counters
	uint64_t n_delayed;
};

struct role_accounts {
	struct name_table accounts;
	uint32_t n_slots[SHARE_SLOTS];
	uint32_t n_waiting;
	TAILQ_HEAD(, account) waiting; // in the order of their turns
};

struct shares {
	struct role_accounts roles[IDENTITY_ROLES];
	uv_timer_t wake;
	struct mono_time apply_began; // of the last entry
	uint64_t n_steps;
	uint64_t n_proposed; // commands of peers,
	uint64_t n_finished; // and those that have their result
	uint32_t n_waiting; // requests
	uint64_t n_delayed; // counters
	uint64_t n_denied_early;
	uint64_t n_dry_runs;
	uint64_t n_throttled;
};

// Gives a new peer its account and a connection slot. Returns ERR_LIMIT if no slot is free, and ERR_NO_MEMORY if out of
// memory.
NODISCARD int shares_on_accept(struct peer *p, struct error *err);
// Moves a gateway's connection to the account of its new caller, after its `who` has changed.
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int shares_on_caller(struct peer *p);
// Routes the peer's message now, or delays it until the peer's share allows it.
void shares_on_message(struct peer *p, struct message *m);
// Runs the delayed requests that are due. Call it once in each loop iteration.
void shares_step(struct server *s);
// Returns the account that an identity such as "tenant/shop" uses, or NULL if it has none.
struct account *shares_lookup(struct server *s, const char *who);

// Returns the kind of slot that the message occupies until it is answered, or SHARE_SLOTS if it needs none.
enum share_slot shares_slot_of(const struct message *m);

// Occupies one slot of the account, and returns the account. The account stays allocated until the slot is released.
struct account *account_take(struct account *a, enum share_slot slot);
void account_release(struct account *a, enum share_slot slot);
void account_charge_bytes(struct account *a, size_t n_bytes);
// Charges the account for the time that the manager has worked since `began`.
void account_charge_work(struct account *a, struct mono_time began);

extern const struct service shares_hooks;
