// A page over HTTP: who gets which answer, how often the page is made, and that nobody keeps others from it.
#include "tests/support/suite.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/clock.h"
#include "manager/clients/http/page_server.h"
#include "manager/clients/http/server.h"
#include "tests/unit/manager/ports.h"

#define GET "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"
enum { LONG_MS = 3600 * 1000, WAIT_MS = 20000 };

static uv_loop_t loop;
static struct page_server *server;
static struct sockaddr_in where;
static uint32_t n_wanted;
static char got[1 << 20];

static void on_wanted(struct page_server *s, void *user)
{
	n_wanted++;
}

static const char *problem;

static const char *find_problem(void *user)
{
	return problem;
}

static void begin_with(uint32_t shared_ms, uint32_t read_ms)
{
	static const struct page_check check = { "/readyz", find_problem };
	struct error err = { 0 };
	struct page_server_config config = {
		.path = "/metrics", .type = "text/plain", .shared_ms = shared_ms, .read_ms = read_ms, .on_wanted = on_wanted
	};
	config.checks = &check;
	config.n_checks = 1;
	find_free_ports(&config.listen.port, 1);
	ck_assert_int_eq(ip_addr_parse("127.0.0.1", &config.listen.addr, &err), 0);
	ck_assert_int_eq(uv_ip4_addr("127.0.0.1", config.listen.port, &where), 0);
	ck_assert_int_eq(uv_loop_init(&loop), 0);
	ck_assert_msg(page_server_create(&loop, &config, &server, &err) == 0, "%s", err.text);
}

static void begin(void)
{
	begin_with(LONG_MS, LONG_MS);
}

static void end(void)
{
	page_server_destroy(server);
	ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static void publish(const char *text)
{
	page_server_publish(server, strdup(text), strlen(text));
}

static int say(const char *text)
{
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert_int_eq(connect(fd, (const struct sockaddr *)&where, sizeof where), 0);
	ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
	return fd;
}

static void run_before(uint64_t deadline_ms)
{
	clock_sleep(1);
	uv_run(&loop, UV_RUN_NOWAIT);
	ck_assert_msg(clock_ms(CLOCK_MONOTONIC) < deadline_ms, "no answer");
}

static void run_until_wanted(uint32_t n)
{
	uint64_t deadline_ms = clock_ms(CLOCK_MONOTONIC) + WAIT_MS;
	while (n_wanted < n)
		run_before(deadline_ms);
}

// What comes until the end of the connection, without the date.
static const char *hear(int fd)
{
	uint64_t deadline_ms = clock_ms(CLOCK_MONOTONIC) + WAIT_MS;
	size_t n = 0;
	for (ssize_t more = 1; more != 0;) {
		run_before(deadline_ms);
		more = recv(fd, got + n, sizeof got - 1 - n, MSG_DONTWAIT);
		if (more < 0 && errno == ECONNRESET) // closed before everything was read that it said
			break;
		ck_assert(more >= 0 || errno == EAGAIN);
		n += more > 0 ? (size_t)more : 0;
	}
	got[n] = '\0';
	char *date = strstr(got, "Date: ");
	if (date != NULL)
		memmove(date, strchr(date, '\n') + 1, strlen(strchr(date, '\n')));
	close(fd);
	return got;
}

#define CHECK_ANSWER(request, status, text)                                                                        \
	do {                                                                                                           \
		const char *answer_ = hear(say(request));                                                                  \
		ck_assert_msg(strstr(answer_, status) != NULL && strstr(answer_, text "\n") != NULL, "%.60s: %s", request, \
		              answer_);                                                                                    \
	} while (0)

START_TEST(one_page_serves_all_who_ask_at_the_same_time_and_soon_after)
{
	begin();
	int first = say(GET);
	int second = say(GET);
	run_until_wanted(1);
	for (int i = 0; i < 10; i++)
		uv_run(&loop, UV_RUN_NOWAIT);
	publish("ananta_up 1\n");
	const char *want =
		"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: 12\r\n\r\nananta_up 1\n";
	ck_assert_str_eq(hear(first), want);
	ck_assert_str_eq(hear(second), want);
	ck_assert_str_eq(hear(say(GET)), want);
	ck_assert_uint_eq(n_wanted, 1);
	end();
}
END_TEST

START_TEST(an_old_page_is_made_anew)
{
	begin_with(0, LONG_MS);
	for (uint32_t i = 1; i <= 3; i++) {
		char text[16];
		(void)text_format(text, sizeof text, "page %u\n", i);
		int fd = say(GET);
		run_until_wanted(i);
		publish(text);
		ck_assert_ptr_nonnull(strstr(hear(fd), text));
	}
	end();
}
END_TEST

START_TEST(every_refusal_says_why)
{
	static char long_one[2 * HTTP_HEAD_MAX_BYTES];
	(void)text_format(long_one, sizeof long_one, "GET /metrics HTTP/1.0\r\nLong: %0*d\r\n\r\n", HTTP_HEAD_MAX_BYTES, 0);
	begin();
	CHECK_ANSWER("GET / HTTP/1.1\r\nHost: x\r\n\r\n", "HTTP/1.1 404 ", "there is only /metrics here");
	CHECK_ANSWER("PUT /metrics HTTP/1.1\r\nHost: x\r\n\r\n",
	             "HTTP/1.1 405 Method Not Allowed\r\nConnection: close\r\nAllow: GET, HEAD\r\n",
	             "only GET and HEAD are allowed");
	CHECK_ANSWER("\x16\x03\x01", "HTTP/1.1 400 ", "this is not an HTTP/1 request; TLS is not spoken here");
	CHECK_ANSWER(long_one, "HTTP/1.1 431 ", "the request is too long");
	ck_assert_uint_eq(n_wanted, 0);
	end();
}
END_TEST

START_TEST(a_head_is_the_answer_without_the_page)
{
	begin();
	int fd = say("HEAD /metrics HTTP/1.1\r\nHost: x\r\n\r\n");
	run_until_wanted(1);
	publish("ananta_up 1\n");
	ck_assert_str_eq(hear(fd),
	                 "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: 12\r\n\r\n");
	end();
}
END_TEST

START_TEST(a_page_that_could_not_be_made_is_tried_again)
{
	begin();
	int fd = say(GET);
	run_until_wanted(1);
	page_server_publish(server, NULL, 0);
	ck_assert_ptr_nonnull(strstr(hear(fd), "HTTP/1.1 503 "));
	fd = say(GET);
	run_until_wanted(2);
	publish("x 1\n");
	ck_assert_ptr_nonnull(strstr(hear(fd), "x 1\n"));
	end();
}
END_TEST

START_TEST(who_says_nothing_makes_room)
{
	int fds[2 * PAGE_VISITORS_MAX];
	begin();
	for (int i = 0; i < 2 * PAGE_VISITORS_MAX; i++)
		fds[i] = say("GET /met");
	int fd = say(GET);
	run_until_wanted(1);
	publish("x 1\n");
	ck_assert_ptr_nonnull(strstr(hear(fd), "x 1\n"));
	ck_assert_str_eq(hear(fds[0]), "");
	for (int i = 1; i < 2 * PAGE_VISITORS_MAX; i++)
		close(fds[i]);
	end();
}
END_TEST

static void trust_and_answer(struct http_request *r, void *user)
{
	r->is_trusted = true;
	n_wanted++;
	http_respond(r, &(struct http_answer){ .status = 204 });
}

// The server beneath the page also keeps the gateway's connections open between requests.
START_TEST(who_says_nothing_displaces_no_trusted_connection)
{
	enum { N_PLACES = 16 };
	struct http_server *http;
	struct http_server_config config = { .listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0),
		                                 .n_connections_max = N_PLACES,
		                                 .request_ms = LONG_MS,
		                                 .send_ms = LONG_MS,
		                                 .handler.on_request = trust_and_answer };
	socklen_t n_where = sizeof where;
	ck_assert(uv_ip4_addr("127.0.0.1", 0, &where) == 0 && uv_loop_init(&loop) == 0);
	ck_assert(bind(config.listener, (struct sockaddr *)&where, n_where) == 0 &&
	          listen(config.listener, 2 * N_PLACES) == 0);
	ck_assert_int_eq(getsockname(config.listener, (struct sockaddr *)&where, &n_where), 0);
	ck_assert_int_eq(http_server_create(&loop, &config, &http, NULL), 0);
	const int trusted = say(GET);
	run_until_wanted(1);
	int silent[N_PLACES];
	for (int i = 0; i < N_PLACES; i++)
		silent[i] = say("GET /met");
	ck_assert_str_eq(hear(silent[0]), "");
	ck_assert_int_eq(write(trusted, GET, strlen(GET)), (ssize_t)strlen(GET));
	run_until_wanted(2);
	close(trusted);
	for (int i = 1; i < N_PLACES; i++)
		close(silent[i]);
	http_server_destroy(http);
	ck_assert(uv_run(&loop, UV_RUN_DEFAULT) == 0 && uv_loop_close(&loop) == 0);
}
END_TEST

START_TEST(who_says_nothing_is_not_waited_for)
{
	begin_with(LONG_MS, 1);
	ck_assert_str_eq(hear(say("GET /met")), "");
	end();
}
END_TEST

START_TEST(visitors_may_leave_at_any_time)
{
	begin();
	int fds[] = { say(""), say("GET /met"), say(GET), say(GET), say(GET) };
	run_until_wanted(1);
	for (int i = 0; i < 4; i++) {
		setsockopt(fds[i], SOL_SOCKET, SO_LINGER, &(struct linger){ .l_onoff = 1 }, sizeof(struct linger)); // by a RST
		close(fds[i]);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	publish("x 1\n");
	ck_assert_ptr_nonnull(strstr(hear(fds[4]), "x 1\n"));
	end();
}
END_TEST

START_TEST(who_has_closed_its_end_still_gets_the_answer)
{
	begin();
	int fd = say(GET);
	ck_assert_int_eq(shutdown(fd, SHUT_WR), 0);
	run_until_wanted(1);
	for (int i = 0; i < 10; i++)
		uv_run(&loop, UV_RUN_NOWAIT);
	publish("x 1\n");
	ck_assert_ptr_nonnull(strstr(hear(fd), "x 1\n"));
	end();
}
END_TEST

START_TEST(a_check_answers_at_once_with_its_problem)
{
	begin();
	CHECK_ANSWER("GET /readyz HTTP/1.0\r\n\r\n", " 200 ", "ok");
	problem = "not yet";
	CHECK_ANSWER("GET /readyz HTTP/1.0\r\n\r\n", " 503 ", "not yet");
	CHECK_ANSWER("PUT /readyz HTTP/1.0\r\n\r\n", " 405 ", "allowed");
	ck_assert_uint_eq(n_wanted, 0);
	end();
}
END_TEST

SUITE_MAIN("pages over HTTP", a_check_answers_at_once_with_its_problem,
           one_page_serves_all_who_ask_at_the_same_time_and_soon_after, an_old_page_is_made_anew,
           every_refusal_says_why, a_head_is_the_answer_without_the_page, a_page_that_could_not_be_made_is_tried_again,
           who_says_nothing_makes_room, who_says_nothing_displaces_no_trusted_connection,
           who_says_nothing_is_not_waited_for, visitors_may_leave_at_any_time,
           who_has_closed_its_end_still_gets_the_answer)
