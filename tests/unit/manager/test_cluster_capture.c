// A capture, from the real anantactl over a real manager to two nodes, whose workers are the test's.
#include "tests/support/suite.h"

#include <string.h>
#include <sys/wait.h>

#include "common/io/node/capture/capture_node.h"
#include "common/packet/headers.h"
#include "tests/support/packet_builder.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define VIP "203.0.113.10"

struct node {
	struct test_node link;
	struct capture_node *capture;
	struct capture_tap *tap; // while a capture is on
	uint32_t n_begun;
};

static struct cluster cluster;
static struct node nodes[2];

// ---- nodes ----

static void set_taps(struct capture_tap *const *taps, void *user)
{
	struct node *n = user;
	n->tap = taps != NULL ? taps[0] : NULL;
	n->n_begun += taps != NULL;
}

static const char *port_name(uint16_t port, void *user)
{
	return "uplink";
}

static int tell(const struct message *m, void *user)
{
	struct node *n = user;
	return manager_link_send(n->link.link, m);
}

static void on_capture(const struct capture_request *request, struct test_node *link)
{
	capture_node_on_request(((struct node *)link)->capture, request);
}

// Packets of the VIP that come to the node at these times, and are dropped.
static void receive(struct node *n, uint64_t first_us, uint64_t step_us, uint32_t n_packets)
{
	static const struct test_tuple t = { .src = "198.51.100.7", .dst = VIP, .src_port = 40000, .dst_port = 80 };
	const struct test_frame f = test_tcp(&t, TCP_SYN, NULL, 0);
	const struct capture_outcome o = { .verdict = CAPTURE_DROPPED, .reason = DROP_ACCESS_DENIED };
	for (uint32_t i = 0; i < n_packets; i++) {
		n->tap->time_us = first_us + i * step_us;
		capture_note(n->tap, 0, f.buf + f.offset, f.len, f.len);
		capture_settle(n->tap, 0, 0, &o);
	}
}

static void begin(uv_loop_t *loop)
{
	static const char *const names[] = { "mux1", "mux2" };
	static const char *const addrs[] = { "10.0.0.31", "10.0.0.32" };
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	uv_loop_init(loop);
	for (uint32_t i = 0; i < 2; i++) {
		struct node *n = &nodes[i];
		const struct capture_node_parts parts = {
			.name = names[i], .n_workers = 1, .set_taps = set_taps, .port_name = port_name, .tell = tell, .user = n
		};
		test_node_begin(&n->link, loop, &cluster, ROLE_MUX, names[i], addrs[i]);
		n->link.on_capture = on_capture;
		ck_assert_int_eq(capture_node_create(loop, &parts, &n->capture), 0);
	}
	RUN_UNTIL(loop, nodes[0].link.n_ups > 0 && nodes[1].link.n_ups > 0);
}

static void end(uv_loop_t *loop)
{
	for (uint32_t i = 0; i < 2; i++) {
		capture_node_destroy(nodes[i].capture);
		test_node_end(&nodes[i].link);
	}
	uv_run(loop, UV_RUN_DEFAULT);
	uv_loop_close(loop);
	cluster_end(&cluster);
}

// ---- commands, while the nodes go on ----

struct command {
	uv_work_t work;
	const char *line;
	int code; // its exit code
	bool is_done;
};

static void run_line(uv_work_t *work)
{
	struct command *c = work->data;
	char line[1024];
	(void)text_format(line, sizeof line, "ctl() { %s \"$@\"; }; { %s; } > $DIR/out 2>&1", ANANTACTL, c->line);
	c->code = WEXITSTATUS(system(line));
}

static void run_ctl(uv_work_t *work)
{
	struct command *c = work->data;
	c->code = ctl_run(c->line);
}

static void on_done(uv_work_t *work, int status)
{
	((struct command *)work->data)->is_done = true;
}

// What it prints goes into a file.
static void start_command(uv_loop_t *loop, struct command *c, const char *line)
{
	*c = (struct command){ .work.data = c, .line = line };
	ck_assert_int_eq(uv_queue_work(loop, &c->work, run_line, on_done), 0);
}

static void expect(uv_loop_t *loop, const char *line, int code, const char *text)
{
	struct command c = { .work.data = &c, .line = line };
	ck_assert_int_eq(uv_queue_work(loop, &c.work, run_ctl, on_done), 0);
	RUN_UNTIL(loop, c.is_done);
	ck_assert_msg(c.code == code && strstr(ctl_output, text) != NULL, "%s: exit %d: %s", line, c.code, ctl_output);
}

// ---- tests ----

START_TEST(packets_of_all_nodes_come_into_one_file_until_each_has_sent_its_share)
{
	uv_loop_t loop;
	struct command command;
	begin(&loop);
	start_command(&loop, &command, "ctl capture --vip " VIP " --seconds 60 --packets 3000 $DIR/trace.pcapng");
	RUN_UNTIL(&loop, nodes[0].tap != NULL && nodes[1].tap != NULL);
	receive(&nodes[0], 2000000, 10, 3100); // more than the share, and than a message takes
	receive(&nodes[1], 2000005, 10, 3000);
	RUN_UNTIL(&loop, command.is_done);
	ck_assert_int_eq(command.code, 0);
	CHECK_RUN("cat $DIR/out", 0, "capturing at 2 muxes and hosts", "mux1     3000     0  packets",
	          "mux2     3000     0  packets", "6000 packets in ");
	CHECK_RUN("until ctl events | grep -q capture-begun; do sleep 0.1; done; ctl events", 0, "capture-begun", VIP,
	          "by operator/test: VIP " VIP "; for 60 s, at 2 muxes and hosts");
	CHECK_RUN("grep -c 'mux2: dropped: access_denied' $DIR/trace.pcapng", 0, "");
	end(&loop);
}
END_TEST

START_TEST(one_capture_is_made_at_a_time_and_ends_with_who_asked)
{
	uv_loop_t loop;
	struct command command;
	begin(&loop);
	start_command(&loop, &command,
	              ANANTACTL " capture --vip " VIP " --seconds 60 $DIR/trace.pcapng & echo $! > $DIR/pid; wait");
	RUN_UNTIL(&loop, nodes[0].tap != NULL && nodes[1].tap != NULL);
	expect(&loop, "ctl capture --vip " VIP " $DIR/other", 1, "operator/test is capturing packets");
	expect(&loop, "ctl capture --vip " VIP " --seconds 300 --packets 1000000 $DIR/other", 1, "is capturing packets");
	expect(&loop, "ctl capture --vip " VIP " --seconds 301 $DIR/other", 2, "1s to 5m");
	expect(&loop, "ctl capture --vip " VIP " --port 53/UDP --seconds 1m --packets 1k $DIR/other", 1, "is capturing");
	expect(&loop, "ctl capture --vip " VIP " --port 53/udp --protocol tcp $DIR/other", 2, "contradicts");
	expect(&loop, "ctl capture --vip " VIP " --packets 1000001 $DIR/other", 2, "1 to 1000000");
	expect(&loop, "ctl capture --port 80 $DIR/other", 2, "--vip, --client or --dip is missing");
	expect(&loop, "ctl capture --vip " VIP " --protocol x $DIR/other", 2, "--protocol: must be tcp, udp");
	expect(&loop, "kill -KILL $(cat $DIR/pid)", 0, "");
	RUN_UNTIL(&loop, nodes[0].tap == NULL && nodes[1].tap == NULL && command.is_done);
	expect(&loop, "ctl capture --vip " VIP " --node mux3 $DIR/other", 1, "no mux or host mux3 is connected");
	// As another program reads it.
	start_command(&loop, &command, "ctl capture --vip " VIP " --node mux2 --seconds 1 - 2>&1 > $DIR/live");
	RUN_UNTIL(&loop, command.is_done);
	ck_assert_int_eq(command.code, 0);
	CHECK_RUN("cat $DIR/out", 0, "mux2        0     0  time", "0 packets in -");
	CHECK_RUN("head -c 4 $DIR/live | od -An -tx1", 0, "0a 0d 0d 0a");
	ck_assert(nodes[0].n_begun == 1 && nodes[1].n_begun == 2);
	end(&loop);
}
END_TEST

SUITE_MAIN("cluster capture", packets_of_all_nodes_come_into_one_file_until_each_has_sent_its_share,
           one_capture_is_made_at_a_time_and_ends_with_who_asked)
