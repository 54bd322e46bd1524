#include "manager/clients/kubernetes/api/mirror.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "manager/clients/kubernetes/api/answer.h"

enum { DEFAULT_PAGE_ITEMS = 500, DEFAULT_WATCH_S = 20, HEALTHY_AFTER_MS = 500, PATH_BYTES = 1024 };

// The state of one request.
struct attempt {
	struct kube_call *call;
	struct kube_splitter splitter;
	json_t *page; // without its items
	size_t n_items;
	bool is_accepted;
	enum kube_failure failure; // the kind of failure, should the request fail now
	uint32_t retry_after_ms;
};

struct kube_mirror {
	uv_timer_t timer; // for the next request, or until a watch counts as healthy
	struct kube_client *client;
	struct kube_mirror_config config;
	struct kube_follower follower;
	struct attempt attempt;
	bool is_listing; // on_end or on_abort is owed
	bool was_current;
	struct error trouble;
	struct kube_mirror_counters counters;
};

static void send_request(uv_timer_t *timer);

static struct mono_time read_clock(void)
{
	return mono_from_us(clock_us(CLOCK_MONOTONIC));
}

// Reports the follower's decision to the owner.
static void report_progress(struct kube_mirror *m)
{
	if (m->is_listing && m->follower.n_pages == 0) {
		const bool is_complete = m->follower.step == KUBE_STEP_WATCH;
		m->is_listing = false;
		m->counters.lists += is_complete;
		(is_complete ? m->config.on_end : m->config.on_abort)(m->config.user);
	}
	if (m->was_current == m->follower.is_current)
		return;
	m->was_current = m->follower.is_current;
	if (m->was_current) {
		log_info("api-current", "kind=%s version=%s", m->config.kind, m->follower.version);
		m->trouble = (struct error){};
	}
	if (m->config.on_current != nullptr)
		m->config.on_current(m->was_current, m->config.user);
}

static void end_attempt(struct attempt *a)
{
	kube_call_cancel(a->call);
	kube_splitter_fini(&a->splitter);
	json_decref(a->page);
	*a = (struct attempt){};
}

static void schedule_request(struct kube_mirror *m, uint32_t wait_ms)
{
	end_attempt(&m->attempt);
	uv_timer_start(&m->timer, send_request, wait_ms, 0);
	report_progress(m);
}

static void fail_attempt(struct kube_mirror *m, const struct error *err)
{
	const struct attempt *a = &m->attempt;
	const bool is_list = m->follower.step == KUBE_STEP_LIST;
	const uint32_t wait_ms =
		kube_follower_on_failure(&m->follower, a->failure, a->retry_after_ms, kube_client_random(m->client));
	m->counters.list_failures += is_list;
	m->counters.watch_failures += !is_list;
	m->trouble = *err;
	log_event(a->failure == KUBE_FAILURE_GONE ? LOG_INFO : LOG_WARN, is_list ? "api-list-failed" : "api-watch-failed",
	          "kind=%s retry_ms=%u text=\"%s\"", m->config.kind, wait_ms, err->text);
	schedule_request(m, wait_ms);
}

static int check_taken(int code, const json_t *object, struct error *err)
{
	return code == 0 ? 0
	                 : error_set(err, code, "cannot take in \"%s\": %s", kube_answer_metadata(object, "name"),
	                             error_code_name(code));
}

static int take_list_part(struct kube_mirror *m, json_t *object, bool is_item, struct error *err)
{
	if (m->attempt.page != nullptr)
		return error_set(err, ERR_MALFORMED, "the answer goes on after the list");
	if (!is_item) {
		m->attempt.page = json_incref(object);
		return kube_answer_check_page(object, m->config.kind, m->attempt.n_items, err);
	}
	m->attempt.n_items++;
	TRY(kube_answer_check_item(object, err));
	if (!m->is_listing)
		return 0;
	return check_taken(m->config.on_item(object, m->config.user), object, err);
}

// Handles an error event of a watch. Unless it reports throttling, its cause may lie in the events themselves, and then
// only a new list gets past it.
static int take_error(struct attempt *a, const json_t *status, struct error *err)
{
	const json_int_t code = json_integer_value(json_object_get(status, "code"));
	const enum kube_failure failure = kube_answer_failure(code, status);
	a->failure = failure == KUBE_FAILURE_REFUSED && code != 429 ? KUBE_FAILURE_UNUSABLE : failure;
	a->retry_after_ms = kube_answer_retry_ms(
		json_integer_value(json_object_get(json_object_get(status, "details"), "retryAfterSeconds")));
	return error_set(err, ERR_UNAVAILABLE, "the watch ended with error %lld: %s", code,
	                 kube_answer_text(status, "message"));
}

static int take_event(struct kube_mirror *m, const json_t *event, struct error *err)
{
	enum kube_watch_type type;
	json_t *object = json_object_get(event, "object");
	TRY(kube_answer_check_event(event, m->config.kind, &type, err));
	if (type == KUBE_WATCH_ERROR)
		return take_error(&m->attempt, object, err);
	TRY(kube_follower_on_event(&m->follower, kube_answer_metadata(object, "resourceVersion"), err));
	if (type != KUBE_WATCH_BOOKMARK) {
		m->counters.events++;
		TRY(check_taken(m->config.on_event(object, type == KUBE_WATCH_DELETED, m->config.user), object, err));
	}
	report_progress(m);
	return 0;
}

static int take_object(struct kube_mirror *m, const struct kube_split *split, struct error *err)
{
	json_auto_t *object = kube_answer_parse(split->object, err);
	if (object == nullptr)
		return ERR_MALFORMED;
	if (m->follower.step == KUBE_STEP_WATCH)
		return take_event(m, object, err);
	return take_list_part(m, object, split->is_item, err);
}

static void on_healthy(uv_timer_t *timer)
{
	struct kube_mirror *m = timer->data;
	kube_follower_on_watch_healthy(&m->follower);
	report_progress(m);
}

static void on_accepted(struct kube_mirror *m)
{
	m->attempt.is_accepted = true;
	if (m->follower.step == KUBE_STEP_WATCH) {
		m->counters.watches++;
		uv_timer_start(&m->timer, on_healthy, HEALTHY_AFTER_MS, 0);
	} else if (m->follower.step == KUBE_STEP_LIST && !m->is_listing) {
		m->is_listing = true;
		m->config.on_begin(m->config.user);
	}
}

static int on_bytes(const char *bytes, size_t n, void *user, struct error *err)
{
	struct kube_mirror *m = user;
	if (!m->attempt.is_accepted)
		on_accepted(m);
	m->attempt.failure = KUBE_FAILURE_UNUSABLE;
	struct kube_split split;
	for (size_t at = 0; at < n; at += split.n_read) {
		TRY(kube_splitter_read(&m->attempt.splitter, bytes + at, n - at, &split, err));
		if (split.object != nullptr)
			TRY(take_object(m, &split, err));
	}
	m->attempt.failure = KUBE_FAILURE_BROKEN;
	return 0;
}

static int take_end(struct kube_mirror *m, struct error *err)
{
	struct attempt *a = &m->attempt;
	if (a->splitter.depth > 0 || (a->splitter.is_list && a->page == nullptr))
		return error_set(err, ERR_TRUNCATED, "the answer is cut short");
	if (m->follower.step == KUBE_STEP_WATCH)
		return kube_follower_on_watch_end(&m->follower, read_clock(), err);
	a->failure = KUBE_FAILURE_UNUSABLE;
	return kube_follower_on_page(&m->follower, kube_answer_metadata(a->page, "resourceVersion"),
	                             kube_answer_metadata(a->page, "continue"), err);
}

static void on_reply(const struct kube_reply *reply, void *user)
{
	struct kube_mirror *m = user;
	struct error err = reply->error;
	m->attempt.call = nullptr;
	if (reply->status != 0 && !m->attempt.is_accepted) {
		m->attempt.failure = kube_answer_failure(reply->status, reply->body);
		m->attempt.retry_after_ms = reply->retry_after_ms;
	}
	if (err.code == ERR_OK && take_end(m, &err) == 0)
		schedule_request(m, 0);
	else
		fail_attempt(m, &err);
}

static void send_request(uv_timer_t *timer)
{
	struct kube_mirror *m = timer->data;
	struct kube_query query;
	char path[PATH_BYTES + KUBE_QUERY_BYTES];
	kube_follower_ask(&m->follower, read_clock(), kube_client_random(m->client), &query);
	text_format(path, sizeof path, "%s%c%s", m->config.path, strchr(m->config.path, '?') != nullptr ? '&' : '?',
	            query.text);
	const struct kube_request request = {
		.path = path,
		.timeout_ms = query.timeout_ms,
		.silence_s = query.silence_s,
		.is_urgent = true,
		.on_bytes = on_bytes,
		.on_reply = on_reply,
		.user = m,
	};
	m->attempt.splitter.is_list = m->follower.step != KUBE_STEP_WATCH;
	m->attempt.failure = KUBE_FAILURE_BROKEN;
	m->attempt.call = kube_client_send(m->client, &request);
	if (m->attempt.call == nullptr)
		fail_attempt(m, &(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
}

struct kube_mirror *kube_mirror_create(struct kube_client *client, const struct kube_mirror_config *config)
{
	struct kube_mirror *m = memory_array(1, sizeof *m);
	if (m == nullptr)
		return nullptr;
	*m = (struct kube_mirror){ .timer.data = m, .client = client, .config = *config };
	m->follower.page_items = config->page_items != 0 ? config->page_items : DEFAULT_PAGE_ITEMS;
	m->follower.watch_s = config->watch_s != 0 ? config->watch_s : DEFAULT_WATCH_S;
	uv_timer_init(kube_client_loop(client), &m->timer);
	uv_timer_start(&m->timer, send_request, 0, 0);
	return m;
}

static void on_closed(uv_handle_t *timer)
{
	memory_free(timer->data);
}

void kube_mirror_destroy(struct kube_mirror *mirror)
{
	if (mirror == nullptr)
		return;
	end_attempt(&mirror->attempt);
	uv_close((uv_handle_t *)&mirror->timer, on_closed);
}

void kube_mirror_restart(struct kube_mirror *mirror)
{
	kube_follower_restart(&mirror->follower);
	schedule_request(mirror, 0);
}

bool kube_mirror_is_current(const struct kube_mirror *mirror)
{
	return mirror->follower.is_current;
}

const char *kube_mirror_trouble(const struct kube_mirror *mirror)
{
	return mirror->trouble.text;
}

const struct kube_mirror_counters *kube_mirror_counters(const struct kube_mirror *mirror)
{
	return &mirror->counters;
}
