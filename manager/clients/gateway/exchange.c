#include "manager/clients/gateway/exchange.h"

#include <sys/param.h>

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/value_text.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/gateway/answer.h"
#include "manager/clients/gateway/call.h"
#include "manager/clients/gateway/metrics_page.h"
#include "manager/clients/gateway/persons.h"
#include "manager/clients/gateway/request/arguments.h"
#include "manager/clients/gateway/request/route.h"
#include "manager/clients/gateway/shared.h"
#include "manager/clients/gateway/streams.h"

enum { PAUSE_MAX_MS = 1000, STALE_MAX_S = 3600, SMALL_HEAD_BYTES = 1024, SMALL_BODY_BYTES = 4096, CHUNK_BYTES = 32768 };

static struct sender read_sender(const struct exchange *x, char cookies[HTTP_HEAD_MAX_BYTES])
{
	const struct http_request *r = x->request;
	return (struct sender){ .url = x->gateway->config->url,
		                    .has_tls = x->gateway->tls != nullptr,
		                    .is_read = http_request_is_read(r),
		                    .authorization = http_request_field(r, "Authorization"),
		                    .cookie = http_request_list(r, "Cookie", cookies),
		                    .host = http_request_field(r, "Host"),
		                    .origin = http_request_field(r, "Origin"),
		                    .fetch_site = http_request_field(r, "Sec-Fetch-Site"),
		                    .has_prefix = x->path.n < http_target_path(r->target).n };
}

// ---- answering ----

// Returns the value of Set-Cookie, or NULL if the cookie does not change. A session's token goes into a cookie that
// scripts cannot read, and stays out of the body.
static const char *make_cookie(const struct exchange *x, struct call *c, char buf[SENDER_COOKIE_BYTES])
{
	char cookies[HTTP_HEAD_MAX_BYTES];
	const struct sender sender = read_sender(x, cookies);
	if (strcmp(x->op->name, "session.end") == 0)
		return sender_format_cookie(&sender, "", 0, buf);
	if (strcmp(x->op->name, "session.create") != 0)
		return nullptr;
	(void)sender_format_cookie(&sender, json_get_text(c->result, "token"), json_get_number(c->result, "expires_in"),
	                           buf);
	json_object_del(c->result, "token");
	const unsigned status = c->reply.status;
	reply_fini(&c->reply);
	c->reply = reply_from_json(status, c->result);
	return buf;
}

static const char *remove_root_cookie(const struct exchange *x, char buf[SENDER_COOKIE_BYTES])
{
	char cookies[HTTP_HEAD_MAX_BYTES];
	const struct sender sender = read_sender(x, cookies);
	return sender_remove_root_cookie(&sender, buf);
}

static const char *format_location(const struct exchange *x, const struct call *c, char *buf, size_t size)
{
	const struct span prefix = route_prefix(x->gateway->config->url);
	if (!span_copy(prefix, buf, size))
		return nullptr;
	if (!route_locate(api_areas, x->op, x->path, c->result, buf + prefix.n, size - prefix.n))
		return nullptr;
	// Without a proxy, a caller gets back the path that it sent.
	if (prefix.n > 0 || c->is_behind_proxy)
		route_replace_escaped_slashes(buf + prefix.n);
	return buf;
}

static void answer_change(struct exchange *x, struct call *c)
{
	struct http_answer extra = {};
	char cookie[SENDER_COOKIE_BYTES];
	char root_cookie[SENDER_COOKIE_BYTES];
	char location[ARG_TEXT_MAX];
	if (c->result != nullptr && !json_get_flag(c->result, "dry_run")) {
		http_answer_add(&extra, "Set-Cookie", make_cookie(x, c, cookie));
		if (strcmp(x->op->name, "session.end") == 0)
			http_answer_add(&extra, "Set-Cookie", remove_root_cookie(x, root_cookie));
		http_answer_add(&extra, "Location",
		                c->reply.status == 201 ? format_location(x, c, location, sizeof location) : nullptr);
	}
	if (x->sign_on.config != nullptr && c->result != nullptr && strcmp(x->op->name, "session.end") == 0)
		streams_end_of_person(x->gateway, x->sign_on.person);
	if (x->caller != nullptr) {
		x->caller->changed_ms = gateway_now_ms(x->gateway);
		log_info("request", "operation=%s status=%u peer=%s ms=%u", x->op->name, c->reply.status,
		         IP_ADDR_TEXT(&c->peer), (unsigned)(x->caller->changed_ms - c->submitted_ms));
	}
	answer_exchange(x, &c->reply, &extra);
}

static void on_run(struct call *c)
{
	struct exchange *x = c->user;
	struct gateway *g = x->gateway;
	const uint64_t waited_ms = gateway_now_ms(g) - c->submitted_ms;
	if (waited_ms < c->wait_ms && g->stop_by_ms == 0) {
		x->paused = c;
		x->resume_ms = c->submitted_ms + MIN(waited_ms + MIN(waited_ms / 4, PAUSE_MAX_MS), c->wait_ms);
		LIST_INSERT_HEAD(&g->pausing, x, link);
		return;
	}
	if (http_request_is_read(x->request))
		answer_exchange(x, &c->reply, nullptr);
	else
		answer_change(x, c);
	call_destroy(c);
}

static void run_exchange(struct exchange *x)
{
	struct call *c = call_create(x, x->op, x->args, on_run, x);
	char tags[HTTP_HEAD_MAX_BYTES];
	tags[0] = '\0';
	x->args = nullptr;
	if (c != nullptr && x->needs_etag && http_request_list(x->request, "If-Match", tags) != nullptr)
		c->if_match = memory_copy(tags, strlen(tags) + 1);
	if (c == nullptr || (x->needs_etag && c->if_match == nullptr) || !call_set_path(c, x->path)) {
		call_destroy(c);
		answer_no_memory(x);
		return;
	}
	// While it waits, the call has copies of the target and of If-Match.
	const size_t n_copied = 2 * strlen(x->request->target) + strlen(tags);
	if (x->caller != nullptr && n_copied > SMALL_HEAD_BYTES)
		exchange_hold_bytes(x, HELD_BODY, x->n_bytes + n_copied);
	c->body = x->body;
	x->body = nullptr;
	c->is_yaml = x->is_yaml;
	if (x->op == x->gateway->session_show && x->sign_on.config != nullptr)
		c->sign_out_url = x->sign_on.config->sign_out_url;
	c->is_behind_proxy = x->gateway->config->trusted_proxies.n > 0;
	c->must_create = !http_request_is_read(x->request) && http_request_field(x->request, "If-None-Match") != nullptr;
	c->wants_reply = true;
	c->wants_gzip = http_accepts(http_request_field(x->request, "Accept-Encoding"), "gzip");
	call_submit(c);
}

// ---- limits ----

static bool check_size(const struct exchange *x, uint64_t n_bytes, struct problem *p)
{
	const uint32_t most = x->op->needs_no_token ? EXCHANGE_SIGN_IN_BYTES : x->gateway->config->limits.body_bytes;
	return n_bytes <= most || problem_set(p, 413, "the body is larger than %u bytes", most);
}

static void move_to_account(struct exchange *x, struct known_caller *caller)
{
	if (x->account != nullptr)
		callers_count_request(&x->gateway->callers, x->account, -1);
	caller_unref(x->caller);
	x->caller = caller_ref(caller);
	x->account = caller != nullptr ? caller->account : &x->gateway->callers.anonymous;
	callers_count_request(&x->gateway->callers, x->account, 1);
}

// Closes spare connections if `n_bytes` more would crowd the gateway. Returns false if it would be crowded even then.
static bool make_room(struct gateway *g, size_t n_bytes)
{
	return !gateway_is_crowded(g, n_bytes) || (http_server_close_spare(g->http) && !gateway_is_crowded(g, n_bytes));
}

static bool check_share(const struct exchange *x, struct problem *p)
{
	const struct gateway_limits *limits = &x->gateway->config->limits;
	// Anonymous callers that stall are displaced by new connections, so only those in the queue count.
	const uint32_t n_open = x->caller != nullptr ? x->account->n_requests : x->account->lane.n_waiting + 1;
	if (n_open > limits->connections / 2)
		return problem_set(p, 429, "a caller may have %u requests and streams open", limits->connections / 2);
	const bool has_many = x->account->lane.class == LANE_OF_OTHERS && n_open > ACCOUNT_FEW_REQUESTS;
	if (!callers_leave_reserve(&x->gateway->callers, x->account, limits->connections) ||
	    (has_many && !make_room(x->gateway, 0))) {
		x->gateway->counters.refused_for_reserve++;
		return problem_set(p, 429, "the gateway's remaining connections are reserved for other callers");
	}
	if (x->caller != nullptr && !token_bucket_take(&x->caller->rate, mono_from_us(gateway_now_ms(x->gateway) * 1000)))
		return problem_set(p, 429, "a token may send %u requests a second", limits->requests_per_s);
	x->request->is_trusted = x->caller != nullptr;
	return exchange_check_room(x, p);
}

// Moves the request to the anonymous account, and refuses it. A refusal that the peer never reads must not count
// against other callers' connections.
static void refuse_admission(struct exchange *x, const struct problem *p, const struct http_answer *extra)
{
	move_to_account(x, nullptr);
	x->request->is_trusted = false;
	answer_problem(x->gateway, x->request, p, extra);
}

static bool refuse_guessing(const struct exchange *x)
{
	struct gateway *g = x->gateway;
	const uint32_t penalty_s =
		x->caller == nullptr ? callers_penalty_s(&g->callers, &x->client, x->token, gateway_now_ms(g)) : 0;
	struct problem p;
	char seconds[16];
	if (penalty_s == 0)
		return false;
	text_format(seconds, sizeof seconds, "%u", penalty_s);
	problem_set(&p, 429, "too many bad tokens or codes have come from this address");
	answer_problem(g, x->request, &p, ANSWER_FIELD("Retry-After", seconds));
	return true;
}

// ---- receiving ----

// Makes room for the whole body, or for the next piece of a chunked body. Returns false if the body has to wait.
static bool reserve_body(struct exchange *x)
{
	struct account *a = x->account;
	const uint64_t n_declared = x->request->declared_bytes;
	const size_t n = n_declared != 0 ? n_declared : http_body_size(x->body) + CHUNK_BYTES;
	const bool has_room =
		x->caller == nullptr || n <= SMALL_BODY_BYTES || a->n_held[HELD_BODY] - x->n_bytes + n <= ACCOUNT_BODIES_BYTES;
	if (a->lane.class == LANE_OF_OTHERS && n > ACCOUNT_SMALL_BYTES && !make_room(x->gateway, n - MIN(n, x->n_bytes)))
		return false;
	if (!has_room && a->uploader == nullptr)
		a->uploader = x;
	if (!has_room && a->uploader != x)
		return false;
	exchange_hold_bytes(x, HELD_BODY, x->caller != nullptr ? n : 0);
	return true;
}

static void set_waiting(struct exchange *x, bool waits)
{
	struct gateway *g = x->gateway;
	if (waits)
		TAILQ_INSERT_TAIL(&g->uploads, x, upload_link);
	else if (x->waits_for_room)
		TAILQ_REMOVE(&g->uploads, x, upload_link);
	g->counters.bodies_waiting += (uint64_t)(waits - x->waits_for_room);
	x->waits_for_room = waits;
}

void exchange_on_body(struct http_request *r, const char *bytes, size_t n)
{
	struct exchange *x = r->user;
	struct problem p;
	if (!check_size(x, http_body_size(x->body) + n, &p) || (x->caller == nullptr && !check_share(x, &p))) {
		answer_problem(x->gateway, r, &p, nullptr);
	} else if (n == 0) {
		if (!refuse_guessing(x))
			run_exchange(x);
	} else if (!http_body_append(&x->body, bytes, n)) {
		answer_no_memory(x);
	} else if (r->declared_bytes == 0 && !reserve_body(x)) {
		http_pause_body(r);
		set_waiting(x, true);
	}
}

static void dispatch_exchange(struct exchange *x)
{
	if (x->is_stream)
		streams_open(x);
	else if (x->request->has_body && !reserve_body(x))
		set_waiting(x, true);
	else if (x->request->has_body)
		http_read_body(x->request);
	else if (x->max_age_ms != 0)
		shared_serve(x, run_exchange);
	else
		run_exchange(x);
}

// Some reads, such as the status, work without a leader, because each manager can verify a token.
static bool may_try_without_leader(const struct exchange *x)
{
	return x->op->is_shared && !x->is_stream && !x->request->has_body;
}

static void on_verified(struct call *c)
{
	struct exchange *x = c->user;
	struct problem p;
	const bool is_new = x->caller == nullptr && c->caller != nullptr;
	x->gateway->counters.sign_on_refusals += c->unproven != nullptr && c->reply.status / 100 == 4;
	if (is_new)
		move_to_account(x, c->caller);
	x->accepts_copy &= c->result != nullptr; // the managers have just failed to show one
	if (c->reply.status >= 500 && may_try_without_leader(x))
		run_exchange(x);
	else if (c->result == nullptr)
		answer_exchange(x, &c->reply, nullptr);
	else if (x->caller == nullptr)
		answer_no_memory(x);
	else if (is_new && !check_share(x, &p))
		refuse_admission(x, &p, nullptr);
	else
		dispatch_exchange(x);
	call_destroy(c);
}

static void verify_token(struct exchange *x)
{
	if (leader_watch_is_leaderless(&x->gateway->leader) && !x->accepts_copy && may_try_without_leader(x)) {
		run_exchange(x);
		return;
	}
	struct call *c = call_create(x, x->gateway->session_show, json_object(), on_verified, x);
	if (c == nullptr) {
		answer_no_memory(x);
		return;
	}
	if (x->caller == nullptr && x->sign_on.config != nullptr)
		c->unproven = &x->sign_on;
	call_submit(c);
}

static uint64_t read_max_age_ms(const struct http_request *r)
{
	const struct span directives = span_of(http_request_field(r, "Cache-Control"));
	struct span value;
	uint64_t seconds = STALE_MAX_S;
	if (!http_find_pair(directives, ',', "max-stale", &value) || (value.n > 0 && !span_parse_number(value, &seconds)))
		return 0;
	return MIN(seconds, STALE_MAX_S) * 1000;
}

// Returns true if a manager may answer from its own copy of the state. A refused caller gets no such answer, because
// the copy may lack a revocation that this gateway has already seen.
static bool accepts_copy(const struct exchange *x)
{
	char list[HTTP_HEAD_MAX_BYTES];
	struct span value;
	if (!http_request_is_read(x->request) || x->is_stream || !leader_watch_is_leaderless(&x->gateway->leader))
		return false;
	if (x->op == &metrics_page_row || (x->caller != nullptr && x->caller->is_refused))
		return false;
	return http_find_pair(span_of(http_request_list(x->request, "Prefer", list)), ',', "copy", &value);
}

static bool read_head(struct exchange *x, struct problem *p)
{
	const struct http_request *r = x->request;
	char if_match[HTTP_HEAD_MAX_BYTES];
	struct vip_reference named;
	const char *range = strcmp(r->method, "PUT") == 0 ? http_request_field(r, "Content-Range") : nullptr;
	// A path with the name of a VIP gets no shared answer, because only its own run checks which VIP it means.
	const bool may_share = x->op->is_shared && !route_read_vip_name(x->path, &named);
	x->is_stream = x->op->is_stream && strcmp(r->method, "GET") == 0 &&
	               http_accepts(http_request_field(r, "Accept"), "text/event-stream");
	x->accepts_copy = accepts_copy(x);
	x->max_age_ms = may_share && !x->accepts_copy ? read_max_age_ms(r) : 0;
	x->args = json_object();
	return check_size(x, r->declared_bytes, p) && arguments_check_range(range, r->declared_bytes, p) &&
	       arguments_read_path(x->op, x->path, x->args, p) &&
	       arguments_read_query(x->op, http_target_query(r->target), x->args, p) &&
	       arguments_read_conditions(x->op, http_request_list(r, "If-Match", if_match),
	                                 http_request_field(r, "If-None-Match"), x->args, &x->needs_etag, p) &&
	       (!r->has_body || arguments_read_format(http_request_field(r, "Content-Type"),
	                                              http_request_field(r, "Content-Encoding"), &x->is_yaml, p));
}

void exchange_begin(struct gateway *g, struct http_request *r, struct span path, const struct operation *op)
{
	char list[HTTP_HEAD_MAX_BYTES];
	struct problem p;
	struct exchange *x = memory_array(1, sizeof *x);
	if (x == nullptr) {
		answer_send(g, r, &(struct reply){ .status = 503 }, nullptr);
		return;
	}
	*x = (struct exchange){ .gateway = g, .request = r, .path = path, .op = op, .began_ms = gateway_now_ms(g) };
	x->client =
		proxies_find_client(&g->config->trusted_proxies, &r->peer, http_request_list(r, "X-Forwarded-For", list));
	r->user = x;
	g->n_exchanges++;
	const struct sender sender = read_sender(x, list);
	const bool may_ask = op->needs_no_token ? sender_check_origin(&sender, &p) : persons_identify(x, &sender, &p);
	move_to_account(x, callers_lookup(&g->callers, x->token));
	if (!may_ask || !check_share(x, &p) || !read_head(x, &p)) {
		refuse_admission(x, &p,
		                 p.status == 401 ? ANSWER_FIELD("WWW-Authenticate", "Bearer realm=\"ananta\"") : nullptr);
		return;
	}
	if (refuse_guessing(x))
		return;
	if (!op->needs_no_token && (x->caller == nullptr || x->is_stream || x->max_age_ms != 0))
		verify_token(x);
	else
		dispatch_exchange(x);
}

void exchange_on_end(struct http_request *r)
{
	struct exchange *x = r->user;
	streams_close(x);
	exchange_hold_bytes(x, HELD_BODY, 0);
	set_waiting(x, false);
	if (x->account->uploader == x)
		x->account->uploader = nullptr;
	callers_count_request(&x->gateway->callers, x->account, -1);
	x->gateway->n_exchanges--;
	caller_unref(x->caller);
	json_decref(x->args);
	http_body_unref(x->body);
	explicit_bzero(x->token, sizeof x->token);
	explicit_bzero(&x->sign_on, sizeof x->sign_on);
	memory_free(x);
}

// Refuses a body that has waited too long for memory. Bodies that wait for each other's memory would otherwise wait for
// ever.
static void give_up_upload(struct exchange *x)
{
	struct problem p;
	set_waiting(x, false);
	x->gateway->counters.refused_for_memory++;
	problem_set(&p, 503, "other requests have left no memory for this body; nothing was changed");
	answer_problem(x->gateway, x->request, &p, nullptr);
}

void exchanges_on_tick(struct gateway *g)
{
	struct exchange *next;
	for (struct exchange *x = LIST_FIRST(&g->pausing); x != nullptr; x = next) {
		next = LIST_NEXT(x, link);
		if (gateway_now_ms(g) < x->resume_ms && g->stop_by_ms == 0)
			continue;
		LIST_REMOVE(x, link);
		call_submit(x->paused);
	}
	for (struct exchange *x = TAILQ_FIRST(&g->uploads); x != nullptr; x = next) {
		next = TAILQ_NEXT(x, upload_link);
		if (reserve_body(x)) {
			set_waiting(x, false);
			http_read_body(x->request);
		} else if (gateway_now_ms(g) - x->began_ms > SCHEDULER_LARGE_WAIT_MS &&
		           gateway_is_crowded(g, x->request->declared_bytes + CHUNK_BYTES)) {
			give_up_upload(x);
		}
	}
}
