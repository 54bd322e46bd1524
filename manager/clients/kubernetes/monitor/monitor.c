#include "manager/clients/kubernetes/monitor/monitor.h"

#include <stdcountof.h>
#include <stdlib.h>

#include "common/base/text.h"
#include "manager/clients/http/page_server.h"

#define READ_MS 5000

// ---- samples ----

static void add_rows(struct metrics *page, const struct kube_sample *rows, size_t n, struct metric_label label)
{
	char name[2 * NAME_BYTES];
	const struct metric_label labels[METRIC_LABELS_MAX] = { label };
	for (size_t i = 0; i < n; i++) {
		text_format(name, sizeof name, "ananta_kubernetes_%s", rows[i].name);
		metrics_add(page, name, rows[i].help, labels, (double)rows[i].value);
	}
}

void kube_monitor_add(struct metrics *page, const struct kube_sample *rows, size_t n)
{
	add_rows(page, rows, n, (struct metric_label){});
}

void kube_monitor_add_client(struct metrics *page, const struct kube_client *client)
{
	const struct kube_client_counters *api = kube_client_counters(client);
	const struct kube_sample rows[] = {
		{ "api_requests_total", api->requests, "Requests to the API server." },
		{ "api_unanswered_total", api->unanswered, "Requests without a complete answer." },
		{ "api_denied_total", api->denied, "Answers with status 401 or 403." },
		{ "api_throttled_total", api->throttled, "Answers with status 429." },
		{ "api_errors_total", api->server_errors, "Answers with status 5xx." },
		{ "api_credential_changes_total", api->credential_changes, "Rotations of the credentials for the API server." },
	};
	kube_monitor_add(page, rows, countof(rows));
}

void kube_monitor_add_mirror(struct metrics *page, const struct kube_mirror *mirror, const char *kind)
{
	const struct kube_mirror_counters *n = kube_mirror_counters(mirror);
	const struct kube_sample rows[] = {
		{ "lists_total", n->lists, "Complete lists from the API server." },
		{ "list_failures_total", n->list_failures, "Lists that failed." },
		{ "watches_total", n->watches, "Watches begun." },
		{ "watch_failures_total", n->watch_failures, "Watches that failed." },
		{ "watch_events_total", n->events, "Changes that watches brought." },
	};
	add_rows(page, rows, countof(rows), (struct metric_label){ "kind", kind });
}

// ---- the server ----

static int write_page(const struct kube_monitor *m, FILE *to)
{
	struct metrics *page = metrics_create();
	if (page == nullptr)
		return ERR_NO_MEMORY;
	m->add_samples(page, m->user);
	const int code = metrics_write(page, to);
	metrics_destroy(page);
	return code;
}

static void on_wanted(struct page_server *server, void *user)
{
	char *text = nullptr;
	size_t n = 0;
	FILE *to = open_memstream(&text, &n);
	const bool is_written = to != nullptr && write_page(user, to) == 0;
	if ((to != nullptr && fclose(to) != 0) || !is_written) {
		free(text); // the C library's
		text = nullptr;
	}
	page_server_publish(server, text, n);
}

static const char *find_illness(void *user)
{
	return nullptr;
}

static const char *find_unreadiness(void *user)
{
	const struct kube_monitor *m = user;
	return m->find_unreadiness(m->user);
}

int kube_monitor_start(struct kube_monitor *m, uv_loop_t *loop, const struct http_listen *listen, struct error *err)
{
	static const struct page_check checks[] = { { "/healthz", find_illness }, { "/readyz", find_unreadiness } };
	struct page_server_config config = { .listen = *listen,
		                                 .path = "/metrics",
		                                 .type = METRICS_CONTENT_TYPE,
		                                 .read_ms = READ_MS,
		                                 .on_wanted = on_wanted,
		                                 .checks = checks,
		                                 .n_checks = countof(checks),
		                                 .user = m };
	if (listen->port == 0 || page_server_create(loop, &config, &m->server, err) == 0)
		return 0;
	return error_prefix(err, "listen: ");
}

void kube_monitor_stop(struct kube_monitor *m)
{
	page_server_destroy(m->server);
}
