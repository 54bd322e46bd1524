// What the parts of the gateway share. Threads: the loop's.
#pragma once

#include "manager/clients/gateway/callers.h"
#include "manager/clients/gateway/config.h"
#include "manager/clients/gateway/files.h"
#include "manager/clients/gateway/request/sender.h"
#include "manager/clients/gateway/work/answer_cache.h"
#include "manager/clients/gateway/work/budget.h"
#include "manager/clients/gateway/work/leader_watch.h"
#include "manager/clients/gateway/work/sampler.h"
#include "manager/clients/http/server.h"
#include "manager/clients/http/syntax.h"

#define GATEWAY_STATUS_END 600

struct gateway_counters {
	uint64_t answers[GATEWAY_STATUS_END]; // by status
	uint64_t operations;
	uint64_t operations_us;
	uint64_t operations_repeated;
	uint64_t bodies_waiting;
	uint64_t refused_for_reserve;
	uint64_t refused_for_memory;
	uint64_t shared_answers;
	uint64_t shared_computations;
	uint64_t event_polls;
	uint64_t streams;
	uint64_t sign_on_requests;
	uint64_t sign_on_refusals;
};

struct gateway {
	const struct gateway_config *config;
	uv_timer_t tick;
	uint64_t n_ticks;
	uint64_t stop_by_ms; // 0: it is not stopping
	struct http_server *http;
	struct http_tls *tls;
	struct error tls_failure; // of the last reload
	struct upkeep *upkeep;
	struct workers_link link;
	bool is_watch_outdated; // the link has changed since `leader` began
	struct workers *workers;
	struct leader_watch leader;
	struct sampler sampler;
	struct files files;
	struct reply description; // OpenAPI
	const struct operation *session_show;
	struct callers callers;
	struct answer_cache answers[2]; // of others, and of tenants
	uint32_t n_exchanges;
	size_t n_bytes; // of all accounts
	struct budget budget;
	LIST_HEAD(, exchange) pausing; // between two looks at the acknowledgements of their change
	TAILQ_HEAD(, exchange) uploads; // whose bodies wait for room
	LIST_HEAD(, stream) streams;
	LIST_HEAD(, event_poll) polls;
	struct gateway_counters counters;
};

// A request for an operation, until its answer is sent.
struct exchange {
	struct gateway *gateway;
	struct http_request *request;
	struct ip_addr client; // the peer, or the caller that a trusted proxy names
	struct span path; // without the prefix of `url`
	const struct operation *op;
	json_t *args;
	char token[SENDER_TOKEN_BYTES];
	struct sign_on_claim sign_on;
	struct known_caller *caller; // NULL: an anonymous caller
	struct account *account;
	size_t n_bytes; // that it holds of the account
	enum held held;
	bool waits_for_room; // it is among the gateway's uploads
	uint64_t began_ms;
	TAILQ_ENTRY(exchange) upload_link;
	uint64_t max_age_ms; // 0: the answer must be fresh
	bool accepts_copy; // there is no leader, and the read has "Prefer: copy"
	bool is_stream;
	bool is_yaml;
	bool needs_etag;
	struct http_body *body;
	struct stream *stream;
	struct call *paused;
	uint64_t resume_ms;
	LIST_ENTRY(exchange) link; // among the pausing ones, or among those that wait for a shared answer
};

static inline uint64_t gateway_now_ms(const struct gateway *g)
{
	return uv_now(g->tick.loop);
}

// Returns true if the gateway would be crowded (work/budget.h) with `n_more_bytes` more. Also updates the budget's
// count of held bytes, which the workers read.
static inline bool gateway_is_crowded(struct gateway *g, size_t n_more_bytes)
{
	const size_t n_connections = http_server_counters(g->http).n_connections;
	g->budget.n_held_bytes = g->n_bytes + n_connections * http_server_connection_bytes(g->http);
	return budget_is_crowded(&g->budget, n_more_bytes);
}

// Returns true if the exchange's account has room. Otherwise fills *p with a 429 problem.
static inline bool exchange_check_room(const struct exchange *x, struct problem *p)
{
	return account_has_room(x->account, gateway_is_crowded(x->gateway, 0)) ||
	       problem_set(p, 429, "too many large requests or answers are under way");
}

// Charges `n` bytes of this kind to the exchange's account and to the gateway, in place of the exchange's earlier
// charge.
static inline void exchange_hold_bytes(struct exchange *x, enum held kind, size_t n)
{
	account_hold(x->account, x->held, x->n_bytes, 0);
	account_hold(x->account, kind, 0, n);
	x->held = kind;
	x->gateway->n_bytes += n - x->n_bytes;
	x->gateway->budget.n_held_bytes += n - x->n_bytes;
	x->n_bytes = n;
}
