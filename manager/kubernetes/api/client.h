// Requests to the Kubernetes API server, by libcurl on a libuv loop.
//
// The client speaks HTTP/1.1, so each running request has a connection of its own, and a dead connection stalls only that request. After a
// broken request it reuses no older connection. It reads the credentials' files again every minute, and after a 401 or a failed handshake.
// It does not repeat requests. At most KUBE_RUNNING_MAX ordinary requests run at once. The others wait in order, and all of them wait while
// a Retry-After lasts. The caller bounds their number.
// Threads: the loop's. Callbacks come from the loop, never from within a call. `on_reply` may start and cancel requests.
#pragma once

#include <jansson.h>
#include <stdint.h>
#include <uv.h>

#include "manager/kubernetes/api/access.h"

#define KUBE_RUNNING_MAX 16
#define KUBE_TIMEOUT_MS 15000
#define KUBE_MERGE_PATCH "application/merge-patch+json"
#define KUBE_STRATEGIC_PATCH "application/strategic-merge-patch+json"
#define KUBE_JSON_PATCH "application/json-patch+json"

struct kube_client;
struct kube_call;

struct kube_reply {
	unsigned
		status; // of HTTP. 0: no complete and valid answer arrived, and the request may or may not have had its effect
	json_t *
		body; // borrowed. With a status of 2xx it is an object, unless the request has `on_bytes`. Otherwise it may be NULL
	uint32_t retry_after_ms; // 0 if the server named none
	// ERR_OK for 2xx, ERR_NOT_FOUND for 404, ERR_CONFLICT for 409, ERR_DENIED for 401 and 403 (the text names the missing right),
	// ERR_INVALID for 400 and 422, ERR_TIMEOUT, ERR_MALFORMED, ERR_LIMIT, ERR_NO_MEMORY, or else ERR_UNAVAILABLE.
	struct error error;
};

// The client copies all of it.
struct kube_request {
	const char *method; // NULL: GET
	const char *path; // with its query, like "/api/v1/namespaces/kube-system"
	const json_t *body;
	const char *content_type; // NULL: application/json
	uint32_t timeout_ms; // counts from when the request runs. 0: KUBE_TIMEOUT_MS
	uint32_t silence_s; // if not 0, the request also fails when nothing arrives for about this long
	bool is_urgent; // it runs at once, and does not count as an ordinary request
	// Optional: takes the body of a 2xx answer as it arrives, at first perhaps 0 bytes. An error ends the request, which it must not cancel.
	int (*on_bytes)(const char *bytes, size_t n, void *user, struct error *err);
	void (*on_reply)(const struct kube_reply *reply, void *user); // optional; called once
	void *user;
};

struct kube_client_counters {
	uint64_t requests;
	uint64_t unanswered; // status 0
	uint64_t denied; // 401 and 403
	uint64_t throttled; // 429
	uint64_t server_errors; // 5xx
	uint64_t credential_changes;
};

// Takes over `access` and clears it, also on failure.
NODISCARD int kube_client_create(uv_loop_t *loop, struct kube_access *access, struct kube_client **ret_client,
                                 struct error *err);

// Cancels all calls. Destroy its mirrors and leases first. The loop must run once more to free the memory.
void kube_client_destroy(struct kube_client *client);

// NULL if memory is short. The call is valid until its `on_reply` begins or it is cancelled.
struct kube_call *kube_client_send(struct kube_client *client, const struct kube_request *request);

// No callback follows. NULL is fine.
void kube_call_cancel(struct kube_call *call);

uv_loop_t *kube_client_loop(const struct kube_client *client);
const struct kube_access *kube_client_access(const struct kube_client *client);
const struct kube_client_counters *kube_client_counters(const struct kube_client *client);

// A random number for jitter.
uint64_t kube_client_dice(struct kube_client *client);
