// What agents of different versions must do alike (tests/support/contract.h): to which earlier owner of a connection they send a packet, what its
// mark says, and how the flows lie in the file that the next process takes over, whatever its version.
#include "tests/support/contract.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "hostagent/core/flows/flow_table_layout.h"
#include "hostagent/io/flows/flow_file.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

// ---- the chain ----

#define N_FLOWS 32
#define N_DIPS 26

enum kind { TCP, UDP, GRE, ICMP_ERROR };

// Of 26 earlier owners, as letters: to whom the present one sends a packet that it does not know, of each of N_FLOWS clients; and the marks
// that all of these packets have.
static const struct {
	const char *what;
	enum kind kind;
	bool is_ip6;
	const char *dips;
	uint64_t marks;
} rows[] = {
	{ "TCP", TCP, false, "pxvfubbqnrcwawrkarmetuuibnrazgkr", 0x86c1d663af0b63e0ull },
	{ "UDP", UDP, false, "glkjpymezzxbkxxvsororzgphrkmwrwy", 0xee366ffdab92f56cull },
	{ "GRE", GRE, false, "aishcfvhvcxazgxiwdouickoaargtoen", 0x043eaafe65cbd816ull },
	{ "ICMP errors about TCP", ICMP_ERROR, false, "pxvfubbqnrcwawrkarmetuuibnrazgkr", 0x86c1d663af0b63e0ull },
	{ "TCP over IPv6", TCP, true, "kpkxdxzkjulkdsghwgsgecweuefaqlbk", 0xcf39cd9686cb5e77ull },
	{ "UDP over IPv6", UDP, true, "pqqqmxqlvxqnffrmaihmmesustmsrkae", 0xc35feb646c8fb10full },
	{ "GRE over IPv6", GRE, true, "ibanniuzyzpnshlkylqgsyrzfijautuk", 0xb6217923f8bafd27ull },
	{ "ICMPv6 errors about TCP", ICMP_ERROR, true, "kpkxdxzkjulkdsghwgsgecweuefaqlbk", 0xcf39cd9686cb5e77ull },
};

static const char *addr(const char *ip4, bool is_ip6)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

// The same where the endpoint had client affinity meanwhile: of whatever kind the packets are.
static const char dips_of_clients[] = "litrhyqquveyumemshflienqgckzlqrz";
static const char dips_of_clients6[] = "yqzdmvkgxrczvdtxrzjekswclakszxkn";

// Many DIPs had the endpoint, and now the first VM of this host has it.
static void put_history(struct agent_fixture *f, enum kind kind, bool is_ip6, bool was_by_client)
{
	static const uint8_t protocols[] = { IP_PROTO_TCP, IP_PROTO_UDP, IP_PROTO_ANY, IP_PROTO_TCP };
	static const uint16_t ports[] = { 80, 53, 0, 80 };
	char many[N_DIPS * 40] = "";
	size_t at = 0;
	for (uint32_t i = 1; i <= N_DIPS; i++) {
		char dip[16];
		text_format(dip, sizeof dip, "10.1.3.%u", i);
		at += (size_t)snprintf(many + at, sizeof many - at, at == 0 ? "%s" : " %s", addr(dip, is_ip6));
	}
	const char *const generations[] = { many, addr("10.1.1.11", is_ip6), NULL };
	struct change c = fixture_history(addr("203.0.113.10", is_ip6), protocols[kind], ports[kind], generations);
	c.history->endpoints[0].generations[0].is_by_client = was_by_client;
	fixture_change(f, c);
}

static struct test_frame make(enum kind kind, uint32_t flow, bool is_ip6)
{
	char client[16];
	text_format(client, sizeof client, "198.51.100.%u", flow + 1);
	const struct test_tuple t = { .src = addr(client, is_ip6),
		                          .dst = addr("203.0.113.10", is_ip6),
		                          .src_port = (uint16_t)(40000 + flow),
		                          .dst_port = kind == UDP ? 53 : 80 };
	const struct test_tuple from_vip = { .src = t.dst, .dst = t.src, .src_port = t.dst_port, .dst_port = t.src_port };
	const struct test_tuple from_router = { .src = addr("192.0.2.77", is_ip6), .dst = t.dst };
	const struct test_frame inside = test_tcp(&from_vip, TCP_ACK, NULL, 100);
	const uint8_t type = is_ip6 ? ICMP6_TIME_EXCEEDED : ICMP_TIME_EXCEEDED;
	switch (kind) {
	case TCP: return test_tcp(&t, TCP_ACK, NULL, 20);
	case UDP: return test_udp(&t, "?", 1);
	case GRE: return test_ip_proto(&t, 47, "what follows", 12);
	case ICMP_ERROR: return test_icmp_error(&from_router, type, 0, &inside, UINT32_MAX);
	}
	return (struct test_frame){ 0 };
}

// Of the DIP that a frame goes to; fixture_ip6 has its number in decimal digits, too.
static char letter_of(const uint8_t *frame, bool is_ip6)
{
	const uint32_t last = frame[ETH_BYTES + (is_ip6 ? IP6_BYTES : IP4_BYTES) - 1];
	return (char)('a' - 1 + (is_ip6 ? (last >> 4) * 10 + (last & 15) : last));
}

static void check_owners(bool was_by_client)
{
	struct agent_fixture f;
	fixture_init(&f, 64);
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, fixture_keys());
	fixture_add_ip6(&f);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const char *of_clients = rows[i].is_ip6 ? dips_of_clients6 : dips_of_clients;
		const bool is_ip6 = rows[i].is_ip6;
		char dips[N_FLOWS + 1] = { 0 };
		be16 marks[N_FLOWS];
		put_history(&f, rows[i].kind, is_ip6, was_by_client);
		for (uint32_t flow = 0; flow < N_FLOWS; flow++) {
			const struct test_frame inner = make(rows[i].kind, flow, is_ip6);
			struct test_frame frame = fixture_encapsulate(addr("10.0.0.31", is_ip6), addr("10.1.1.11", is_ip6), &inner);
			const uint32_t mark_at = ETH_BYTES + (is_ip6 ? 2 : 4);
			store16(test_data(&frame) + mark_at, 0); // as from a mux
			test_fix_checksums(&frame);
			const struct agent_packet p = fixture_inbound(&f, &frame);
			ck_assert_msg(p.verdict == AGENT_TO_UPLINK, "%s: %s", rows[i].what, drop_reason_name(p.reason));
			dips[flow] = letter_of(p.frame, is_ip6);
			marks[flow] = load16(p.frame + mark_at);
		}
		ck_assert_answer_text(rows[i].what, dips, was_by_client ? of_clients : rows[i].dips);
		if (!was_by_client)
			ck_assert_answer(rows[i].what, contract_digest(marks, sizeof marks), rows[i].marks);
	}
	fixture_fini(&f);
}

START_TEST(unknown_packets_go_to_the_earlier_owner_that_all_versions_ask)
{
	check_owners(false);
}
END_TEST

START_TEST(a_client_that_had_affinity_is_looked_for_at_one_owner)
{
	check_owners(true);
}
END_TEST

// ---- the flow file ----

#define CAPACITY 16
#define N_STORED 5

static const char remote6[] = "2001:db8:c::7";

// As it lies in the file. 0.1.0 wrote layout 7; a version with another one writes other bytes, and must take these over all the same.
#define STORED_HEADER(layout)                                                                    \
	"414e54464c4f5731" layout "000000400000002000000010000000157c4a7fb979379e341200000000000020" \
	"4d180d05c2503900000000000000000000000000000000"
static const struct {
	uint8_t protocol;
	uint32_t state;
	const char *bytes;
} stored[N_STORED] = {
	// the last one is of IPv6
	{ IP_PROTO_TCP, FLOW_ESTABLISHED, "0a01010bc6336400cb00710a1f90040000500604e8030000f2643e5acf00ee40" },
	{ IP_PROTO_TCP, FLOW_FIN_IN | FLOW_IS_SNAT, "0a01010bc6336400cb00710a1f90040100500687e8030000dfc72fd0cf00ee40" },
	{ IP_PROTO_UDP, FLOW_UDP, "0a01010bc6336400cb00710a1f90040200501101e803000008873781cf00ee40" },
	{ 47, FLOW_UDP_IN, "0a01010bc6336400cb00710a1f90040300502f11e80300004260baeacf00ee40" },
	{ IP_PROTO_TCP, FLOW_ESTABLISHED, "00000002fd6c19b4000000011f90040400500604e8030000be422b9800001f42" },
};
static const char stored_shown_port[] = "0a01010bc6336400cb00710a1f90040500500404e80300004a969c40cf00867c";
static const char stored_addrs6[] =
	"20010db800010000000000000000001120010db8000c0000000000000000000720010db8000000000000000000000010";

static struct flow_tuple stored_tuple(const struct flow_table *t, uint32_t i)
{
	struct flow_tuple tuple = flow_number(i);
	tuple.protocol = stored[i].protocol;
	if (i < N_STORED - 1)
		return tuple;
	tuple.remote6 = test_ip6(remote6);
	tuple.remote = flow_table_addr_hash(t, tuple.remote6);
	tuple.vip = addr_handles_give(t->handles, test_ip6("2001:db8::10"));
	tuple.dip = addr_handles_give(t->handles, test_ip6("2001:db8:1::11"));
	return tuple;
}

static const char *to_hex(const void *data, size_t n)
{
	static char text[2 * sizeof(struct flow_table_header) + 1];
	for (size_t i = 0; i < n; i++)
		snprintf(text + 2 * i, 3, "%02x", ((const uint8_t *)data)[i]);
	return text;
}

static void from_hex(const char *text, uint8_t *data)
{
	for (unsigned byte; sscanf(text, "%2x", &byte) == 1; text += 2)
		*data++ = (uint8_t)byte;
}

static void *empty_block(void)
{
	void *block = flow_block_create(CAPACITY);
	memset(block, 0, flow_table_bytes(CAPACITY));
	return block;
}

START_TEST(flows_are_written_as_this_layout_says)
{
	struct flow_table t;
	void *block = empty_block();
	struct addr_handles *handles = addr_handles_create();
	flow_table_init(&t, block, CAPACITY, TEST_SEED, TEST_OWNER, handles, at_s(1000));
	ck_assert_answer_text("header", to_hex(block, sizeof(struct flow_table_header)), STORED_HEADER("08"));
	for (uint32_t i = 0; i < N_STORED; i++) {
		char what[16];
		const struct flow_tuple tuple = stored_tuple(&t, i);
		const struct flow_entry *e = flow_table_insert(&t, &tuple, stored[i].state);
		ck_assert_ptr_eq(e, (uint8_t *)block + sizeof(struct flow_table_header) + i * sizeof *e);
		snprintf(what, sizeof what, "flow %u", i);
		ck_assert_answer_text(what, to_hex(e, sizeof *e), stored[i].bytes);
	}
	struct flow_tuple shown = flow_number(N_STORED);
	shown.shown_port = be16_from(40000);
	ck_assert_answer_text("a shown port", to_hex(flow_table_insert(&t, &shown, FLOW_ESTABLISHED), 32),
	                      stored_shown_port);
	ck_assert_answer_text("addresses", to_hex((uint8_t *)block + 4096 + (N_STORED - 1) * 48, 48), stored_addrs6);
	ck_assert_uint_eq(flow_table_persistent_bytes(CAPACITY), 8192);
	addr_handles_destroy(handles);
	free(block);
}
END_TEST

START_TEST(flows_of_0_1_0_are_taken_over)
{
	struct flow_table t;
	struct error err = { 0 };
	uint8_t *block = empty_block();
	struct addr_handles *handles = addr_handles_create();
	(void)addr_handles_give(handles, test_ip6("2001:db8::99")); // handles are others than they were
	from_hex(STORED_HEADER("07"), block);
	for (uint32_t i = 0; i < N_STORED; i++)
		from_hex(stored[i].bytes, block + 64 + i * 32);
	from_hex(stored_addrs6, block + 4096 + (N_STORED - 1) * 48);
	ck_assert_msg(
		flow_table_attach(&t, block, flow_table_bytes(CAPACITY), CAPACITY, TEST_OWNER, handles, at_s(1001), &err) == 0,
		"%s", err.text);
	ck_assert_uint_eq(t.n_flows, N_STORED);
	for (uint32_t i = 0; i < N_STORED; i++) {
		const struct flow_tuple tuple = stored_tuple(&t, i);
		const struct flow_entry *e = find_flow(&t, &tuple, FLOW_INBOUND);
		ck_assert_ptr_nonnull(e);
		ck_assert_ptr_eq(find_flow(&t, &tuple, FLOW_REPLY), e);
		ck_assert_uint_eq(e->state, stored[i].state);
		ck_assert_uint_eq(e->seen_s, 1000);
	}
	addr_handles_destroy(handles);
	free(block);
}
END_TEST

START_TEST(numbers_of_states_are_in_files)
{
	static const enum flow_state states[] = { FLOW_FREE,
		                                      FLOW_UDP,
		                                      FLOW_SYN,
		                                      FLOW_SYN_ACK,
		                                      FLOW_ESTABLISHED,
		                                      FLOW_UNCONFIRMED_IN,
		                                      FLOW_UNCONFIRMED_OUT,
		                                      FLOW_FIN_IN,
		                                      FLOW_FIN_OUT,
		                                      FLOW_CLOSED,
		                                      FLOW_RESET,
		                                      FLOW_SYN_OUT,
		                                      FLOW_SYN_ACK_IN,
		                                      FLOW_ICMP,
		                                      FLOW_REFUSED,
		                                      FLOW_RESET_IN,
		                                      FLOW_DISPUTED,
		                                      FLOW_UDP_IN,
		                                      FLOW_ASKED,
		                                      FLOW_QUERY,
		                                      FLOW_ANSWERED,
		                                      FLOW_QUERY_AGAIN,
		                                      FLOW_UDP_DOUBTED,
		                                      FLOW_UDP_LOST };
	for (uint32_t i = 0; i < sizeof states / sizeof *states; i++)
		ck_assert_uint_eq(states[i], i);
}
END_TEST

// An agent that says otherwise whose file it is would begin with an empty table after an update.
START_TEST(a_flow_file_names_its_host_and_boot)
{
	char directory[] = "/tmp/agent-contract-XXXXXX";
	char path[STATE_PATH_BYTES];
	char boot_id[64] = "";
	struct state_dir d;
	struct flow_file file;
	struct flow_table t;
	struct flow_table_header header;
	struct error err = { 0 };
	ck_assert_ptr_nonnull(mkdtemp(directory));
	ck_assert_msg(state_dir_open(&d, directory, &err) == 0, "%s", err.text);
	const struct flow_file_config config = {
		.dir = &d, .host = "host1", .capacity = CAPACITY, .handles = NULL, .now = at_s(1000)
	};
	ck_assert_msg(flow_file_open(&file, &config, &t, &err) == 0, "%s", err.text);
	FILE *flows = fopen(state_dir_path(&d, "flows", path), "re");
	FILE *boot = fopen("/proc/sys/kernel/random/boot_id", "re");
	ck_assert(flows != NULL && boot != NULL);
	ck_assert_uint_eq(fread(&header, sizeof header, 1, flows), 1);
	ck_assert_ptr_nonnull(fgets(boot_id, sizeof boot_id, boot)); // with its end of line
	ck_assert_uint_eq(header.owner, hash_bytes("host1", 5, hash_bytes(boot_id, strlen(boot_id), 1)));
	fclose(flows);
	fclose(boot);
	flow_file_close(&file);
	unlink(path);
	unlink(state_dir_path(&d, "lock", path));
	state_dir_close(&d);
	ck_assert_int_eq(rmdir(directory), 0);
}
END_TEST

SUITE_MAIN("agent contract", unknown_packets_go_to_the_earlier_owner_that_all_versions_ask,
           a_client_that_had_affinity_is_looked_for_at_one_owner, flows_are_written_as_this_layout_says,
           flows_of_0_1_0_are_taken_over, numbers_of_states_are_in_files, a_flow_file_names_its_host_and_boot)
