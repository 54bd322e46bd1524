// The control thread's part in a list of connections. Two fixtures are the shards of its data plane.
#include "hostagent/io/connection_lister.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

static struct agent_fixture shards[2];
static struct connection_lister lister;
static uv_loop_t loop;
static uint32_t n_replies;
static struct connections_reply last; // without its items

uint32_t data_plane_shards(const struct data_plane *dp)
{
	return 2;
}

bool data_plane_run(struct data_plane *dp, uint32_t shard, void (*work)(struct agent *a, void *arg), void *arg)
{
	work(&shards[shard].agent, arg);
	return true;
}

static int note_reply(const struct message *m, void *user)
{
	n_replies++;
	last = m->connections;
	return 0;
}

static void begin(void)
{
	for (uint16_t i = 0; i < 2; i++) {
		const struct test_tuple t = { .src = "198.51.100.7", .dst = "203.0.113.10", .src_port = 1 + i, .dst_port = 80 };
		const struct test_frame syn = test_tcp(&t, TCP_SYN, NULL, 0);
		struct test_frame frame = fixture_encapsulate("10.0.0.31", "10.1.1.11", &syn);
		fixture_init(&shards[i], 64);
		ck_assert_int_eq(fixture_inbound(&shards[i], &frame).verdict, AGENT_TO_VM);
	}
	lister = (struct connection_lister){ .send = note_reply };
	n_replies = 0;
	uv_loop_init(&loop);
	uv_timer_init(&loop, &lister.timer);
}

static void end(void)
{
	uv_close((uv_handle_t *)&lister.timer, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	fixture_fini(&shards[0]);
	fixture_fini(&shards[1]);
}

START_TEST(a_list_covers_all_shards_and_then_the_timer_stops)
{
	begin();
	connection_lister_begin(&lister, &(struct connections_request){ .id = 7, .limit = 1 });
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert(n_replies == 1 && last.id == 7 && last.n_items == 1 && last.n_left_out == 1);
	end();
}

START_TEST(a_request_beyond_the_limit_fails_and_a_cancelled_one_gets_no_reply)
{
	begin();
	for (uint64_t id = 1; id <= LISTER_REQUESTS_MAX + 1; id++)
		connection_lister_begin(&lister, &(struct connections_request){ .id = id });
	ck_assert(n_replies == 1 && last.id == LISTER_REQUESTS_MAX + 1 && last.failure[0] != '\0');
	connection_lister_cancel(&lister, 3);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_uint_eq(n_replies, LISTER_REQUESTS_MAX);
	connection_lister_begin(&lister, &(struct connections_request){ .id = 1 });
	connection_lister_cancel(&lister, 0);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_uint_eq(n_replies, LISTER_REQUESTS_MAX);
	end();
}

SUITE_MAIN("connection lister", a_list_covers_all_shards_and_then_the_timer_stops,
           a_request_beyond_the_limit_fails_and_a_cancelled_one_gets_no_reply)
