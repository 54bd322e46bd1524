#include "manager/clients/gateway/metrics_page.h"

#include <stdcountof.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/clients/api/metrics/cluster_metrics.h"

SCOPED_PTR_DEFINE(struct metrics *, metrics_destroy)

struct gateway_gauges {
	struct gateway_counters counters;
	struct http_server_counters http;
	uint32_t n_running;
	uint32_t n_waiting;
	size_t n_buffered_bytes;
	size_t n_shared_bytes;
};

const struct operation metrics_page_row = {
	.name = "metrics",
	.method = "GET",
	.path = "/metrics",
	.arguments = ARGUMENTS(ARG("sum_muxes", ARG_FLAG, IN_QUERY, "Sum each counter over the muxes.")),
	.is_shared = true,
};

struct gateway_gauges *metrics_page_read_gauges(const struct gateway *g)
{
	const struct gateway_gauges now = { .counters = g->counters,
		                                .http = http_server_counters(g->http),
		                                .n_running = workers_scheduler(g->workers)->n_running,
		                                .n_waiting = workers_scheduler(g->workers)->n_waiting,
		                                .n_buffered_bytes = g->n_bytes,
		                                .n_shared_bytes = g->answers[false].n_bytes + g->answers[true].n_bytes };
	return memory_copy(&now, sizeof now);
}

static void add_own(struct metrics *m, const struct gateway_gauges *g)
{
	const struct gateway_counters *c = &g->counters;
	const struct {
		const char *name;
		uint64_t value;
		const char *help;
	} rows[] = {
		{ "ananta_gateway_connections", g->http.n_connections, "Open HTTP connections." },
		{ "ananta_gateway_connections_displaced_total", g->http.n_displaced, "Connections closed for lack of room." },
		{ "ananta_gateway_operations_total", c->operations, "Operations run, including checks of tokens." },
		{ "ananta_gateway_operations_running", g->n_running, "Busy workers." },
		{ "ananta_gateway_operations_waiting", g->n_waiting, "Operations that wait for a worker." },
		{ "ananta_gateway_operations_repeated_total", c->operations_repeated, "Operations restarted for memory." },
		{ "ananta_gateway_bodies_waiting", c->bodies_waiting, "Requests whose bodies wait for memory." },
		{ "ananta_gateway_reserve_refusals_total", c->refused_for_reserve,
		  "Requests that are refused to keep connections free for others." },
		{ "ananta_gateway_memory_refusals_total", c->refused_for_memory, "Requests refused for their memory." },
		{ "ananta_gateway_buffered_bytes", g->n_buffered_bytes, "Bodies of open requests, and unsent answers." },
		{ "ananta_gateway_shared_answers_total", c->shared_answers, "Requests that got a shared answer." },
		{ "ananta_gateway_shared_computations_total", c->shared_computations, "Shared answers computed." },
		{ "ananta_gateway_shared_bytes", g->n_shared_bytes, "Memory of the shared answers." },
		{ "ananta_gateway_sign_on_requests_total", c->sign_on_requests, "Requests from a sign-on proxy." },
		{ "ananta_gateway_sign_on_refusals_total", c->sign_on_refusals, "Requests whose sign-on was refused." },
		{ "ananta_gateway_streams", c->streams, "Open event streams." },
		{ "ananta_gateway_event_polls_total", c->event_polls, "Requests for events on behalf of streams." },
	};
	struct metric_label labels[METRIC_LABELS_MAX] = {};
	char code[4];
	for (size_t i = 0; i < countof(rows); i++)
		metrics_add(m, rows[i].name, rows[i].help, labels, (double)rows[i].value);
	metrics_add(m, "ananta_gateway_operation_seconds_total", "Time that operations took on workers.", labels,
	            (double)c->operations_us / 1e6);
	labels[0] = (struct metric_label){ "code", code };
	for (unsigned status = 0; status < GATEWAY_STATUS_END; status++)
		if ((c->answers[status] > 0 || status == 200) && text_format(code, sizeof code, "%u", status))
			metrics_add(m, "ananta_gateway_requests_total", "HTTP requests, by the status of their answer.", labels,
			            (double)c->answers[status]);
}

static struct reply print_metrics(struct metrics *m)
{
	char *text = nullptr;
	size_t n = 0;
	FILE *to = open_memstream(&text, &n);
	const bool is_written = to != nullptr && metrics_write(m, to) == 0;
	if ((to != nullptr && fclose(to) != 0) || !is_written) {
		free(text);
		text = nullptr;
	}
	return reply_from_text(METRICS_CONTENT_TYPE, text, n);
}

int metrics_page_make(struct api_call *call, const json_t *args, const struct gateway_gauges *gauges,
                      struct reply *ret_reply)
{
	bool has_no_leader = false;
	SCOPED_PTR(metrics_destroy) struct metrics *m = metrics_create();
	if (m == nullptr)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	const struct metrics_scope scope = { .sums_muxes = json_get_flag(args, "sum_muxes") };
	const int code = cluster_metrics_gather(call, scope, m, &has_no_leader);
	// Without a leader, a manager has still accepted the token, and the page says `ananta_up 0`.
	if (code != 0 && !has_no_leader)
		return code;
	if (gauges != nullptr)
		add_own(m, gauges);
	*ret_reply = print_metrics(m);
	return 0;
}
