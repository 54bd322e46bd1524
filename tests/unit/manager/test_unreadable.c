// What no manager can read: in a message, where it is refused; in a log that version 0.1.0 wrote, where all pass it over alike.
#include "tests/support/suite.h"

#include <signal.h>
#include <string.h>
#include <sys/wait.h>

#include "common/base/memory.h"
#include "common/model/schema.h"
#include "common/wire/changes.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/manager/written_log.h"

enum { N = 3, BYTES_MAX = 256 };

static struct cluster cluster;
static uv_loop_t loop;

static void begin(void)
{
	cluster_begin(&cluster, N);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	uv_loop_init(&loop);
}

static void end(void)
{
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}

// ---- a message ----

struct bytes {
	size_t n;
	uint8_t data[BYTES_MAX];
};

static void put_field(struct bytes *b, uint32_t number, const void *data, size_t n)
{
	uint32_t key = number << 3 | 2;
	ck_assert(n < 0x80 && b->n + n + 3 <= BYTES_MAX);
	if (key >= 0x80)
		b->data[b->n++] = (uint8_t)(key | 0x80);
	b->data[b->n++] = (uint8_t)(key >= 0x80 ? key >> 7 : key);
	b->data[b->n++] = (uint8_t)n;
	memcpy(b->data + b->n, data, n);
	b->n += n;
}

// Attaches a VM, with one field more than managers know: of the number 0, its key in two bytes.
static struct bytes attach_with_field_0(void)
{
	struct bytes dip = { 0 }, change = { 0 }, request = { 0 };
	struct bytes envelope = { .n = 2, .data = { 0x08, 7 } }; // request_id
	put_field(&dip, 1, (uint8_t[]){ 10, 1, 1, 78 }, 4);
	put_field(&dip, 2, "host1", 5);
	put_field(&dip, 3, "if1", 3);
	put_field(&dip, 4, "vm9", 3);
	put_field(&dip, 5, (uint8_t[]){ 2, 0, 0, 0, 0, 78 }, 6);
	memcpy(dip.data + dip.n,
	       "\x85\x00"
	       "abcd",
	       6);
	dip.n += 6;
	put_field(&change, 5, dip.data, dip.n);
	put_field(&request, 1, change.data, change.n);
	put_field(&envelope, 19, request.data, request.n);
	return envelope;
}

struct talk {
	struct bytes message;
	struct error answer;
	uint64_t answered_id;
	bool is_closed;
};

static void on_open(struct conn *c, void *user)
{
	const struct talk *t = user;
	ck_assert_int_eq(conn_send_bytes(c, t->message.data, t->message.n), 0);
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	struct talk *t = user;
	(void)c;
	ck_assert_int_eq(m->type, MESSAGE_ERROR);
	t->answer = m->error;
	t->answered_id = m->request_id;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	(void)c;
	(void)reason;
	((struct talk *)user)->is_closed = true;
}

static struct talk send_to(uint32_t manager, struct credentials *who, struct bytes message)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	struct talk t = { .message = message };
	struct conn_config config = {
		.address = cluster.managers[manager].api, .credentials = who, .handler = &handler, .user = &t
	};
	struct conn *c;
	uv_update_time(&loop); // it did not run while the test waited for managers
	ck_assert_int_eq(conn_connect(&loop, &config, &c, NULL), 0);
	RUN_UNTIL(&loop, t.is_closed);
	return t;
}

START_TEST(a_message_that_could_not_be_stored_is_refused_and_all_managers_go_on)
{
	begin();
	struct credentials *host = test_credentials("agent/host1");
	for (uint32_t i = 0; i < N; i++) {
		struct talk t = send_to(i, host, attach_with_field_0());
		ck_assert_int_eq(t.answer.code, ERR_MALFORMED);
		ck_assert_ptr_nonnull(strstr(t.answer.text, "a field with the invalid number 0"));
		ck_assert_uint_eq(t.answered_id, 7);
	}
	credentials_unref(host);
	uint64_t version = cluster_must(&cluster, "mux mux1 10.0.0.31");
	for (uint32_t i = 0; i < N; i++) {
		ck_assert_int_eq(waitpid(cluster.managers[i].pid, NULL, WNOHANG), 0); // it runs
		cluster_wait_version(&cluster, i, version);
	}
	CHECK_RUN("ctl cluster status -o json", 0, "\"unreadable_messages\": 1",
	          "refused_role"); // the last one has room too
	CHECK_RUN("until ctl events | grep message-refused; do sleep 0.1; done", 0, "agent/host1",
	          "a field with the invalid number 0");
	CHECK_RUN("ctl dip list", 0, "DIP");
	ck_assert_ptr_null(strstr(ctl_output, "10.1.1.78"));
	end();
}
END_TEST

// A mux that gets what it cannot read says so (common/io/rpc/conn_receive.c) before it closes the connection.
static void on_open_as_mux(struct conn *c, void *user)
{
	struct message subscribe = { .type = MESSAGE_SUBSCRIBE, .schema = SCHEMA_KNOWN };
	(void)user;
	subscribe.subscribe = (struct subscribe){ .role = ROLE_MUX, .node = { .name = "mux1" }, .program_version = "test" };
	subscribe.subscribe.node.addr = addr_of("10.0.0.31");
	ck_assert_int_eq(conn_send(c, &subscribe), 0);
}

static void on_update(struct conn *c, struct message *m, void *user)
{
	struct error why = { 0 };
	(void)user;
	if (m->type != MESSAGE_UPDATE)
		return;
	error_set(&why, ERR_MALFORMED, "a history of 99 generations");
	ck_assert_int_eq(conn_send_error(c, 0, &why), 0);
	conn_close(c);
}

START_TEST(an_update_that_a_mux_cannot_read_is_told_with_its_name)
{
	static const struct conn_handler handler = { .on_open = on_open_as_mux,
		                                         .on_message = on_update,
		                                         .on_close = on_close };
	struct talk t = { 0 };
	struct conn *c;
	begin();
	struct credentials *mux = test_credentials("mux/mux1");
	struct conn_config config = {
		.address = cluster.managers[cluster_leader(&cluster)].api, .credentials = mux, .handler = &handler, .user = &t
	};
	uv_update_time(&loop);
	ck_assert_int_eq(conn_connect(&loop, &config, &c, NULL), 0);
	RUN_UNTIL(&loop, t.is_closed);
	CHECK_RUN("until ctl events | grep update-refused; do sleep 0.1; done", 0, "mux/mux1",
	          "a history of 99 generations");
	CHECK_RUN("ctl cluster status", 0, "unreadable_updates");
	credentials_unref(mux);
	end();
}
END_TEST

// ---- a log of version 0.1.0 ----

START_TEST(an_entry_that_nobody_can_read_is_passed_over_by_all_and_nothing_else_is_lost)
{
	begin();
	cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080");
	for (uint32_t i = 0; i < N; i++)
		cluster_kill(&cluster, i, SIGTERM);
	// As 0.1.0 wrote it: the field of the number 0 with a key of one byte.
	struct entry_bytes entries[] = { entry_of_command("mux mux1 10.0.0.31"), entry_of_command("mux mux2 10.0.0.32"),
		                             entry_of_command("mux mux3 10.0.0.33") };
	memcpy(entries[1].data + entries[1].n,
	       "\x05"
	       "abcd",
	       5);
	entries[1].n += 5;
	written_log_append(&cluster, entries, 3);
	for (uint32_t i = 0; i < N; i++)
		cluster_start(&cluster, i);
	(void)cluster_leader(&cluster);
	uint64_t version = cluster_must(&cluster, "mux mux4 10.0.0.34");
	for (uint32_t i = 0; i < N; i++)
		cluster_wait_version(&cluster, i, version);
	CHECK_RUN("ctl vip list", 0, "203.0.113.10");
	CHECK_RUN("ctl mux list", 0, "mux1", "mux3", "mux4");
	ck_assert_ptr_null(strstr(ctl_output, "mux2"));
	CHECK_RUN("ctl events", 0, "entry-passed-over", "nobody can read it");
	CHECK_RUN("ctl cluster status", 0, "of the log could not be read, and was skipped (1 in all)");
	CHECK_RUN("cat $DIR/log1 $DIR/log2 $DIR/log3 | grep -c event=entry-passed-over", 0, "3");
	CHECK_RUN(
		"until ctl cluster status --digest -o json | grep digest | sort | uniq -c | grep ' 3 '; do sleep 0.1; done", 0,
		"digest");
	// Those that start again come to the same.
	for (uint32_t i = 0; i < N; i++) {
		cluster_kill(&cluster, i, SIGKILL);
		cluster_start(&cluster, i);
		cluster_wait_version(&cluster, i, cluster_must(&cluster, i % 2 == 0 ? "-mux mux4" : "mux mux4 10.0.0.34"));
	}
	end();
}
END_TEST

// The gateway uses one client for the requests of many callers.
START_TEST(a_command_after_an_unreadable_request_is_not_lost_with_the_connection)
{
	struct error err = { 0 };
	static struct ip_addr too_many[QUERY_ADDRS_MAX + 1];
	const struct message request = { .type = MESSAGE_STATE_REQUEST,
		                             .state_request.query = { .kind = OBJECT_VIP,
		                                                      .by = QUERY_KEY,
		                                                      .n_addrs = QUERY_ADDRS_MAX + 1,
		                                                      .addrs = too_many } };
	struct message reply;
	begin();
	const uint64_t before = cluster_must(&cluster, "mux mux1 10.0.0.31");
	ck_assert_int_eq(client_request(cluster.client, &request, MESSAGE_UPDATE, &reply, &err), ERR_MALFORMED);
	ck_assert_uint_gt(cluster_must(&cluster, "mux mux2 10.0.0.32"), before);
	end();
}
END_TEST

SUITE_MAIN("unreadable", a_command_after_an_unreadable_request_is_not_lost_with_the_connection,
           an_update_that_a_mux_cannot_read_is_told_with_its_name,
           a_message_that_could_not_be_stored_is_refused_and_all_managers_go_on,
           an_entry_that_nobody_can_read_is_passed_over_by_all_and_nothing_else_is_lost)
