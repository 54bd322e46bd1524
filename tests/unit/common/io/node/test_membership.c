// A node without a leader asks the muxes whether it is still a member. Each node has a loopback address of its own.
#include "tests/support/suite.h"

#include <poll.h>
#include <unistd.h>

#include "common/io/node/membership_socket.h"
#include "common/io/os/socket_address.h"
#include "tests/support/vip_builder.h"
#include "tests/unit/common/dpdk/netns.h"

#define CLUSTER_ID 77
#define VERSION 12

static struct store store;

static void put(struct change c, bool is_revoked)
{
	c.node.is_revoked = is_revoked;
	ck_assert_int_eq(store_apply(&store, &c), 0);
}

static void make_store(void)
{
	store_init(&store);
	put(test_put_node(OBJECT_MUX, "mux1", "127.0.0.31"), false);
	put(test_put_node(OBJECT_MUX, "mux2", "127.0.0.32"), true);
	put(test_put_node(OBJECT_HOST, "host1", "127.0.0.101"), false);
	put(test_put_node(OBJECT_HOST, "host2", "127.0.0.102"), true);
	store.cluster.cluster_id = CLUSTER_ID;
	store.version = VERSION;
}

START_TEST(only_a_node_that_is_no_member_is_denied)
{
	static const struct {
		const char *what;
		const char *name;
		const char *addr;
		uint64_t cluster_id;
		bool is_mux;
		bool is_denied;
	} rows[] = {
		{ "a mux", "mux1", "127.0.0.31", CLUSTER_ID, true, false },
		{ "a host", "host1", "127.0.0.101", CLUSTER_ID, false, false },
		{ "a revoked mux", "mux2", "127.0.0.32", CLUSTER_ID, true, true },
		{ "a revoked host", "host2", "127.0.0.102", CLUSTER_ID, false, true },
		{ "a removed mux", "mux3", "127.0.0.33", CLUSTER_ID, true, true },
		{ "a removed mux on a machine that is still a host", "host1", "127.0.0.101", CLUSTER_ID, true, true },
		{ "a mux whose name has gone to another address", "mux1", "127.0.0.39", CLUSTER_ID, true, true },
		{ "a mux whose address has gone to another name", "mux9", "127.0.0.31", CLUSTER_ID, true, true },
		{ "a mux of another cluster", "mux3", "127.0.0.33", CLUSTER_ID + 1, true, false },
	};
	make_store();
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct membership_message m = { .is_mux = rows[i].is_mux,
			                            .cluster_id = rows[i].cluster_id,
			                            .addr = test_addr(rows[i].addr) };
		(void)text_copy(m.name, sizeof m.name, rows[i].name);
		ck_assert_msg(membership_deny(&store, &m) == rows[i].is_denied, "%s", rows[i].what);
		ck_assert_uint_eq(m.version, rows[i].is_denied ? VERSION : 0);
		ck_assert_msg(!membership_deny(&store, &m), "a denial is not answered: %s", rows[i].what);
	}
	store_fini(&store);
}
END_TEST

// ---- over sockets ----

static uv_loop_t loop;
static struct node_config node = { .name = "mux3" };
static uint64_t denied_versions; // their sum

static void note_denial(const char *source, uint64_t version, void *user)
{
	ck_assert_str_eq(source, "127.0.0.31");
	denied_versions += version;
}

static int open_peer(const char *address)
{
	const struct ip_addr addr = test_addr(address);
	const struct sockaddr_storage own = socket_address_of(&addr, MEMBERSHIP_PORT);
	const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	ck_assert_int_eq(bind(fd, (const struct sockaddr *)&own, sizeof own), 0);
	return fd;
}

static void send_to_node(int fd, struct membership_message m)
{
	uint8_t bytes[MEMBERSHIP_BYTES];
	const struct sockaddr_storage to = socket_address_of(&node.address.addr, MEMBERSHIP_PORT);
	membership_encode(&m, bytes);
	ck_assert_int_eq(sendto(fd, bytes, sizeof bytes, 0, (const struct sockaddr *)&to, sizeof to), sizeof bytes);
}

// Runs the node until it has sent a query or a denial to this socket.
static struct membership_message receive(int fd, bool is_denial)
{
	uint8_t bytes[MEMBERSHIP_BYTES];
	struct membership_message m;
	do {
		while (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, 1) == 0)
			uv_run(&loop, UV_RUN_NOWAIT);
		ck_assert_int_eq(recv(fd, bytes, sizeof bytes, 0), sizeof bytes);
		ck_assert(membership_decode(bytes, sizeof bytes, &m));
	} while (m.is_denial != is_denial);
	return m;
}

// The node's answer to this query shows that it has read all earlier datagrams.
static void flush_node(int fd)
{
	send_to_node(fd, (struct membership_message){ .cluster_id = CLUSTER_ID, .nonce = 5, .name = "host9" });
	const struct membership_message denial = receive(fd, true);
	ck_assert_uint_eq(denial.nonce, 5);
	ck_assert_uint_eq(denial.version, VERSION);
}

static const struct store *get_store(void *user)
{
	return &store;
}

START_TEST(a_denial_counts_only_from_a_known_mux_and_for_an_open_query)
{
	struct membership_socket *s;
	const struct membership_socket_parts parts = {
		.node = &node, .is_mux = true, .longest_pause_ms = 1000, .get_store = get_store, .on_denial = note_denial
	};
	if (!netns_enter())
		SKIP_TEST("it needs a network namespace");
	netns_run("ip link set lo up");
	make_store();
	node.address = (struct ip_prefix){ test_addr("127.0.0.33"), 8 };
	const int member = open_peer("127.0.0.31");
	const int revoked = open_peer("127.0.0.32");
	ck_assert_int_eq(uv_loop_init(&loop), 0);
	ck_assert_int_eq(membership_socket_create(&loop, &parts, &s, NULL), 0);
	membership_socket_learn(s, &store);
	membership_socket_start_asking(s, 0);
	struct membership_message denial = receive(member, false);
	ck_assert(membership_deny(&store, &denial));
	struct membership_message stale = denial;
	stale.nonce++;

	send_to_node(member, stale);
	send_to_node(revoked, denial);
	flush_node(member);
	ck_assert_uint_eq(denied_versions, 0);
	send_to_node(member, denial);
	flush_node(member);
	ck_assert_uint_eq(denied_versions, VERSION);
	membership_socket_stop_asking(s);
	stale.nonce = 0;
	send_to_node(member, denial);
	send_to_node(member, stale);
	flush_node(member);
	ck_assert_uint_eq(denied_versions, VERSION);
	ck_assert_uint_eq(membership_socket_denials_sent(s), 3);

	membership_socket_destroy(s);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	close(member);
	close(revoked);
	store_fini(&store);
}
END_TEST

SUITE_MAIN("membership", only_a_node_that_is_no_member_is_denied,
           a_denial_counts_only_from_a_known_mux_and_for_an_open_query)
