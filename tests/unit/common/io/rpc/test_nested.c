// A handler may run another event loop, as the manager does for Raft during long work.
#include "tests/support/suite.h"

#include <string.h>

#include "common/io/rpc/conn.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/ports.h"

enum { N_LOOPS = 3, N_FRAMES = 8, FRAME_BYTES = 200 };

// A loop with both ends of one connection.
struct level {
	uv_loop_t loop;
	struct conn_listener *listener;
	struct conn *client;
	bool is_open;
	uint8_t n_received;
};

static struct level levels[N_LOOPS];

static void fill_frame(uint8_t *frame, const struct level *l, uint8_t number)
{
	memset(frame, (int)(l - levels) * N_FRAMES + number, FRAME_BYTES);
	frame[0] = CONN_BYTES_TAG;
}

// All frames are in the socket before the loop runs, so one read returns them.
static void exchange_frames(struct level *l)
{
	uint8_t frame[FRAME_BYTES];
	for (int i = 0; i < N_FRAMES; i++) {
		fill_frame(frame, l, (uint8_t)i);
		ck_assert_int_eq(conn_send_bytes(l->client, frame, sizeof frame), 0);
	}
	while (l->n_received < N_FRAMES)
		uv_run(&l->loop, UV_RUN_ONCE);
}

static void on_bytes(struct conn *c, const uint8_t *bytes, size_t n, void *user)
{
	struct level *l = user;
	uint8_t frame[FRAME_BYTES];
	if (l->n_received == 0 && l + 1 < levels + N_LOOPS)
		exchange_frames(l + 1);
	fill_frame(frame, l, l->n_received++);
	ck_assert(n == FRAME_BYTES - 1 && memcmp(bytes, frame + 1, n) == 0);
}

static void on_open(struct conn *c, void *user)
{
	((struct level *)user)->is_open = true;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	ck_assert_msg(((struct level *)user)->n_received == N_FRAMES, "closed early: %s", reason->text);
}

static const struct conn_handler handler = { .on_open = on_open, .on_bytes = on_bytes, .on_close = on_close };

static void connect_level(struct level *l)
{
	char address[32];
	uint16_t port;
	find_free_ports(&port, 1);
	ck_assert(text_format(address, sizeof address, "127.0.0.1:%u", port));
	const struct conn_listener_config server = {
		.address = address,
		.credentials = test_credentials("manager/1"),
		.handler = &handler,
		.max_conns = 1,
		.on_accept = conn_set_user,
		.user = l,
	};
	const struct conn_config client = {
		.address = address, .credentials = test_credentials("agent/host1"), .handler = &handler, .user = l
	};
	ck_assert_int_eq(uv_loop_init(&l->loop), 0);
	ck_assert_int_eq(conn_listener_create(&l->loop, &server, &l->listener, NULL), 0);
	ck_assert_int_eq(conn_connect(&l->loop, &client, &l->client, NULL), 0);
	while (!l->is_open)
		uv_run(&l->loop, UV_RUN_ONCE);
	credentials_unref(server.credentials);
	credentials_unref(client.credentials);
}

START_TEST(reads_of_an_inner_loop_leave_the_outer_connections_bytes_alone)
{
	for (struct level *l = levels; l < levels + N_LOOPS; l++)
		connect_level(l);
	exchange_frames(levels);
	for (struct level *l = levels; l < levels + N_LOOPS; l++) {
		ck_assert_int_eq(l->n_received, N_FRAMES);
		conn_close(l->client);
		conn_listener_destroy(l->listener);
		uv_run(&l->loop, UV_RUN_DEFAULT);
		ck_assert_int_eq(uv_loop_close(&l->loop), 0);
	}
}
END_TEST

SUITE_MAIN("conn-nested", reads_of_an_inner_loop_leave_the_outer_connections_bytes_alone)
