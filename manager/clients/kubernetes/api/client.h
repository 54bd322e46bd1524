// Requests to the Kubernetes API server, by libcurl on a libuv loop.
//
// The client speaks HTTP/1.1, so each running request has a connection of its own, and a dead connection stalls only that request. After a
// broken request it reuses no older connection. It reads the credentials' files again every minute, and after a 401 or a failed handshake.
// It does not repeat requests. At most KUBE_RUNNING_MAX ordinary requests run at once. The others wait in order, and all of them wait while
// a Retry-After lasts. The caller bounds their number.
// Threads: the loop's. Callbacks come from the loop, never from within a call. `on_reply` may start and cancel requests.
#pragma once

#include <stdint.h>
#include <uv.h>

#include "manager/clients/kubernetes/api/access.h"
#include "manager/clients/kubernetes/api/request.h"

#define KUBE_RUNNING_MAX 16

struct kube_client;
struct kube_call;

struct kube_client_counters {
	uint64_t requests;
	uint64_t unanswered; // status 0
	uint64_t denied; // 401 and 403
	uint64_t throttled; // 429
	uint64_t server_errors; // 5xx
	uint64_t credential_changes;
};

// Creates a client on the loop. It takes ownership of `access` and clears it, also on failure.
NODISCARD int kube_client_create(uv_loop_t *loop, struct kube_access *access, struct kube_client **ret_client,
                                 struct error *err);

// Cancels all calls and destroys the client. Destroy its mirrors and leases first. The loop must run once more to free
// the memory.
void kube_client_destroy(struct kube_client *client);

// Queues a request, and returns its call, or NULL if out of memory. The call is valid until its `on_reply` begins or it
// is cancelled.
struct kube_call *kube_client_send(struct kube_client *client, const struct kube_request *request);

// Cancels and frees a call, so that no callback follows. `call` may be NULL.
void kube_call_cancel(struct kube_call *call);

uv_loop_t *kube_client_loop(const struct kube_client *client);
const struct kube_client_counters *kube_client_counters(const struct kube_client *client);

// Returns a pseudo-random number for jitter.
uint64_t kube_client_random(struct kube_client *client);
