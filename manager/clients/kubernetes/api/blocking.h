// Requests that wait for their replies, for the pods that have nothing else to do meanwhile.
#pragma once

#include "manager/clients/kubernetes/api/client.h"

struct kube_blocking {
	uv_loop_t loop;
	struct kube_client *client;
	char namespace[64]; // the pod's
};

// Sets up a client with the pod's service account. The client lasts as long as the process.
NODISCARD int kube_blocking_init(struct kube_blocking *api, struct error *err);

// Sends a request and waits for its reply. A PATCH is a strategic merge patch. It frees `body`, which may be NULL. The
// caller owns *ret_reply, unless `ret_reply` is NULL. Errors are those of struct kube_reply.
NODISCARD __attribute__((format(printf, 6, 7))) int kube_blocking_request(struct kube_blocking *api, const char *method,
                                                                          json_t *body, json_t **ret_reply,
                                                                          struct error *err, const char *path, ...);
