// The connections that an agent lists: both tuples, the filters, the limit, the slices and the tenants.
#include "common/base/memory.h"
#include "common/model/objects/connection_order.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "hostagent/core/path/conntrack/room.h"
#include "hostagent/core/path/explain/connection_scan.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define CLIENT in_family("198.51.100.7")
#define VIP in_family("203.0.113.40")
#define VIP2 in_family("203.0.113.41")
#define VM0 in_family("10.1.1.11")
#define VM1 in_family("10.1.1.12")
#define IN_BOTH_FAMILIES for (int family = 0; family < 2 && begin(family, 1024); fixture_fini(&f), family++)

static struct agent_fixture f;
static bool is_ip6;
static struct listed_connection items[CONNECTIONS_MAX];
static uint32_t n_slices;

static const char *in_family(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void publish(const char *addr, const char *tenant, const char *dip)
{
	struct vip_config *vip = fixture_service(addr, dip);
	(void)text_copy(vip->tenant, sizeof vip->tenant, tenant);
	fixture_change(&f, test_put_valid_vip(vip));
}

static bool begin(bool of_ip6, uint32_t n_flows)
{
	is_ip6 = of_ip6;
	fixture_init(&f, n_flows);
	fixture_add_ip6(&f);
	publish(VIP, "shop", VM0);
	fixture_pass(&f, 1);
	return true;
}

static void open_from(const char *client, uint16_t port, const char *vip, const char *dip)
{
	const struct test_tuple t = { .src = client, .dst = vip, .src_port = port, .dst_port = 80 };
	const struct test_frame syn = test_tcp(&t, TCP_SYN, NULL, 0);
	struct test_frame frame = fixture_encapsulate(in_family("10.0.0.31"), dip, &syn);
	ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_TO_VM);
}

static struct connections_reply scan(struct connections_request request)
{
	struct connection_scan s = { .request = request, .reply.items = items };
	if (s.request.limit == 0)
		s.request.limit = CONNECTIONS_MAX;
	for (n_slices = 1; !connection_scan_slice(&f.agent, &s);)
		n_slices++;
	return s.reply;
}

// Counts what is listed and what is left out.
static uint64_t count(struct connections_request request)
{
	request.limit = 1;
	const struct connections_reply reply = scan(request);
	return reply.n_items + reply.n_left_out;
}

static uint64_t count_for(const char *tenant)
{
	struct grant_tenant tenants[2] = { { "other" } };
	(void)text_copy(tenants[1].name, NAME_BYTES, tenant);
	return count((struct connections_request){ .is_restricted = true, .n_tenants = 2, .tenants = tenants });
}

static struct end_filter filter_of(const char *prefix, uint16_t port)
{
	struct end_filter filter = { .addrs.is_set = true, .port = port };
	ck_assert_int_eq(ip_prefix_parse(prefix, &filter.addrs.prefix, NULL), 0);
	return filter;
}

static bool is_end(struct connection_end end, const char *addr, uint16_t port)
{
	const struct ip_addr wanted = test_addr(addr);
	return ip_addr_equal(&end.addr, &wanted) && end.port == port;
}

static struct listed_connection find_only(struct connections_request request)
{
	ck_assert_uint_eq(scan(request).n_items, 1);
	return items[0];
}

static struct listed_connection find_at(const char *vip)
{
	return find_only((struct connections_request){ .vip = filter_of(vip, 0) });
}

START_TEST(a_connection_has_both_tuples_its_state_and_its_idle_time)
{
	IN_BOTH_FAMILIES
	{
		publish(VIP2, "shop", VM0);
		open_from(CLIENT, 4000, VIP, VM0);
		open_from(CLIENT, 4000, VIP2, VM0);
		fixture_pass(&f, 7);
		struct listed_connection c = find_at(VIP);
		ck_assert(is_end(c.remote, CLIENT, 4000) && is_end(c.vip, VIP, 80) && is_end(c.dip, VM0, 8080));
		ck_assert(is_end(c.remote_at_vm, CLIENT, 4000) && !c.as_is && c.direction == CONNECTION_INBOUND);
		ck_assert(strcmp(c.state, "syn") == 0 && c.idle_s == 7);
		c = find_at(VIP2);
		const uint16_t shown_port = be16_to(f.agent.flows.entries[1].shown_port);
		ck_assert(shown_port != 4000 && is_end(c.remote_at_vm, CLIENT, shown_port) && is_end(c.remote, CLIENT, 4000));
		ck_assert_uint_eq(c.protocol, IP_PROTO_TCP);
	}
}

START_TEST(a_backend_may_see_the_vip_as_its_own_address_or_as_its_client)
{
	IN_BOTH_FAMILIES
	{
		fixture_change(&f, test_put_valid_vip(fixture_as_is(VIP2)));
		open_from(CLIENT, 4000, VIP2, VM1);
		open_from(VM0, 4001, VIP, VM0);
		struct listed_connection c = find_at(VIP2);
		ck_assert(c.as_is && c.protocol == IP_PROTO_TCP && is_end(c.dip, VM1, 80));
		ck_assert(is_end(c.remote_at_vm, CLIENT, 4000));
		c = find_only((struct connections_request){ .remote = filter_of(VM0, 0) });
		ck_assert(is_end(c.remote, VM0, 4001) && is_end(c.remote_at_vm, VIP, 4001));
	}
}

START_TEST(each_filter_selects_among_inbound_and_outbound_connections)
{
	IN_BOTH_FAMILIES
	{
		fixture_add_snat(&f, NULL);
		fixture_add_snat6(&f, NULL);
		fixture_lease(&f, in_family("203.0.113.20"), VM0, 2048, 8, 1);
		const struct test_tuple t = vm_tuple(VM0, 4000, in_family("192.0.2.9"), 443);
		struct test_frame frame = test_udp(&t, NULL, 8);
		ck_assert_int_eq(fixture_outbound(&f, 0, &frame).verdict, AGENT_TO_UPLINK);
		open_from(CLIENT, 4000, VIP, VM0);
		open_from(CLIENT, 4001, VIP, VM0);
		const struct listed_connection c = find_only((struct connections_request){ .direction = CONNECTION_OUTBOUND });
		ck_assert(is_end(c.dip, VM0, 4000) && is_end(c.remote, in_family("192.0.2.9"), 443));
		ck_assert(c.vip.port / 8 == 2048 / 8 && is_end(c.vip, in_family("203.0.113.20"), c.vip.port));
		const char *const clients[] = { "198.51.100.0/24", "2001:db8::198:51:0:0/96" };
		ck_assert_uint_eq(count((struct connections_request){ 0 }), 3);
		ck_assert_uint_eq(count((struct connections_request){ .protocol = IP_PROTO_TCP }), 2);
		ck_assert_uint_eq(count((struct connections_request){ .vip = filter_of(VIP, 80) }), 2);
		ck_assert_uint_eq(count((struct connections_request){ .vip = filter_of(VIP, 8080) }), 0);
		ck_assert_uint_eq(count((struct connections_request){ .dip = filter_of(VM0, 8080) }), 2);
		ck_assert_uint_eq(count((struct connections_request){ .dip = filter_of(VM1, 0) }), 0);
		ck_assert_uint_eq(count((struct connections_request){ .remote = filter_of(CLIENT, 4001) }), 1);
		ck_assert_uint_eq(count((struct connections_request){ .remote = filter_of(clients[is_ip6], 0) }), 2);
		ck_assert_uint_eq(count((struct connections_request){ .remote = filter_of(clients[!is_ip6], 0) }), 0);
	}
}

START_TEST(passed_and_untranslated_flows_are_neither_listed_nor_counted)
{
	begin(false, 1024);
	open_from(CLIENT, 4000, VIP, VM0);
	struct flow_tuple t = flow_entry_tuple(&f.agent.flows, &f.agent.flows.entries[0]);
	t.dip_port = 0;
	t.remote_port++;
	struct flow_entry *passed = flow_table_insert(&f.agent.flows, &t, FLOW_REFUSED);
	t.vip = t.dip;
	t.dip_port = t.vip_port;
	struct flow_entry *untranslated = flow_table_insert(&f.agent.flows, &t, FLOW_SYN);
	ck_assert_uint_eq(count((struct connections_request){ 0 }), 1);
	flow_table_remove(&f.agent.flows, passed);
	flow_table_remove(&f.agent.flows, untranslated);
	fixture_fini(&f);
}

START_TEST(a_large_table_is_read_in_slices_and_the_connections_beyond_the_limit_are_counted)
{
	const uint32_t n = 4 * CONNECTION_SCAN_ENTRIES;
	begin(false, 4 * n);
	for (uint32_t port = 1; port <= n; port++)
		open_from(CLIENT, (uint16_t)port, VIP, VM0);
	ck_assert_uint_eq(find_only((struct connections_request){ .remote = filter_of(CLIENT, n) }).remote.port, n);
	ck_assert_uint_eq(n_slices, 4);
	ck_assert_uint_eq(count((struct connections_request){ 0 }), n);
	ck_assert_uint_eq(n_slices, n / CONNECTION_SCAN_MATCHES);
	struct connections_reply reply = scan((struct connections_request){ .limit = CONNECTIONS_MAX });
	connection_page_sort(&reply);
	ck_assert(reply.n_items == CONNECTIONS_MAX && reply.n_left_out == n - CONNECTIONS_MAX);
	ck_assert_uint_eq(n_slices, n / CONNECTION_SCAN_MATCHES + CONNECTIONS_MAX / CONNECTION_SCAN_LISTED);
	for (uint32_t i = 0; i < CONNECTIONS_MAX; i++)
		ck_assert_uint_eq(items[i].remote.port, i + 1);
	fixture_fini(&f);
}

START_TEST(a_tenant_gets_only_the_connections_of_its_vips_and_none_of_an_earlier_owner)
{
	IN_BOTH_FAMILIES
	{
		publish(VIP2, "bank", VM0);
		for (uint16_t port = 1; port <= 3; port++)
			open_from(CLIENT, port, port < 3 ? VIP : VIP2, VM0);
		ck_assert(count_for("shop") == 2 && count_for("bank") == 1 && count_for("*") == 3 && count_for("sho") == 0);
		ck_assert_uint_eq(count((struct connections_request){ .is_restricted = true }), 0);
		publish(VIP, "bank", VM0);
		ck_assert_uint_eq(f.agent.flows.n_flows, 3); // the review has not ended them yet
		ck_assert(count_for("shop") == 0 && count_for("bank") == 1);
		fixture_pass(&f, 1);
		open_from(CLIENT, 4, VIP, VM0);
		ck_assert(count_for("shop") == 0 && count_for("bank") == 2);
	}
}

static void give_dip(const char *dip, const char *tenant)
{
	struct dip_policy *policy = memory_array(1, sizeof *policy);
	policy->dip = test_addr(dip);
	(void)text_copy(policy->tenant, sizeof policy->tenant, tenant);
	fixture_change(&f, (struct change){ .key = object_key_of(OBJECT_DIP_POLICY, policy), .policy = policy });
}

START_TEST(a_tenant_gets_no_connection_of_a_dip_that_has_changed_its_owner)
{
	IN_BOTH_FAMILIES
	{
		give_dip(VM0, "shop");
		open_from(CLIENT, 4000, VIP, VM0);
		ck_assert_uint_eq(count_for("shop"), 1);
		give_dip(VM0, "bank");
		ck_assert(f.agent.flows.n_flows == 1 && count_for("shop") == 0 && count_for("bank") == 0);
	}
}

START_TEST(pages_have_each_connection_once_and_the_closed_ones_last)
{
	enum { N = 700, N_CLOSED = 200, LIMIT = 64 };
	IN_BOTH_FAMILIES
	{
		bool is_seen[N] = {};
		struct connections_request request = { .limit = LIMIT };
		for (uint32_t i = 0; i < N; i++) {
			open_from(CLIENT, (uint16_t)(4000 + i * 263 % N), VIP, VM0);
			agent_flow_change_state(&f.agent, &f.agent.flows.entries[i], i < N_CLOSED ? FLOW_CLOSED : FLOW_ESTABLISHED);
		}
		for (uint32_t n = 0; n < N;) {
			struct connections_reply page = scan(request);
			connection_page_sort(&page);
			ck_assert_uint_eq(n + page.n_items + page.n_left_out, N);
			for (uint32_t i = 0; i < page.n_items; i++, n++) {
				ck_assert(!is_seen[items[i].remote.port - 4000]);
				is_seen[items[i].remote.port - 4000] = true;
				ck_assert_str_eq(items[i].state, n < N - N_CLOSED ? "established" : "closed");
			}
			connection_format_key(&items[page.n_items - 1], request.after);
		}
		ck_assert_uint_eq(count((struct connections_request){ .state = "closed" }), N_CLOSED);
		ck_assert_uint_eq(count((struct connections_request){ .state = "open" }), N - N_CLOSED);
		ck_assert_uint_eq(count((struct connections_request){ .state = "syn" }), 0);
	}
}
END_TEST

START_TEST(the_age_of_a_connection_is_a_lower_bound_after_a_restart)
{
	begin(false, 1024);
	open_from(CLIENT, 4000, VIP, VM0);
	fixture_pass(&f, 7);
	open_from(CLIENT, 4000, VIP, VM0);
	fixture_pass(&f, 2);
	struct listed_connection c = find_at(VIP);
	ck_assert(c.age_s == 9 && c.idle_s == 2 && c.is_age_exact);
	agent_use_flows(&f.agent, &(struct flow_table[]){ f.agent.flows }[0]);
	fixture_pass(&f, 3);
	c = find_at(VIP);
	ck_assert(c.age_s == 5 && !c.is_age_exact);
	fixture_fini(&f);
}
END_TEST

START_TEST(the_leader_and_the_agents_agree_on_every_state)
{
	for (enum flow_state s = FLOW_FREE + 1; s < FLOW_STATE_COUNT; s++) {
		ck_assert(connection_state_is_known(flow_state_name(s)));
		ck_assert_int_eq(connection_phase_of(flow_state_name(s)) == CONNECTION_CLOSED, flow_state_is_over(s));
	}
}
END_TEST

// As when state_dir is full.
START_TEST(closed_connections_give_way_in_a_table_that_cannot_grow)
{
	enum { USABLE = 128 };
	begin(false, 1024);
	flow_table_set_usable(&f.agent.flows, USABLE);
	f.agent.flows.cannot_grow = true;
	agent_flows_follow_reserve(&f.agent);
	for (uint32_t port = 4000; port < 4000 + 4 * USABLE; port++) {
		open_from(CLIENT, (uint16_t)port, VIP, VM0);
		for (struct flow_entry *e = f.agent.flows.entries; e < f.agent.flows.entries + USABLE; e++)
			if (e->state == FLOW_SYN)
				agent_flow_change_state(&f.agent, e, FLOW_CLOSED);
	}
	ck_assert_uint_eq(f.agent.counters.drops[DROP_FLOW_TABLE_FULL], 0);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("connection scan", pages_have_each_connection_once_and_the_closed_ones_last,
           the_age_of_a_connection_is_a_lower_bound_after_a_restart, the_leader_and_the_agents_agree_on_every_state,
           closed_connections_give_way_in_a_table_that_cannot_grow,
           a_connection_has_both_tuples_its_state_and_its_idle_time,
           a_backend_may_see_the_vip_as_its_own_address_or_as_its_client,
           each_filter_selects_among_inbound_and_outbound_connections,
           passed_and_untranslated_flows_are_neither_listed_nor_counted,
           a_large_table_is_read_in_slices_and_the_connections_beyond_the_limit_are_counted,
           a_tenant_gets_only_the_connections_of_its_vips_and_none_of_an_earlier_owner,
           a_tenant_gets_no_connection_of_a_dip_that_has_changed_its_owner)
