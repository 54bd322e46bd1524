// One HTTP exchange with the API server, as an easy handle of libcurl. Only client.c uses it.
#pragma once

#include <curl/curl.h>

#include "manager/clients/kubernetes/api/access.h"
#include "manager/clients/kubernetes/api/request.h"
#include "manager/clients/kubernetes/core/watch/splitter.h"

struct kube_transfer { // starts zeroed, and must not move
	CURL *easy;
	struct curl_slist *headers;
	struct curl_slist *connect_to;
	struct kube_text received;
	struct error error; // if it is set, it overrides libcurl's result
	char curl_error[CURL_ERROR_SIZE];
};

// Sets up the easy handle for a request. It borrows `body`, which it sends in place of the request's own. `trusted_s`
// is the age of the oldest connection that it may reuse. Returns false and sets t->error on failure.
bool kube_transfer_init(struct kube_transfer *t, const struct kube_access *access, const struct kube_request *request,
                        const char *body, long trusted_s);
void kube_transfer_fini(struct kube_transfer *t);

// Returns true if a 2xx status has arrived.
bool kube_transfer_is_accepted(const struct kube_transfer *t);

// Builds the reply from a finished transfer and libcurl's result. The caller owns the reply's body.
void kube_transfer_conclude(struct kube_transfer *t, CURLcode result, bool is_streamed, struct kube_reply *ret_reply);
