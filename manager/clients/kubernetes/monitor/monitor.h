// Serves /metrics, /healthz and /readyz, for the controller and for egress.
//
// /healthz shows only that the loop runs, because a restart repairs neither the API server nor the managers.
// Threads: the loop's.
#pragma once

#include "manager/clients/api/metrics/metrics.h"
#include "manager/clients/http/listener.h"
#include "manager/clients/kubernetes/api/mirror.h"

struct kube_monitor {
	void (*add_samples)(struct metrics *page, void *user);
	const char *(*find_unreadiness)(void *user); // returns NULL if the program is ready
	void *user;
	struct page_server *server;
};

// Starts the HTTP server, or does nothing if the port is 0. The monitor must stay in place until it stops. Fails with
// ERR_IO or ERR_NO_MEMORY.
NODISCARD int kube_monitor_start(struct kube_monitor *m, uv_loop_t *loop, const struct http_listen *listen,
                                 struct error *err);
// Stops the HTTP server. It may be called even if the monitor was never started.
void kube_monitor_stop(struct kube_monitor *m);

struct kube_sample {
	const char *name; // without the prefix ananta_kubernetes_
	uint64_t value;
	const char *help;
};

void kube_monitor_add(struct metrics *page, const struct kube_sample *rows, size_t n);
void kube_monitor_add_client(struct metrics *page, const struct kube_client *client);
void kube_monitor_add_mirror(struct metrics *page, const struct kube_mirror *mirror, const char *kind);
