// The memory that connections, bodies, unsent answers and the large operation of tenants share.
//
//   | the program, caches and charts | the scheduler's pool | BUDGET_FLOOR_BYTES | BUDGET_SHARED_BYTES |  300 MB
//
// Only one operation of tenants at a time is outside the scheduler's pool. It always gets the floor, so connections and
// bodies cannot starve it. It also gets what they leave of the shared part, up to its tenant's limit. When the shared
// part is full, the gateway is *crowded*: callers who hold much have to wait, and idle connections are closed.
//
// Pure. Threads: the loop sets the capacity and what is held, and any thread may charge.
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define BUDGET_FLOOR_BYTES (64u << 20)
#define BUDGET_SHARED_BYTES (160u << 20)
#define BUDGET_SLACK_BYTES (16u << 20) // that an operation leaves free, so that it does not crowd out other callers
#define BUDGET_OPERATION_BYTES (176u << 20) // the limit of a tenant with the default quota
#define BUDGET_CONNECTIONS 2048 // if the configuration allows more, the shared part grows by their memory

struct budget {
	size_t n_capacity_bytes;
	_Atomic size_t n_held_bytes; // by connections, bodies and answers
	_Atomic size_t n_charged_bytes; // by operations
};

enum budget_verdict { BUDGET_GRANTED, BUDGET_FULL, BUDGET_OVER_LIMIT };

// Returns true if `n_more_bytes` more would exceed the budget's capacity.
bool budget_is_crowded(const struct budget *b, size_t n_more_bytes);

// Charges the budget for an operation that wants to use `n_bytes` in all. A quota above the default raises the
// operation's limit, and the excess lies outside the budget. *charged_bytes begins as 0, and the operation gives its
// charge back by asking for 0 bytes.
enum budget_verdict budget_charge(struct budget *b, size_t n_bytes, size_t n_limit_bytes, size_t *charged_bytes);
