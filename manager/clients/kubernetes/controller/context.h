// What the controller's parts share. Their callbacks only pass facts to `sync` and wake the controller, which then lets each part take its
// next action. So no part calls another.
// Threads: the loop's, for this whole folder.
#pragma once

#include "common/io/rpc/manager_link.h"
#include "manager/clients/kubernetes/api/lease.h"
#include "manager/clients/kubernetes/controller/config.h"
#include "manager/clients/kubernetes/core/sync/sync.h"

#define KUBE_MANAGERS_TIMEOUT_MS 10000

struct kube_counters {
	uint64_t commands;
	uint64_t manager_lists;
	uint64_t manager_failures;
	uint64_t mux_queries;
	uint64_t writes;
	uint64_t write_conflicts;
	uint64_t write_failures;
	uint64_t events;
	uint64_t event_failures;
};

struct kube_context {
	uv_loop_t *loop;
	struct kube_config config;
	struct kube_sync *sync;
	struct kube_client *client;
	struct kube_lease *lease;
	struct manager_link *link; // NULL unless this replica leads and has a certificate
	struct kube_counters counters;
	bool must_refresh_dips; // the managers have denied a change, perhaps because of a DIP
	struct error fatal; // if it has a code, the program ends
	void (*wake)(struct kube_context *x);
};

struct mono_time kube_context_now(const struct kube_context *x);

// Sends a request to the managers, but only if this replica holds the Lease. `on_reply` gets every failure, possibly
// before this returns.
void kube_context_ask(struct kube_context *x, const struct message *request, manager_reply_fn on_reply, void *user);

// Returns NULL if the reply has the expected type. Otherwise it returns `err` if there is no reply, or an error about
// the unexpected type.
const struct error *kube_reply_failure(const struct message *reply, const struct error *err, enum message_type type);

// Returns true if a rate-limited line may be logged now. It allows a burst of ten, and then one in ten seconds.
// `debt_ms` is the state for one kind of line, and starts at 0.
bool kube_context_may_log(const struct kube_context *x, uint64_t *debt_ms);
