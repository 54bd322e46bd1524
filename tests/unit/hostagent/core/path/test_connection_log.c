// The lines that connections of each kind give. Most tests run over both families.
#include "common/base/memory.h"
#include "hostagent/core/path/conntrack/closing.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/members.h"

#define CLIENT of("198.51.100.7")
#define VIP of("203.0.113.60")
#define FLOATING of("203.0.113.50")
#define VM of("10.1.1.11")
#define OTHER_VM of("10.1.1.12")
#define PEER of("10.1.2.11")
#define EXPECT(text) ck_assert_str_eq(fixture_take_events(&f), text)

constexpr uint32_t N_FLOWS = 32768;

static struct agent_fixture f;
static bool is_ip6;

static const char *of(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void change(struct change c)
{
	fixture_change(&f, c);
	fixture_pass(&f, 1);
}

static void publish(const char *tenant, bool is_logged, uint32_t max_connections)
{
	struct vip_config *vip = fixture_service(VIP, VM);
	text_copy(vip->tenant, sizeof vip->tenant, tenant);
	vip->logs_connections = is_logged;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		vip->endpoints[i].max_connections = vip->endpoints[i].protocol == IP_PROTO_TCP ? max_connections : 0;
	change(test_put_valid_vip(vip));
}

static void log_tenant(const char *dip, const char *tenant, const char *groups)
{
	struct change c = test_put_policy(dip, tenant, groups);
	c.policy->logs_connections = true;
	change(c);
}

static void begin(void)
{
	fixture_init(&f, N_FLOWS);
	fixture_add_ip6(&f);
	fixture_start_log(&f);
	publish("shop", true, 0);
}

// These send a segment, or a datagram if there are no flags, and return true if it passes.
static struct test_frame make_frame(struct test_tuple t, uint8_t flags)
{
	return flags != 0 ? test_tcp(&t, flags, nullptr, 0) : test_udp(&t, nullptr, 20);
}

static bool comes_by_mux(const char *vip, uint16_t port, uint8_t flags)
{
	const struct test_frame inner =
		make_frame((struct test_tuple){ CLIENT, vip, port, .dst_port = flags != 0 ? 80 : 53 }, flags);
	struct test_frame frame = fixture_encapsulate(of("10.0.0.31"), VM, &inner);
	return fixture_inbound(&f, &frame).verdict == AGENT_TO_VM;
}

static bool comes_direct(const char *dip, uint16_t port, uint8_t flags)
{
	struct test_frame frame = make_frame((struct test_tuple){ PEER, dip, port, .dst_port = 22 }, flags);
	return fixture_inbound(&f, &frame).verdict == AGENT_TO_VM;
}

static bool leaves(uint16_t port, const char *remote, uint16_t remote_port, uint8_t flags)
{
	struct test_frame frame = make_frame(vm_tuple(VM, port, remote, remote_port), flags);
	return fixture_outbound(&f, 0, &frame).verdict == AGENT_TO_UPLINK;
}

// Capital letters are the client's segments, and small ones the VM's: Syn, Ack, Fin and Reset.
static void talk(const char *to, uint16_t vm_port, uint16_t port, const char *script)
{
	char vip[IP_ADDR_TEXT_BYTES];
	text_copy(vip, sizeof vip, to); // fixture_ip6 reuses its buffers
	for (const char *c = script; *c != '\0'; c++) {
		const uint8_t flags = (const uint8_t[]){ TCP_SYN, 0, TCP_FIN, TCP_RST }[strchr("safr", *c | 0x20) - "safr"];
		const uint8_t ack = *c == 'S' ? 0 : TCP_ACK;
		ck_assert(*c < 'a' ? comes_by_mux(vip, port, flags | ack) : leaves(vm_port, CLIENT, port, flags | ack));
	}
}

static bool is_addr(struct ip_addr addr, const char *text)
{
	const struct ip_addr wanted = text != nullptr ? test_addr(text) : (struct ip_addr){};
	return ip_addr_equal(&addr, &wanted);
}

START_TEST(each_way_to_end_gives_one_line_with_its_reason)
{
	static const char *const rows[][2] = {
		{ "SsAFfA", "begin new, end closed" },
		{ "SSsAaAfF", "begin new, end closed" },
		{ "SsARaR", "begin new, end reset_by_remote" },
		{ "SsAr", "begin new, end reset_by_backend" },
		{ "Sr", "begin new, end refused_by_backend" },
		{ "SsAFfSsAr", "begin new, end closed, begin new, end reset_by_backend" },
		{ "SsARSsAr", "begin new, end reset_by_remote, begin new, end reset_by_backend" },
		{ "SsARaAFf", "begin new, end reset_by_remote, begin midstream, end closed" }, // the RST was forged
		{ "S", "begin new, end unanswered" },
		{ "SsA", "begin new, end idle" },
	};
	for (size_t i = 0; i < countof(rows); i++) {
		begin();
		talk(VIP, 8080, 1000, rows[i][0]);
		fixture_pass(&f, flow_state_timeout_s(FLOW_ESTABLISHED) + 10);
		EXPECT(rows[i][1]);
		fixture_fini(&f);
	}
}
END_TEST

// Whatever the peers send, the lines of a tuple alternate, and the last one is an end.
START_TEST(every_beginning_gets_exactly_one_end)
{
	static const uint8_t flags[] = { TCP_SYN, TCP_SYN | TCP_ACK, TCP_ACK, TCP_ACK, TCP_FIN | TCP_ACK, TCP_RST, 0 };
	bool is_open[3][2][8] = {};
	uint32_t n_lines = 0;
	begin();
	log_tenant(VM, "shop", "");
	for (uint64_t step = 0; step <= 20000; step++) {
		const uint64_t r = hash_mix64(step);
		const uint16_t port = 40000 + r % 8;
		const uint8_t flag = flags[(r >> 8) % countof(flags)];
		switch ((r >> 16) % 5) {
		case 0: (void)comes_by_mux(VIP, port, flag); break;
		case 1: (void)leaves(flag != 0 ? 8080 : 5353, CLIENT, port, flag); break;
		case 2: (void)comes_direct(VM, port, flag); break;
		case 3: (void)leaves(22, PEER, port, flag); break;
		default: fixture_pass(&f, (r >> 24) % 64 == 0 ? 100 : 0);
		}
		fixture_pass(&f, step == 20000 ? 8000 : 0);
		(void)fixture_take_events(&f);
		for (const struct log_line *l = f.lines; l < f.lines + f.n_lines; l++, n_lines++) {
			const int way = is_addr(l->remote, PEER) ? 2 : is_addr(l->vip, VIP);
			bool *state = &is_open[way][l->protocol == IP_PROTO_TCP][l->remote_port % 8];
			ck_assert_msg(*state == (l->event == LOG_END), "step %u: %s", (unsigned)step, l->reason);
			*state = !*state;
		}
	}
	ck_assert(n_lines > 1000 && memchr(is_open, true, sizeof is_open) == nullptr);
	fixture_fini(&f);
}
END_TEST

START_TEST(only_a_vip_that_asks_is_logged_and_with_both_tuples)
{
	begin();
	ck_assert(comes_by_mux(of("203.0.113.10"), 1, TCP_SYN) && comes_direct(VM, 2, TCP_SYN) && comes_by_mux(VIP, 3, 0));
	EXPECT("begin new");
	const struct log_line *l = f.lines;
	ck_assert(is_addr(l->remote, CLIENT) && is_addr(l->vip, VIP) && is_addr(l->dip, VM) && !l->is_outbound);
	ck_assert(l->remote_port == 3 && l->vip_port == 53 && l->dip_port == 5353 && l->protocol == IP_PROTO_UDP);
	publish("shop", false, 0);
	ck_assert(f.config->log_table == nullptr && comes_by_mux(VIP, 4, 0));
	fixture_pass(&f, 400);
	EXPECT("");
	log_subjects_sweep(&f.subjects);
	ck_assert(f.subjects.first == nullptr && f.subjects.tenants == nullptr);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_connection_ends_under_the_names_that_it_had)
{
	begin();
	talk(VIP, 8080, 1, "SsA");
	publish("bank", true, 0);
	talk(VIP, 8080, 2, "SsA");
	change((struct change){ .key = object_key_of_addr(OBJECT_DIP, (struct ip_addr[]){ test_addr(VM) }),
	                        .is_delete = true });
	EXPECT("begin new, end backend_removed, begin new, end vm_gone");
	for (uint32_t i = 0; i < 4; i++)
		ck_assert_str_eq(f.lines[i].subject->names.tenant, i < 2 ? "shop" : "bank");
	fixture_fini(&f);
}
END_TEST

START_TEST(the_next_process_logs_only_the_end)
{
	begin();
	talk(VIP, 8080, 1, "SsA");
	talk(VIP, 8080, 2, "SsAFf");
	memory_free(f.agent.log);
	fixture_start_log(&f);
	agent_use_flows(&f.agent, (struct flow_table[]){ f.agent.flows });
	talk(VIP, 8080, 1, "aAFf");
	fixture_pass(&f, 200);
	EXPECT("end closed");
	fixture_fini(&f);
}
END_TEST

START_TEST(a_tenant_gets_snat_and_direct_connections_and_the_refusals_of_its_groups)
{
	begin();
	fixture_add_snat(&f, nullptr);
	fixture_add_snat6(&f, nullptr);
	fixture_lease(&f, of("203.0.113.20"), VM, 1024, 8, 1);
	log_tenant(VM, "shop", "");
	ck_assert(leaves(5000, CLIENT, 443, TCP_SYN) && comes_direct(VM, 40000, TCP_SYN) && leaves(5001, PEER, 9, 0));
	ck_assert(leaves(22, PEER, 40000, TCP_SYN | TCP_ACK) && comes_direct(VM, 40000, TCP_ACK));
	ck_assert(comes_direct(OTHER_VM, 40000, TCP_SYN));
	EXPECT("begin new, begin new, begin new");
	const struct log_line *l = f.lines;
	ck_assert(l[0].is_outbound && is_addr(l[0].vip, of("203.0.113.20")) && l[0].vip_port / 8 == 1024 / 8);
	ck_assert(!l[1].is_outbound && is_addr(l[1].vip, nullptr) && l[1].dip_port == 22 && l[2].is_outbound);
	change(test_put_group("shop", "out", "out any to anywhere"));
	log_tenant(VM, "shop", "out");
	for (int attempt = 0; attempt < 3; attempt++)
		ck_assert(!comes_direct(VM, 40000, TCP_ACK) && !comes_direct(VM, 40001, TCP_SYN) && !comes_by_mux(VIP, 1, 0));
	EXPECT("end forbidden, refused group_in, refused group_in");
	ck_assert(is_addr(l[2].vip, VIP) && l[2].vip_port == 53 && l[2].dip_port == 5353);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_vip_logs_the_connections_for_which_it_has_no_port)
{
	begin();
	fixture_add_snat(&f, nullptr);
	fixture_add_snat6(&f, nullptr);
	const struct ip_addr addr = test_addr(of("203.0.113.21"));
	struct vip_config *vip = vip_config_clone(store_lookup_vip(&f.store, &addr));
	vip->logs_connections = true;
	change(test_put_vip(vip));
	fixture_link(&f, false);
	fixture_pass(&f, 4);
	ck_assert(!leaves(5000, CLIENT, 443, TCP_SYN) && !leaves(5000, CLIENT, 443, 0));
	EXPECT("refused snat_exhausted, refused snat_exhausted");
	ck_assert(f.lines->is_outbound && ip_addr_equal(&f.lines->vip, &addr) && f.lines->vip_port == 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_floating_ip_logs_its_own_connections_and_not_those_of_the_dip)
{
	begin();
	struct vip_config *vip = memory_array(1, sizeof *vip);
	*vip = (struct vip_config){ .vip = test_addr(FLOATING), .tenant = "shop", .drain_s = 60 };
	vip->vm.dip = test_addr(VM);
	vip->logs_connections = true;
	change(test_put_valid_vip(vip));
	talk(FLOATING, 80, 1, "SsAaA");
	ck_assert(leaves(5000, CLIENT, 443, TCP_SYN) && comes_direct(VM, 40000, TCP_SYN) && leaves(5001, PEER, 9, 0));
	EXPECT("begin new, begin new");
	ck_assert(is_addr(f.lines[0].vip, FLOATING) && is_addr(f.lines[1].vip, FLOATING) && f.lines[1].vip_port == 5000);
	memory_free(f.agent.log);
	fixture_start_log(&f);
	const uint64_t n_scalar = f.agent.n_scalar;
	talk(FLOATING, 80, 1, "aA");
	ck_assert_uint_eq(f.agent.n_scalar, n_scalar);
	talk(FLOATING, 80, 1, "Ff");
	EXPECT("end closed");
	ck_assert(is_addr(f.lines[0].vip, FLOATING));
	fixture_fini(&f);
}
END_TEST

START_TEST(limits_and_operators_give_their_reasons)
{
	begin();
	publish("shop", true, 1);
	talk(VIP, 8080, 1, "Ss");
	talk(VIP, 8080, 2, "SsA");
	ck_assert(!comes_by_mux(VIP, 1, TCP_ACK) && !comes_by_mux(VIP, 3, TCP_SYN));
	closing_close_flow(&f.agent, &f.agent.flows.entries[1]);
	f.agent.settings.max_dip_flows = 0;
	publish("shop", true, 0);
	EXPECT("begin new, begin new, end backend_full, refused backend_full, end aborted");
	ck_assert(!comes_by_mux(VIP, 4, TCP_SYN));
	EXPECT("refused dip_flows_full");
	fixture_fini(&f);
}
END_TEST

START_TEST(a_flood_loses_only_its_tenants_lines_and_breaks_no_connection)
{
	begin();
	log_tenant(VM, "shop", "");
	log_tenant(OTHER_VM, "bank", "");
	constexpr uint16_t n_flood = N_FLOWS / 2 - 1000;
	for (uint16_t port = 1; port <= n_flood; port++)
		ck_assert(comes_direct(VM, port, TCP_SYN));
	for (uint16_t port = 1; port <= 1000; port++)
		ck_assert(comes_direct(OTHER_VM, port, TCP_SYN));
	const struct log_tenant *shop = f.agent.log->queue.lines[0].subject->tenant;
	(void)fixture_take_events(&f);
	ck_assert_uint_eq(f.n_lines, LOG_QUEUE_LINES - LOG_QUEUE_RESERVE + 1000);
	ck_assert_uint_eq(f.lines[f.n_lines - 1].subject->tenant->n_dropped, 0);
	ck_assert_uint_eq(shop->n_dropped, n_flood + 1000 - f.n_lines);
	// The table is half full now.
	ck_assert(comes_direct(VM, 60000, TCP_SYN) && comes_by_mux(VIP, 1, TCP_SYN));
	ck_assert_uint_eq(shop->n_dropped, n_flood + 1000 - f.n_lines + 1);
	ck_assert_uint_eq(f.agent.flows.n_flows, N_FLOWS / 2 + 1);
	EXPECT("begin new");
	fixture_fini(&f);
}
END_TEST

START_TEST(members_are_logged_with_their_network)
{
	members_init(&f, N_FLOWS);
	fixture_start_log(&f);
	log_tenant(members_addr("198.18.7.5", is_ip6), "shop", "");
	const char *web = members_addr("10.0.0.5", is_ip6);
	const char *db = members_addr("10.0.0.6", is_ip6);
	struct test_frame frame = make_frame(members_tuple(DB, db, 40000, web, 22), TCP_SYN);
	ck_assert_int_eq(members_pass(&f, DB, &frame).verdict, AGENT_TO_VM);
	EXPECT("begin new");
	struct log_line *l = f.lines;
	ck_assert(prefix_swap_address(&l->subject->names.to_vm, l->remote.bytes) && is_addr(l->remote, db));
	ck_assert_str_ne(l->subject->names.network, "");
	fixture_fini(&f);
}
END_TEST

START_TEST(a_table_is_whole_or_absent_without_memory)
{
	begin();
	int code = ERR_NO_MEMORY;
	for (uint64_t n = 0; code != 0; n++) {
		struct log_subjects all = {};
		struct log_table *table;
		memory_fail_after(n);
		code = log_table_create(&all, &f.store, f.config, nullptr, &table);
		memory_fail_after(UINT64_MAX);
		ck_assert((code == 0) == (table != nullptr));
		log_table_destroy(table);
		log_subjects_sweep(&all);
		ck_assert(all.first == nullptr && all.tenants == nullptr);
	}
	fixture_fini(&f);
}
END_TEST

int main(void)
{
	const TTest *const tests[] = {
		each_way_to_end_gives_one_line_with_its_reason,
		every_beginning_gets_exactly_one_end,
		only_a_vip_that_asks_is_logged_and_with_both_tuples,
		a_connection_ends_under_the_names_that_it_had,
		the_next_process_logs_only_the_end,
		a_tenant_gets_snat_and_direct_connections_and_the_refusals_of_its_groups,
		a_vip_logs_the_connections_for_which_it_has_no_port,
		a_floating_ip_logs_its_own_connections_and_not_those_of_the_dip,
		limits_and_operators_give_their_reasons,
		a_flood_loses_only_its_tenants_lines_and_breaks_no_connection,
		members_are_logged_with_their_network,
		a_table_is_whole_or_absent_without_memory,
	};
	const int status = suite_run("connection log, IPv4", tests, countof(tests));
	is_ip6 = true;
	return status | suite_run("connection log, IPv6", tests, countof(tests));
}
