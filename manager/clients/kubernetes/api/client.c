#include "manager/clients/kubernetes/api/client.h"

#include <string.h>
#include <sys/queue.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "manager/clients/kubernetes/api/curl_loop.h"
#include "manager/clients/kubernetes/api/transfer.h"

enum { REFRESH_MS = 60000, DEFAULT_PAUSE_MS = 1000, CONNECTION_LIFETIME_S = 3600 };

TAILQ_HEAD(call_list, kube_call);

struct kube_call {
	TAILQ_ENTRY(kube_call) link;
	struct kube_client *client;
	struct kube_request request; // its texts point into `texts`
	const char *body;
	struct kube_transfer transfer;
	CURLcode result;
	bool is_running;
	bool is_streaming; // `on_bytes` has been called
	bool is_done;
	char texts[];
};

struct kube_client {
	uv_timer_t timer;
	struct curl_loop *curl; // NULL once the client is destroyed
	struct kube_access access;
	struct call_list waiting; // urgent calls come first
	struct call_list running;
	uint32_t n_ordinary; // among the running calls
	uint64_t paused_until_ms;
	uint64_t refresh_due_ms;
	uint64_t broken_at_ms; // 0: no request has broken yet
	uint64_t dice;
	struct kube_client_counters counters;
};

static void on_timer(uv_timer_t *timer);

static bool has_room(const struct kube_client *c, const struct kube_call *call)
{
	return call != nullptr && (call->request.is_urgent || c->n_ordinary < KUBE_RUNNING_MAX);
}

static uint64_t pause_ms(const struct kube_client *c, const struct kube_call *call)
{
	const uint64_t now_ms = uv_now(c->timer.loop);
	return call->request.is_urgent || c->paused_until_ms <= now_ms ? 0 : c->paused_until_ms - now_ms;
}

static void schedule_next_call(struct kube_client *c)
{
	const struct kube_call *next = TAILQ_FIRST(&c->waiting);
	if (has_room(c, next))
		uv_timer_start(&c->timer, on_timer, pause_ms(c, next), 0);
}

static void refresh_credentials(struct kube_client *c)
{
	struct error err;
	bool changed;
	c->refresh_due_ms = uv_now(c->timer.loop) + REFRESH_MS;
	if (kube_access_refresh(&c->access, &changed, &err) != 0)
		log_warn("api-credentials-unreadable", "text=\"%s\"", err.text);
	if (changed) {
		c->counters.credential_changes++;
		log_info("api-credentials-changed", "server=%s", c->access.server);
	}
}

static void start_call(struct kube_client *c, struct kube_call *call)
{
	const uint64_t now_ms = uv_now(c->timer.loop);
	if (now_ms >= c->refresh_due_ms)
		refresh_credentials(c);
	TAILQ_REMOVE(&c->waiting, call, link);
	TAILQ_INSERT_TAIL(&c->running, call, link);
	call->is_running = true;
	c->n_ordinary += !call->request.is_urgent;
	c->counters.requests++;
	const long calm_s = (long)((now_ms - c->broken_at_ms) / 1000);
	const long trusted_s = c->broken_at_ms != 0 && calm_s < CONNECTION_LIFETIME_S ? calm_s : CONNECTION_LIFETIME_S;
	if (!kube_transfer_init(&call->transfer, &c->access, &call->request, call->body, trusted_s) ||
	    curl_easy_setopt(call->transfer.easy, CURLOPT_PRIVATE, call) != CURLE_OK ||
	    curl_multi_add_handle(curl_loop_multi(c->curl), call->transfer.easy) != CURLM_OK) {
		call->result = CURLE_FAILED_INIT;
		call->is_done = true;
	}
}

static void note_reply(struct kube_client *c, const struct kube_call *call, const struct kube_reply *reply)
{
	const uint64_t now_ms = uv_now(c->timer.loop);
	c->counters.unanswered += reply->status == 0;
	c->counters.denied += reply->error.code == ERR_DENIED;
	c->counters.throttled += reply->status == 429;
	c->counters.server_errors += reply->status >= 500;
	if (call->result != CURLE_OK)
		c->broken_at_ms = now_ms;
	if (call->result != CURLE_OK || reply->status == 401)
		c->refresh_due_ms = now_ms;
	const uint32_t wait_ms =
		reply->status == 429 && reply->retry_after_ms == 0 ? DEFAULT_PAUSE_MS : reply->retry_after_ms;
	if (!call->request.is_urgent && now_ms + wait_ms > c->paused_until_ms)
		c->paused_until_ms = now_ms + wait_ms;
}

static void finish_call(struct kube_client *c, struct kube_call *call)
{
	const struct kube_request request = call->request;
	struct kube_reply reply;
	kube_transfer_conclude(&call->transfer, call->result, request.on_bytes != nullptr, &reply);
	if (reply.error.code != ERR_OK)
		(void)error_prefix(&reply.error, "%s %.*s: ", request.method, (int)strcspn(request.path, "?"), request.path);
	note_reply(c, call, &reply);
	kube_call_cancel(call);
	if (request.on_reply != nullptr)
		request.on_reply(&reply, request.user);
	json_decref(reply.body);
}

static bool has_bytes(const struct kube_call *call)
{
	return call->request.on_bytes != nullptr && (call->transfer.received.n > 0 || !call->is_streaming) &&
	       kube_transfer_is_accepted(&call->transfer);
}

static void deliver_bytes(struct kube_call *call)
{
	struct kube_transfer *t = &call->transfer;
	call->is_streaming = true;
	const int code = call->request.on_bytes(t->received.bytes, t->received.n, call->request.user, &t->error);
	t->received.n = 0;
	if (code != 0) {
		t->error.code = code;
		call->is_done = true;
	}
}

static struct kube_call *find_ready_call(const struct kube_client *c)
{
	struct kube_call *call = TAILQ_FIRST(&c->running);
	while (call != nullptr && !call->is_done && !has_bytes(call))
		call = TAILQ_NEXT(call, link);
	return call;
}

static void on_progress(void *user)
{
	struct kube_client *c = user;
	int n_left;
	for (const CURLMsg *m; (m = curl_multi_info_read(curl_loop_multi(c->curl), &n_left)) != nullptr;) {
		char *owner = nullptr;
		curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &owner);
		struct kube_call *call = (struct kube_call *)owner;
		call->result = m->data.result;
		call->is_done = true;
	}
	// A callback may cancel any call, so each search starts over.
	for (struct kube_call *call; (call = find_ready_call(c)) != nullptr;) {
		if (has_bytes(call))
			deliver_bytes(call);
		else
			finish_call(c, call);
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct kube_client *c = timer->data;
	while (has_room(c, TAILQ_FIRST(&c->waiting)) && pause_ms(c, TAILQ_FIRST(&c->waiting)) == 0)
		start_call(c, TAILQ_FIRST(&c->waiting));
	schedule_next_call(c);
	on_progress(c);
}

static const char *store_text(char **at, const char *text)
{
	const char *stored = *at;
	*at = mempcpy(*at, text, strlen(text) + 1);
	return stored;
}

struct kube_call *kube_client_send(struct kube_client *client, const struct kube_request *request)
{
	const char *method = request->method != nullptr ? request->method : "GET";
	const char *type = request->content_type != nullptr ? request->content_type : "application/json";
	const size_t n_body = request->body != nullptr ? json_dumpb(request->body, nullptr, 0, JSON_COMPACT) : 0;
	struct kube_call *call =
		memory_array(1, sizeof *call + strlen(method) + strlen(type) + strlen(request->path) + n_body + 4);
	if (call == nullptr || (request->body != nullptr &&
	                        (n_body == 0 || json_dumpb(request->body, call->texts, n_body, JSON_COMPACT) != n_body))) {
		memory_free(call);
		return nullptr;
	}
	char *at = call->texts + n_body + 1;
	call->client = client;
	call->body = n_body > 0 ? call->texts : nullptr;
	call->request = *request;
	call->request.body = nullptr;
	call->request.method = store_text(&at, method);
	call->request.content_type = store_text(&at, type);
	call->request.path = store_text(&at, request->path);
	if (request->is_urgent)
		TAILQ_INSERT_HEAD(&client->waiting, call, link);
	else
		TAILQ_INSERT_TAIL(&client->waiting, call, link);
	schedule_next_call(client);
	return call;
}

void kube_call_cancel(struct kube_call *call)
{
	if (call == nullptr)
		return;
	struct kube_client *c = call->client;
	struct call_list *list = call->is_running ? &c->running : &c->waiting;
	TAILQ_REMOVE(list, call, link);
	c->n_ordinary -= call->is_running && !call->request.is_urgent;
	if (call->transfer.easy != nullptr)
		curl_multi_remove_handle(curl_loop_multi(c->curl), call->transfer.easy);
	schedule_next_call(c);
	kube_transfer_fini(&call->transfer);
	memory_free(call);
}

int kube_client_create(uv_loop_t *loop, struct kube_access *access, struct kube_client **ret_client, struct error *err)
{
	struct kube_client *c = memory_array(1, sizeof *c);
	struct curl_loop *curl = c != nullptr ? curl_loop_create(loop, on_progress, c) : nullptr;
	if (curl == nullptr) {
		memory_free(c);
		kube_access_fini(access);
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	*c = (struct kube_client){
		.timer.data = c, .curl = curl, .access = *access, .dice = hash_mix64(clock_us(CLOCK_REALTIME))
	};
	*access = (struct kube_access){};
	TAILQ_INIT(&c->waiting);
	TAILQ_INIT(&c->running);
	uv_timer_init(loop, &c->timer);
	if (c->access.skips_verification)
		log_warn("api-unverified", "server=%s text=\"insecure-skip-tls-verify is set\"", c->access.server);
	*ret_client = c;
	return 0;
}

static void cancel_all(struct call_list *list)
{
	for (struct kube_call *call = TAILQ_FIRST(list), *next; call != nullptr; call = next) {
		next = TAILQ_NEXT(call, link);
		kube_call_cancel(call);
	}
}

static void on_closed(uv_handle_t *timer)
{
	memory_free(timer->data);
}

void kube_client_destroy(struct kube_client *client)
{
	if (client == nullptr)
		return;
	cancel_all(&client->waiting);
	cancel_all(&client->running);
	curl_loop_destroy(client->curl);
	client->curl = nullptr;
	kube_access_fini(&client->access);
	uv_close((uv_handle_t *)&client->timer, on_closed);
}

uv_loop_t *kube_client_loop(const struct kube_client *client)
{
	return client->timer.loop;
}

const struct kube_client_counters *kube_client_counters(const struct kube_client *client)
{
	return &client->counters;
}

uint64_t kube_client_random(struct kube_client *client)
{
	return hash_mix64(++client->dice);
}
