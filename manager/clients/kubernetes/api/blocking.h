// Requests that wait for their replies, for the pods that have nothing else to do meanwhile.
#pragma once

#include "manager/clients/kubernetes/api/client.h"

struct kube_blocking {
	uv_loop_t loop;
	struct kube_client *client;
	char namespace[64]; // the pod's
};

// Uses the pod's service account. It lasts as long as the process.
NODISCARD int kube_blocking_init(struct kube_blocking *api, struct error *err);

// Frees `body`, which may be NULL. A PATCH is a strategic one. *ret_reply is the caller's, unless `ret_reply` is NULL.
// Errors are those of struct kube_reply.
NODISCARD __attribute__((format(printf, 6, 7))) int kube_blocking_request(struct kube_blocking *api, const char *method,
                                                                          json_t *body, json_t **ret_reply,
                                                                          struct error *err, const char *path, ...);
