#include "tests/unit/manager/clients/kubernetes/api/stage.h"

#include <signal.h>
#include <string.h>

#include "common/io/os/log.h"
#include "tests/support/suite.h"

enum { VISITORS_MAX = 256, PATIENCE_MS = 200000 };

struct kube_client *client;
static uv_loop_t loop;
static uv_tcp_t listener;
static uv_timer_t timer;
static struct visitor visitors[VISITORS_MAX];
static uint32_t n_visitors;

static void replace(char *text, char from, char to)
{
	while ((text = strchr(text, from)) != NULL)
		*text = to;
}

static void on_alloc(uv_handle_t *handle, size_t n, uv_buf_t *ret_buf)
{
	struct visitor *v = (struct visitor *)handle;
	*ret_buf = uv_buf_init(v->request + v->n, sizeof v->request - v->n - 1);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct visitor *v = (struct visitor *)stream;
	if (n < 0)
		stage_hang_up(v);
	if (n <= 0)
		return;
	v->n += n;
	v->request[v->n] = '\0';
	replace(v->request, '"', '\'');
	const char *end = strstr(v->request, "\r\n\r\n");
	const char *length = strstr(v->request, "Content-Length:");
	v->is_waiting = end != NULL && (length == NULL || strlen(end + 4) == strtoul(strchr(length, ' '), NULL, 10));
}

static void on_connection(uv_stream_t *server, int status)
{
	ck_assert_uint_lt(n_visitors, VISITORS_MAX);
	struct visitor *v = &visitors[n_visitors++];
	uv_tcp_init(&loop, &v->tcp);
	ck_assert_int_eq(uv_accept(server, (uv_stream_t *)&v->tcp), 0);
	uv_tcp_nodelay(&v->tcp, 1);
	uv_read_start((uv_stream_t *)&v->tcp, on_alloc, on_read);
}

void stage_open(const char *token_file)
{
	struct sockaddr_in addr = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	struct kube_access access = { .credentials[KUBE_TOKEN].path = token_file != NULL ? strdup(token_file) : NULL };
	signal(SIGPIPE, SIG_IGN);
	log_set_level(LOG_ERROR);
	uv_loop_init(&loop);
	uv_timer_init(&loop, &timer);
	uv_tcp_init(&loop, &listener);
	ck_assert_int_eq(uv_tcp_bind(&listener, (struct sockaddr *)&addr, 0), 0);
	ck_assert_int_eq(uv_listen((uv_stream_t *)&listener, VISITORS_MAX, on_connection), 0);
	uv_tcp_getsockname(&listener, (struct sockaddr *)&addr, &(int){ sizeof addr });
	ck_assert_int_gt(asprintf(&access.server, "http://127.0.0.1:%u", ntohs(addr.sin_port)), 0);
	ck_assert_int_eq(kube_client_create(&loop, &access, &client, NULL), 0);
}

void stage_close(void)
{
	kube_client_destroy(client);
	for (uint32_t i = 0; i < n_visitors; i++)
		stage_hang_up(&visitors[i]);
	uv_close((uv_handle_t *)&listener, NULL);
	uv_close((uv_handle_t *)&timer, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	memset(visitors, 0, n_visitors * sizeof *visitors);
	n_visitors = 0;
}

uint64_t stage_now_ms(void)
{
	return uv_now(&loop);
}

static void on_timer(uv_timer_t *t)
{
	uv_stop(&loop);
}

void stage_run(uint64_t ms)
{
	uv_update_time(&loop);
	uv_timer_start(&timer, on_timer, ms, 0);
	uv_run(&loop, UV_RUN_DEFAULT);
}

uint32_t stage_count_waiting(void)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < n_visitors; i++)
		n += visitors[i].is_waiting;
	return n;
}

struct visitor *stage_expect(const char *part)
{
	uv_timer_start(&timer, on_timer, PATIENCE_MS, 0);
	while (stage_count_waiting() == 0) {
		ck_assert_msg(uv_is_active((uv_handle_t *)&timer), "no request came with %s", part);
		uv_run(&loop, UV_RUN_ONCE);
	}
	struct visitor *v = visitors;
	while (!v->is_waiting)
		v++;
	v->is_waiting = false;
	v->n = 0;
	ck_assert_msg(strstr(v->request, part) != NULL, "expected %s in %s", part, v->request);
	return v;
}

void stage_write(struct visitor *v, const char *text)
{
	const uv_buf_t buf = { .base = strdup(text), .len = strlen(text) };
	replace(buf.base, '\'', '"');
	const int n = uv_try_write((uv_stream_t *)&v->tcp, &buf, 1);
	free(buf.base);
	ck_assert_int_eq(n, buf.len);
}

void stage_hang_up(struct visitor *v)
{
	if (!v->has_left)
		uv_close((uv_handle_t *)&v->tcp, NULL);
	v->has_left = true;
	v->is_waiting = false;
}

void stage_answer(struct visitor *v, const char *status, const char *body)
{
	char text[4096];
	snprintf(text, sizeof text, "HTTP/1.1 %s\r\nContent-Length: %zu\r\n\r\n%s", status, strlen(body), body);
	stage_write(v, text);
}

struct visitor *stage_stream(struct visitor *v, const char *text)
{
	stage_write(v, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n");
	stage_write(v, text);
	return v;
}
