#include "manager/clients/http/page_server.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "manager/clients/http/server.h"
#include "manager/clients/http/syntax.h"

enum { SEND_MS = 15000 };

struct page_server {
	struct page_server_config config;
	uv_loop_t *loop;
	struct http_server *http;
	struct http_body *page; // the last one; NULL: there is none, or it could not be made
	uint64_t published_ms;
	uint32_t n_waiting;
	struct http_request *waiting[PAGE_VISITORS_MAX];
};

static void send_body(struct http_request *r, unsigned status, const char *type, struct http_body *body)
{
	struct http_answer a = { .status = status, .body = body };
	http_answer_add(&a, "Allow", status == 405 ? "GET, HEAD" : nullptr);
	http_answer_add(&a, "Content-Type", type);
	http_answer_add(&a, "Connection", "close");
	http_respond(r, &a);
}

static void send_text(struct http_request *r, unsigned status, const char *text)
{
	struct http_body *body = nullptr;
	if (http_body_append(&body, text, strlen(text)))
		(void)http_body_append(&body, "\n", 1);
	send_body(r, status, "text/plain; charset=utf-8", body);
	http_body_unref(body);
}

static void send_page(const struct page_server *s, struct http_request *r)
{
	r->is_trusted = true; // new connections must not cut a large page short
	if (s->page != nullptr)
		send_body(r, 200, s->config.type, s->page);
	else
		send_text(r, 503, "out of memory");
}

void page_server_publish(struct page_server *s, char *bytes, size_t n)
{
	http_body_unref(s->page);
	s->page = http_body_take(bytes, n);
	uv_update_time(s->loop);
	s->published_ms = uv_now(s->loop);
	while (s->n_waiting > 0)
		send_page(s, s->waiting[--s->n_waiting]);
}

static void want_page(struct page_server *s, struct http_request *r)
{
	if (s->page != nullptr && uv_now(s->loop) - s->published_ms < s->config.shared_ms) {
		send_page(s, r);
		return;
	}
	s->waiting[s->n_waiting++] = r;
	if (s->n_waiting == 1)
		s->config.on_wanted(s, s->config.user);
}

static const struct page_check *find_check(const struct page_server *s, struct span path)
{
	for (uint32_t i = 0; i < s->config.n_checks; i++)
		if (span_equals(path, s->config.checks[i].path))
			return &s->config.checks[i];
	return nullptr;
}

static void on_request(struct http_request *r, void *user)
{
	struct page_server *s = user;
	const struct span path = http_target_path(r->target);
	const struct page_check *check = find_check(s, path);
	if (check == nullptr && !span_equals(path, s->config.path)) {
		char text[128];
		text_format(text, sizeof text, "there is only %s here", s->config.path);
		send_text(r, 404, text);
	} else if (!http_request_is_read(r)) {
		send_text(r, 405, "only GET and HEAD are allowed");
	} else if (check != nullptr) {
		const char *problem = check->find_problem(s->config.user);
		send_text(r, problem == nullptr ? 200 : 503, problem == nullptr ? "ok" : problem);
	} else {
		want_page(s, r);
	}
}

static void on_refusal(struct http_request *r, unsigned status, const char *why, void *user)
{
	if (status != 408)
		send_text(r, status, why);
}

void page_server_destroy(struct page_server *s)
{
	if (s == nullptr)
		return;
	http_server_destroy(s->http);
	http_body_unref(s->page);
	memory_free(s);
}

int page_server_create(uv_loop_t *loop, const struct page_server_config *config, struct page_server **ret_server,
                       struct error *err)
{
	SCOPED_MEMORY struct page_server *s = memory_array(1, sizeof *s);
	if (s == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	s->config = *config;
	s->loop = loop;
	struct http_server_config http = { .n_connections_max = PAGE_VISITORS_MAX,
		                               .request_ms = config->read_ms,
		                               .send_ms = SEND_MS,
		                               .handler = { .on_request = on_request, .on_refusal = on_refusal },
		                               .user = s };
	TRY(http_listen_open(&config->listen, &http.listener, err));
	TRY(http_server_create(loop, &http, &s->http, err));
	*ret_server = TAKE(s);
	return 0;
}
