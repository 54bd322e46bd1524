// What programs of several versions tell each other and find on their disks: the bytes of 0.1.0 must be written and read for ever.
//
// A test that fails here after a change of formats has found a change that cannot be made: new fields get new numbers, and are not
// written where they have no value.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/wire/changes.h"
#include "common/wire/message.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/documents/vip_json.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/common/wire/known_bytes.h"

static void check_bytes(const char *name, const char *known, const uint8_t *bytes, size_t n)
{
	char *hex = memory_array(2 * n + 1, 1);
	for (size_t i = 0; i < n; i++)
		(void)text_format(hex + 2 * i, 3, "%02x", bytes[i]);
	ck_assert_msg(strcmp(hex, known) == 0, "%s: %s", name, hex);
	memory_free(hex);
}

// ---- commands, as Raft's log has them ----

static void check_command(const char *name, const char *known, struct state_command *command)
{
	uint8_t *bytes;
	uint8_t *again;
	size_t n;
	struct error err = { 0 };
	struct state_command decoded;
	ck_assert_int_eq(command_encode(command, &bytes, &n), 0);
	check_bytes(name, known, bytes, n);
	ck_assert_msg(command_decode(bytes, n, &decoded, &err) == 0, "%s: %s", name, err.text);
	ck_assert_int_eq(command_encode(&decoded, &again, &n), 0);
	check_bytes(name, known, again, n);
	state_command_fini(&decoded);
	memory_free(bytes);
	memory_free(again);
}

START_TEST(commands_are_written_as_0_1_0_reads_them)
{
	for (size_t i = 0; i < sizeof known_commands / sizeof *known_commands; i++) {
		struct state_command command = command_of(TEST_TIME_MS, known_commands[i].text);
		check_command(known_commands[i].text, known_commands[i].bytes, &command);
		state_command_fini(&command);
	}
}
END_TEST

static const char vip_document[] =
	"{\"vip\":\"203.0.113.40\",\"tenant\":\"shop\",\"drain_s\":600,\"when_all_down\":\"refuse\",\"weight\":20,"
	"\"limits\":{\"pps\":200000,\"bps\":1000000000,\"syn_per_s\":5000,\"burst_ms\":200},\"fastpath\":false,"
	"\"on_overload\":\"divert\",\"idle\":{\"tcp_s\":900,\"udp_s\":60,\"reset\":true},"
	"\"endpoints\":[{\"name\":\"web\",\"protocol\":\"tcp\",\"port\":443,"
	"\"dips\":[{\"dip\":\"10.1.1.11\",\"port\":8443,\"weight\":3},{\"dip\":\"10.1.1.12\",\"port\":8444}],"
	"\"allow\":[\"192.0.2.0/24\"],\"deny\":[\"198.51.100.0/24\"],"
	"\"probe\":{\"type\":\"http\",\"port\":8080,\"path\":\"/health\",\"expect\":\"200-299\",\"interval_ms\":2000,"
	"\"timeout_ms\":400,\"up\":4,\"down\":5}}],"
	"\"snat\":{\"dips\":[\"10.1.1.11\"],\"range_size\":16,\"first_port\":2048,\"prealloc_ports\":32,"
	"\"max_ports_per_dip\":4096,\"idle_s\":240}}";

static const char settings_document[] =
	"{\"snat\":{\"never\":[\"10.0.0.0/"
	"8\"],\"quarantine_s\":61,\"log_s\":604801,\"gone_s\":86401,\"dip_requests_per_s\":21},"
	"\"health\":{\"host_gone_ms\":2001,\"fail_static_percent\":51},\"mux\":{\"withdraw_percent\":52},"
	"\"overload\":{\"restore_s\":63},\"fastpath\":{\"enabled\":false,\"prefixes\":[\"203.0.113.0/24\"]},"
	"\"keys\":{\"rotate_s\":86402}}";

START_TEST(configurations_with_every_field_are_written_as_0_1_0_reads_them)
{
	struct change changes[3] = { { .key = { .kind = OBJECT_SETTINGS } } };
	struct error err = { 0 };
	ck_assert_msg(settings_json_parse(settings_document, strlen(settings_document), &changes[0].settings, &err) == 0,
	              "%s", err.text);
	ck_assert_msg(vip_json_parse(vip_document, strlen(vip_document), &changes[1].vip, &err) == 0, "%s", err.text);
	changes[1].key = object_key_of_addr(OBJECT_VIP, &changes[1].vip->vip);
	changes[2] = (struct change){ .key = { .kind = OBJECT_KEYS }, .keys = { { 1, "k" }, { 2, "l" }, 3, 4 } };
	struct state_command command = { .time_ms = 1, .changes = { .n = 3, .capacity = 3, .items = changes } };
	check_command("configurations", known_configurations, &command);
	vip_config_destroy(changes[1].vip);
}
END_TEST

START_TEST(a_snapshot_is_written_as_0_1_0_reads_it)
{
	struct cluster_state state;
	struct state_snapshot snapshot;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	for (size_t i = 0; i < sizeof known_state / sizeof *known_state; i++) {
		struct apply_result result = must_apply_at(&state, TEST_TIME_MS + i, known_state[i], NULL);
		apply_result_fini(&result);
	}
	ck_assert_int_eq(cluster_state_get_snapshot(&state, &snapshot), 0);
	event_list_fini(&snapshot.events); // their sentences may change
	ck_assert_int_eq(snapshot_encode(&snapshot, &bytes, &n), 0);
	check_bytes("snapshot", known_snapshot, bytes, n);
	state_snapshot_fini(&snapshot);
	ck_assert_msg(snapshot_decode(bytes, n, &snapshot, &err) == 0, "%s", err.text);
	memory_free(bytes);
	ck_assert_int_eq(snapshot_encode(&snapshot, &bytes, &n), 0);
	check_bytes("snapshot", known_snapshot, bytes, n);
	memory_free(bytes);
	state_snapshot_fini(&snapshot);
	cluster_state_fini(&state);
}
END_TEST

// ---- messages ----

static const struct ip_addr vip = { { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 203, 0, 113, 10 } };
static const struct ip_addr dip = { { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 10, 1, 1, 11 } };
static struct lease leases[] = { { { { 0 } }, { { 0 } }, 2048, 16, 5, TEST_TIME_MS, 0, 0 } };
static struct snat_op ops[] = { { .kind = SNAT_REQUEST, .seq = 3, .n_ports = 16 },
	                            { .kind = SNAT_RETURN, .first_port = 2048, .epoch = 5 } };
static struct probe_result results[] = { { .protocol = 6, .port = 80, .is_healthy = false, .cause = "refused" } };
static struct counter counters[] = { { "rx_packets", 42, "" } };
static struct dip_status dips[] = {
	{ .state = "attached", .flows = 7, .snat = { 16, 8, 9, 2, 1, 0, { { { { 0 } }, 0, 0, 0 } } } }
};
static struct vip_load loads[] = { { .offered_pps = 1,
	                                 .offered_bps = 2,
	                                 .long_pps = 3,
	                                 .long_bps = 4,
	                                 .over_share_pps = 5,
	                                 .over_limit_pps = 6,
	                                 .denied_pps = 7,
	                                 .share_pps = 8 } };

static struct message messages[] = {
	{ .type = MESSAGE_PING },
	{ .type = MESSAGE_ERROR, .request_id = 1, .error = { .code = ERR_CONFLICT, .text = "no" } },
	{ .type = MESSAGE_REDIRECT, .request_id = 2, .leader = "10.0.0.11:7400" },
	{ .type = MESSAGE_SUBSCRIBE,
	  .schema = 1,
	  .fencing_token = { 6, 7 },
	  .subscribe = { ROLE_AGENT, { .name = "host1" }, 0x1122334455667788, 8, 9, .program_version = "0.1.0" } },
	{ .type = MESSAGE_UPDATE,
	  .term = 4,
	  .state_version = 5,
	  .update = { 1, 2, true, { 0 }, 3, true, { 1, 1, leases } } },
	{ .type = MESSAGE_ACK, .fencing_token = { 6, 7 }, .ack = { 2, 3 } },
	{ .type = MESSAGE_STATUS_REQUEST, .request_id = 3 },
	{ .type = MESSAGE_STATUS_REPLY,
	  .status = { "mux1", ROLE_MUX, "ready", 4, "0.1.0", 1, counters, 1, dips, 1, loads } },
	{ .type = MESSAGE_FENCE, .is_fenced = true },
	{ .type = MESSAGE_SNAT_ASK, .ops = { 2, 2, ops } },
	{ .type = MESSAGE_SNAT_REPLY,
	  .snat_reply = { .seq = 3, .n_ports = 16, .err = { .code = ERR_LIMIT, .text = "full" } } },
	{ .type = MESSAGE_HEALTH, .health = { true, 1, 1, results } },
	{ .type = MESSAGE_OVERLOAD, .overload = { true, 1, 2, 3, 4, 0, { { .offered_pps = 0 } } } },
	{ .type = MESSAGE_STALE, .fencing_token = { 6, 7 } },
	{ .type = MESSAGE_COMMAND_REPLY, .request_id = 4, .version = 9, .is_unchanged = true },
	{ .type = MESSAGE_WAIT_REQUEST, .request_id = 5, .wait_request = { 9, 1000 } },
	{ .type = MESSAGE_CLUSTER_REPLY,
	  .request_id = 7,
	  .cluster = { 1,
	               true,
	               2,
	               3,
	               4,
	               5,
	               6,
	               "0.1.0",
	               1,
	               { { 1, "10.0.0.11:7400", "10.0.0.11:7401", MEMBER_LEAVES } },
	               7,
	               1,
	               { { "events", 8 } },
	               STAGE_READY,
	               9,
	               10 } },
};

// Of what has an address in it: the initializers above would be long.
static void set_addresses(void)
{
	messages[3].subscribe.node.addr = dip;
	leases[0].vip = ops[1].vip = results[0].vip = loads[0].vip = vip;
	leases[0].dip = ops[0].dip = ops[1].dip = results[0].dip = dips[0].dip = dip;
	messages[10].snat_reply.dip = dip;
}

START_TEST(messages_are_written_as_0_1_0_reads_them)
{
	set_addresses();
	ck_assert_uint_eq(sizeof messages / sizeof *messages, sizeof known_messages / sizeof *known_messages);
	for (size_t i = 0; i < sizeof messages / sizeof *messages; i++) {
		char name[32];
		uint8_t *bytes;
		uint8_t *again;
		size_t n;
		struct message decoded;
		struct error err = { 0 };
		(void)text_format(name, sizeof name, "message %zu", i);
		ck_assert_int_eq(message_encode(&messages[i], &bytes, &n), 0);
		check_bytes(name, known_messages[i], bytes, n);
		ck_assert_msg(message_decode(bytes, n, &decoded, &err) == 0, "%s: %s", name, err.text);
		ck_assert_int_eq(message_encode(&decoded, &again, &n), 0);
		if (messages[i].schema != 0 || decoded.schema == 0)
			check_bytes(name, known_messages[i], again, n);
		message_fini(&decoded);
		memory_free(bytes);
		memory_free(again);
	}
}
END_TEST

START_TEST(an_address_of_another_length_is_refused)
{
	static const struct {
		uint8_t bytes[24]; // a SnatReply that has nothing but its DIP
		size_t n;
		int code;
	} rows[] = {
		{ { 0xe2, 1, 6, 0x0a, 4, 10, 1, 1, 11 }, 9, 0 },
		{ { 0xe2, 1, 18, 0x0a, 16, 0x20, 1 }, 21, 0 },
		{ { 0xe2, 1, 2, 0x0a, 0 }, 5, ERR_MALFORMED },
		{ { 0xe2, 1, 7, 0x0a, 5, 10, 1, 1, 11 }, 10, ERR_MALFORMED },
		{ { 0xe2, 1, 19, 0x0a, 17, 0x20, 1 }, 22, ERR_MALFORMED },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct message m;
		struct error err = { 0 };
		ck_assert_msg(message_decode(rows[i].bytes, rows[i].n, &m, &err) == rows[i].code, "row %zu: %s", i, err.text);
	}
}
END_TEST

SUITE_MAIN("known_bytes", an_address_of_another_length_is_refused, commands_are_written_as_0_1_0_reads_them,
           configurations_with_every_field_are_written_as_0_1_0_reads_them, a_snapshot_is_written_as_0_1_0_reads_it,
           messages_are_written_as_0_1_0_reads_them)
