// A replica whose disk takes no entries, or that reads slowly: the others neither flood it nor fill its memory.
#include "tests/unit/manager/raft/replicas.h"

#include "common/base/memory.h"
#include "manager/raft/replica_parts.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/ports.h"

// ---- a disk that takes no entries ----

enum { ENTRY_BYTES = 512 << 10, N_ENTRIES = 4, N_HELD_MAX = 64, N_HEARTBEATS = 40, REPEAT_MS = 1000 };

static struct append {
	struct raft_io *io;
	struct raft_io_append *request;
	const struct raft_entry *entries;
	unsigned n;
	raft_io_append_cb on_done;
} held[N_HELD_MAX];

static unsigned n_held;
static bool is_full;
static int (*real_append)(struct raft_io *io, struct raft_io_append *request, const struct raft_entry entries[],
                          unsigned n, raft_io_append_cb on_done);

static int append_when_there_is_room(struct raft_io *io, struct raft_io_append *request,
                                     const struct raft_entry entries[], unsigned n, raft_io_append_cb on_done)
{
	if (!is_full)
		return real_append(io, request, entries, n, on_done);
	ck_assert_uint_lt(n_held, N_HELD_MAX);
	held[n_held++] = (struct append){ io, request, entries, n, on_done };
	return 0;
}

static void make_room(void)
{
	is_full = false;
	for (unsigned i = 0; i < n_held; i++)
		ck_assert_int_eq(real_append(held[i].io, held[i].request, held[i].entries, held[i].n, held[i].on_done), 0);
}

// What the leader says to this follower.
static raft_id full_id;
static unsigned n_messages;
static size_t n_bytes;
static int (*real_send)(struct raft_io *io, struct raft_io_send *request, const struct raft_message *message,
                        raft_io_send_cb on_sent);

static int count_sent(struct raft_io *io, struct raft_io_send *request, const struct raft_message *message,
                      raft_io_send_cb on_sent)
{
	if (message->server_id == full_id && message->type == RAFT_APPEND_ENTRIES) {
		n_messages++;
		for (unsigned i = 0; i < message->append_entries.n_entries; i++)
			n_bytes += message->append_entries.entries[i].buf.len;
	}
	return real_send(io, request, message, on_sent);
}

START_TEST(large_entries_are_not_repeated_with_each_heartbeat_while_a_disk_takes_none)
{
	static uint8_t bytes[ENTRY_BYTES] = { 1 };
	struct error err = { 0 };
	begin();
	for (unsigned i = 0; i < N; i++)
		start(i);
	RUN_UNTIL(leader() != NULL);
	struct test_replica *from = leader();
	struct test_replica *full = &members[(from - members + 1) % N];
	ck_assert_uint_eq(propose(from, 1).version, 1);
	RUN_UNTIL(all_have_applied(1));
	stop((unsigned)(full - members));
	for (unsigned i = 0; i < N_ENTRIES; i++) {
		struct outcome o = { 0 };
		ck_assert_int_eq(replica_propose(from->replica, bytes, sizeof bytes, on_result, &o, &err), 0);
		RUN_UNTIL(o.is_done);
		ck_assert_int_eq(o.code, 0); // the others have it
	}
	start((unsigned)(full - members)); // it says that it lacks them, and from then on that it has no more yet
	real_append = full->replica->io.append;
	full->replica->io.append = append_when_there_is_room;
	is_full = true;
	RUN_UNTIL(n_held > 0);
	full_id = (raft_id)(full - members) + 1;
	real_send = from->replica->repeat_guard.send;
	from->replica->repeat_guard.send = count_sent;
	uint64_t began_ms = uv_now(&loop);
	RUN_UNTIL(n_messages >= N_HEARTBEATS);
	ck_assert_uint_le(n_bytes / (N_ENTRIES * ENTRY_BYTES), 1 + (uv_now(&loop) - began_ms) / REPEAT_MS);
	make_room();
	RUN_UNTIL(full->replica->raft.last_stored == from->replica->raft.last_stored);
	ck_assert(all_have_applied(1 + N_ENTRIES));
	end();
}
END_TEST

// ---- a library that reads slowly ----

enum { MESSAGE_BYTES = 1 << 20, N_SENT = 64 };

static struct transport transports[2];
static uv_stream_t *streams[2]; // of who connects, and of who accepts
static size_t n_read;
static unsigned n_written;
static unsigned n_closed;

static void on_connected(struct raft_uv_connect *request, struct uv_stream_s *stream, int status)
{
	ck_assert_int_eq(status, 0);
	streams[0] = stream;
}

static void on_accepted(struct raft_uv_transport *t, raft_id id, const char *address, struct uv_stream_s *stream)
{
	streams[1] = stream;
}

static void on_message_written(uv_write_t *request, int status)
{
	n_written += status == 0;
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
	static char bytes[65536];
	*buf = uv_buf_init(bytes, sizeof bytes);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	ck_assert_int_gt(n, 0);
	n_read += (size_t)n;
}

static void on_stream_closed(uv_handle_t *handle)
{
	raft_free(handle);
}

static void on_transport_closed(struct raft_uv_transport *t)
{
	n_closed++;
}

// Turns of the loop until nothing moves for a while that is longer than a silent peer is borne with.
static void run_until_it_rests(void)
{
	uint64_t moved_ms = uv_now(&loop);
	deadline.data = "the writes come to rest";
	uv_timer_start(&deadline, on_deadline, WAIT_MS, 0);
	for (unsigned before = n_written; uv_now(&loop) - moved_ms < 2 * TRANSPORT_DEAD_MS; before = n_written) {
		uv_run(&loop, UV_RUN_ONCE);
		if (n_written != before)
			moved_ms = uv_now(&loop);
	}
	uv_timer_stop(&deadline);
}

START_TEST(who_reads_slowly_is_waited_for)
{
	static char message[MESSAGE_BYTES];
	static uv_write_t writes[N_SENT];
	struct raft_uv_connect request;
	struct credentials *credentials[2];
	begin();
	for (unsigned i = 0; i < 2; i++) {
		credentials[i] = test_credentials(i == 0 ? "manager/1" : "manager/2");
		transport_init(&transports[i], &loop, credentials[i]);
		ck_assert_int_eq(transports[i].raft.init(&transports[i].raft, i + 1, members[i].address), 0);
		ck_assert_int_eq(transports[i].raft.listen(&transports[i].raft, on_accepted), 0);
	}
	ck_assert_int_eq(transports[0].raft.connect(&transports[0].raft, &request, 2, members[1].address, on_connected), 0);
	RUN_UNTIL(streams[0] != NULL && streams[1] != NULL);
	for (unsigned i = 0; i < N_SENT; i++) {
		uv_buf_t buf = uv_buf_init(message, sizeof message);
		ck_assert_int_eq(uv_write(&writes[i], streams[0], &buf, 1, on_message_written), 0);
	}
	run_until_it_rests();
	ck_assert_uint_gt(n_written, 0);
	ck_assert_uint_lt(n_written, N_SENT / 2); // what both sides' queues hold, and the kernel's
	ck_assert_int_eq(uv_read_start(streams[1], on_alloc, on_read), 0);
	RUN_UNTIL(n_read == (size_t)N_SENT * MESSAGE_BYTES); // by the same connection: it was not taken for dead
	for (unsigned i = 0; i < 2; i++) {
		uv_close((uv_handle_t *)streams[i], on_stream_closed);
		transports[i].raft.close(&transports[i].raft, on_transport_closed);
	}
	RUN_UNTIL(n_closed == 2);
	for (unsigned i = 0; i < 2; i++) {
		transport_fini(&transports[i]);
		credentials_unref(credentials[i]);
	}
	end();
}
END_TEST

SUITE_MAIN("slow_follower", large_entries_are_not_repeated_with_each_heartbeat_while_a_disk_takes_none,
           who_reads_slowly_is_waited_for)
