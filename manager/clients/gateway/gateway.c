#include "manager/clients/gateway/gateway.h"

#include <errno.h>
#include <sys/param.h>
#include <sys/random.h>

#include "common/base/memory.h"
#include "common/base/memory_meter.h"
#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/periodic.h"
#include "manager/clients/api/table/openapi.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/gateway/answer.h"
#include "manager/clients/gateway/exchange.h"
#include "manager/clients/gateway/metrics_page.h"
#include "manager/clients/gateway/request/route.h"
#include "manager/clients/gateway/streams.h"
#include "manager/clients/http/tls.h"

enum { TICK_MS = 250, STOPPING_TICK_MS = 10, TICKS_A_RELOAD = 4, SEND_MS = 60000 };

// Requests wait out an election. In a longer outage they fail quickly, which keeps workers free for the
// requests that need no leader.
enum { OUTAGE_AFTER_MS = 5000, OUTAGE_TIMEOUT_MS = 1000 };

static void adjust_timeout(struct gateway *g)
{
	const uint32_t usual_ms = g->config->limits.managers_ms;
	const bool is_outage = !g->leader.has_leader && gateway_now_ms(g) - g->leader.seen_ms > OUTAGE_AFTER_MS;
	const uint32_t timeout_ms = is_outage && usual_ms > OUTAGE_TIMEOUT_MS ? OUTAGE_TIMEOUT_MS : usual_ms;
	if (timeout_ms == g->link.timeout_ms)
		return;
	g->link.timeout_ms = timeout_ms;
	workers_relink(g->workers, &g->link);
}

// ---- requests ----

static void answer_check(struct gateway *g, struct http_request *r, bool is_well)
{
	struct problem p;
	problem_set(&p, 503, "the gateway reaches no leader; its log says why");
	SCOPED(reply_fini)
	struct reply reply =
		is_well ? reply_from_text("text/plain; charset=utf-8", strdup("ok\n"), 3) : reply_from_problem(&p);
	answer_send(g, r, &reply, nullptr);
}

static void refuse_path(struct gateway *g, struct http_request *r, struct span path, const char *allow)
{
	struct problem p;
	const int n_shown = path.n < 200 ? (int)path.n : 200;
	if (allow[0] == '\0')
		problem_set(&p, 404, "there is no %.*s; /v1/openapi.json lists the paths of the API", n_shown, path.at);
	else
		problem_set(&p, 405, "%.*s allows only %s", n_shown, path.at, allow);
	answer_problem(g, r, &p, allow[0] != '\0' ? ANSWER_FIELD("Allow", allow) : nullptr);
}

// Serves a file, a health check or the metrics. Returns false, without answering, if there is no such page.
static bool serve_page(struct gateway *g, struct http_request *r, struct span path)
{
	const struct reply *file = span_equals(path, "/v1/openapi.json") ? &g->description : files_lookup(&g->files, path);
	const bool is_check = span_equals(path, "/healthz") || span_equals(path, "/readyz");
	if (file == nullptr && !is_check && !span_equals(path, metrics_page_row.path))
		return false;
	if (is_check && g->leader.has_leader) // once it says that it is ready, no request may get the short timeout
		adjust_timeout(g);
	if (!http_request_is_read(r))
		refuse_path(g, r, path, "GET, HEAD");
	else if (file != nullptr)
		answer_file(g, r, file);
	else if (is_check)
		answer_check(g, r, g->leader.has_leader || span_equals(path, "/healthz"));
	else
		exchange_begin(g, r, path, &metrics_page_row);
	return true;
}

// Serves an operation or a page. Returns false, without answering, if the path names neither.
static bool serve_path(struct gateway *g, struct http_request *r, struct span path)
{
	const struct operation *op = route_lookup(api_areas, r->method, path);
	if (op == nullptr)
		return serve_page(g, r, path);
	exchange_begin(g, r, path, op);
	return true;
}

// Redirects to the prefix with a final slash, which the console's relative URLs need.
static void redirect_to_console(struct gateway *g, struct http_request *r, struct span prefix)
{
	char location[GATEWAY_PATH_BYTES];
	text_format(location, sizeof location, "%.*s/", (int)prefix.n, prefix.at);
	answer_send(g, r, &(struct reply){ .status = 308 }, ANSWER_FIELD("Location", location));
}

// A proxy may remove the prefix of `url`, or leave it in the path.
static void dispatch_request(struct gateway *g, struct http_request *r)
{
	char allow[ROUTE_ALLOW_BYTES];
	const struct span prefix = route_prefix(g->config->url);
	struct span path = http_target_path(r->target);
	if (serve_path(g, r, path))
		return;
	const bool has_prefix = route_skip_prefix(prefix, &path);
	if (has_prefix && path.n == 0)
		redirect_to_console(g, r, prefix);
	else if (!has_prefix || !serve_path(g, r, path))
		refuse_path(g, r, path, route_allow(api_areas, path, allow));
}

static void on_refusal(struct http_request *r, unsigned status, const char *why, void *user)
{
	struct problem p;
	problem_set(&p, status, "%s", why);
	answer_problem(user, r, &p, nullptr);
}

static void on_request(struct http_request *r, void *user)
{
	struct gateway *g = user;
	r->is_trusted = false; // until it counts against a caller's share
	if (g->stop_by_ms != 0)
		on_refusal(r, 503, "the gateway is stopping", g);
	else
		dispatch_request(g, r);
}

static bool is_short_of_memory(void *user)
{
	return gateway_is_crowded(user, 0);
}

// ---- upkeep ----

static void reload_certificate(struct gateway *g)
{
	struct error err = {};
	bool is_new = false;
	if (g->tls != nullptr && http_tls_reload(g->tls, &is_new, &err) != 0 && strcmp(err.text, g->tls_failure.text) != 0)
		log_warn("https-certificate-kept", "text=\"%s\"", err.text);
	if (is_new)
		log_info("https-certificate-loaded", "file=\"%s\"", g->config->certificate);
	g->tls_failure = err;
}

static void on_link_changed(const struct upkeep_managers *managers, void *user)
{
	struct gateway *g = user;
	g->link.managers = *managers;
	g->is_watch_outdated = true;
	workers_relink(g->workers, &g->link);
	reload_certificate(g);
}

// The watch connects anew only between two queries, because managers warn of a handshake that breaks off.
static void watch_leader(struct gateway *g)
{
	if (g->is_watch_outdated && !g->leader.is_asking)
		g->is_watch_outdated = leader_watch_start(&g->leader, g->tick.loop, &g->link, &(struct error){}) != 0;
	leader_watch_on_tick(&g->leader);
}

// ---- starting and stopping ----

static void on_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

static void gateway_destroy(struct gateway *g)
{
	workers_destroy(g->workers); // first, because its jobs refer to the requests
	http_server_destroy(g->http);
	http_tls_destroy(g->tls);
	if (g->upkeep != nullptr)
		upkeep_destroy(g->upkeep);
	leader_watch_stop(&g->leader);
	for (int i = 0; i < 2; i++)
		answer_cache_trim(&g->answers[i], UINT64_MAX);
	callers_fini(&g->callers);
	figure_history_destroy(g->sampler.history);
	files_fini(&g->files);
	reply_fini(&g->description);
	uv_close((uv_handle_t *)&g->tick, on_closed);
}

static void on_tick(uv_timer_t *timer)
{
	struct gateway *g = timer->data;
	const uint64_t now_ms = gateway_now_ms(g);
	(void)gateway_is_crowded(g, 0);
	workers_expire(g->workers, now_ms - MIN(now_ms, g->config->limits.managers_ms));
	exchanges_on_tick(g);
	streams_on_tick(g);
	if (g->stop_by_ms != 0) {
		if (g->n_exchanges == 0 || now_ms >= g->stop_by_ms)
			gateway_destroy(g);
		return;
	}
	periodic_schedule(timer, on_tick, TICK_MS);
	watch_leader(g);
	adjust_timeout(g);
	if (g->leader.has_leader)
		sampler_on_tick(&g->sampler, g->workers);
	for (int i = 0; i < 2; i++) {
		answer_cache_trim(&g->answers[i], now_ms);
		answer_cache_weigh_demand(&g->answers[i], now_ms);
	}
	if (++g->n_ticks % TICKS_A_RELOAD == 0)
		reload_certificate(g);
}

void gateway_stop(struct gateway *g)
{
	g->stop_by_ms = gateway_now_ms(g) + g->config->limits.managers_ms;
	http_server_stop_listening(g->http);
	uv_timer_start(&g->tick, on_tick, 0, STOPPING_TICK_MS);
}

static int load_pages(struct gateway *g, struct error *err)
{
	json_t *description;
	TRY(openapi_make(&description, err));
	const struct span prefix = route_prefix(g->config->url);
	if (prefix.n > 0)
		json_object_set_new(description, "servers", json_pack("[{s:s%}]", "url", prefix.at, prefix.n));
	g->description = reply_from_json(200, description);
	json_decref(description);
	files_prepare(&g->description);
	files_init(&g->files, g->config->console);
	if (files_lookup(&g->files, span_of("/")) == nullptr)
		log_warn("no-console", "text=\"%s/index.html cannot be read, so only the API is served\"", g->files.dir);
	return 0;
}

static int start_http(struct gateway *g, struct error *err)
{
	const struct gateway_config *config = g->config;
	if (!config->is_plain && http_tls_create(config->certificate, config->key, &g->tls, err) != 0)
		return error_prefix(err, "certificate: ");
	struct http_server_config http = { .tls = g->tls,
		                               .n_connections_max = config->limits.connections,
		                               .request_ms = config->limits.request_ms,
		                               .send_ms = SEND_MS,
		                               .handler = { on_request, exchange_on_body, on_refusal, exchange_on_end,
		                                            is_short_of_memory },
		                               .user = g };
	if (http_listen_inherit_or_open(&config->listen, &http.listener, err) != 0)
		return error_prefix(err, "listen: ");
	TRY(http_server_create(g->tick.loop, &http, &g->http, err));
	const size_t n_further = MAX(config->limits.connections, BUDGET_CONNECTIONS) - BUDGET_CONNECTIONS;
	g->budget.n_capacity_bytes = BUDGET_SHARED_BYTES + n_further * http_server_connection_bytes(g->http);
	return 0;
}

SCOPED_PTR_DEFINE(struct gateway *, gateway_destroy)

int gateway_create(uv_loop_t *loop, const struct gateway_config *config, struct gateway **ret_gateway,
                   struct error *err)
{
	SCOPED_PTR(gateway_destroy) struct gateway *g = memory_array(1, sizeof *g);
	if (g == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	json_set_alloc_funcs(memory_tolerated, memory_free); // so that trees count in their call's allowance
	g->config = config;
	g->link = (struct workers_link){ config->tls_dir, config->managers, config->limits.managers_ms };
	g->session_show = operation_lookup("session.show");
	callers_init(&g->callers, config->limits.requests_per_s, config->limits.failures_per_s);
	answer_cache_init(&g->answers[false], ANSWER_CACHE_BYTES);
	answer_cache_init(&g->answers[true], ANSWER_CACHE_OF_TENANTS_BYTES);
	TAILQ_INIT(&g->uploads);
	uv_timer_init(loop, &g->tick);
	g->tick.data = g;
	periodic_schedule(&g->tick, on_tick, TICK_MS);
	g->sampler.history = figure_history_create();
	if (g->sampler.history == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (getentropy(g->callers.secrets, sizeof g->callers.secrets) != 0)
		return error_set(err, ERR_IO, "the kernel gives no random bytes: %s", strerror(errno));
	TRY(leader_watch_start(&g->leader, loop, &g->link, err));
	TRY(load_pages(g, err));
	TRY(start_http(g, err));
	TRY(workers_create(loop, config->n_workers, &g->link, &g->workers, err));
	const struct upkeep_config upkeep = {
		.tls_dir = g->link.tls_dir, .managers = g->link.managers, .on_change = on_link_changed, .user = g
	};
	TRY(upkeep_create(loop, &upkeep, &g->upkeep, err));
	*ret_gateway = TAKE(g);
	return 0;
}
