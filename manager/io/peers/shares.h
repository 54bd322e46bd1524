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

NODISCARD int shares_on_accept(struct peer *p, struct error *err); // ERR_LIMIT, ERR_NO_MEMORY
NODISCARD int shares_on_caller(struct peer *p); // a gateway's `who` has changed; ERR_NO_MEMORY
void shares_on_message(struct peer *p, struct message *m); // routes it, now or when its turn comes
void shares_step(struct server *s); // once in each turn of the loop
struct account *shares_lookup(struct server *s, const char *who); // of "tenant/shop"; NULL: it has none

// The slot that a message takes until it is answered; SHARE_SLOTS: none.
enum share_slot shares_slot_of(const struct message *m);

// Returns the account, which stays until the slot is released.
struct account *account_take(struct account *a, enum share_slot slot);
void account_release(struct account *a, enum share_slot slot);
void account_charge_bytes(struct account *a, size_t n_bytes);
void account_charge_work(struct account *a, struct mono_time began);

extern const struct service shares_hooks;
