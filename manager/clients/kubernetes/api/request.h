// A request to the API server, and its reply. client.h sends them.
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "common/base/error.h"

#define KUBE_TIMEOUT_MS 15000
#define KUBE_STRATEGIC_PATCH "application/strategic-merge-patch+json"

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
