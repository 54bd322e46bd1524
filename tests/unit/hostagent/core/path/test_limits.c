// The limits of connections for each backend and for each client, by hash and by load, in both families.
#include "common/base/memory.h"
#include "hostagent/core/path/conntrack/limits.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/balanced_site.h"

static struct balanced_site site;

static uint16_t port_of_a(void)
{
	return balanced_port_of(&site, 'A');
}

static char client_sends(uint16_t port, uint8_t flags)
{
	return balanced_client_sends(&site, port, flags);
}

// Returns the VM that has answered the SYN, or '-'.
static char begin_handshake(uint16_t port)
{
	const char vm = client_sends(port, TCP_SYN);
	if (vm != '-')
		ck_assert_int_eq(balanced_vm_sends(&site, vm, port, TCP_SYN | TCP_ACK), AGENT_TO_UPLINK);
	return vm;
}

static char connect_from(uint16_t port)
{
	const char vm = begin_handshake(port);
	if (vm != '-')
		ck_assert_int_eq(client_sends(port, TCP_ACK), vm);
	return vm;
}

static uint16_t open_at_a(void)
{
	const uint16_t port = port_of_a();
	ck_assert_int_eq(connect_from(port), 'A');
	return port;
}

static void assert_refused(enum drop_reason reason)
{
	ck_assert_int_eq(client_sends(port_of_a(), TCP_SYN), '-');
	ck_assert(site.last.verdict == AGENT_TO_UPLINK && site.last.reason == reason);
	ck_assert_uint_eq(site.last_tcp_flags, TCP_RST | TCP_ACK);
}

static void limit(uint32_t of_backend, uint32_t of_client, const char *generations)
{
	site.max_connections = of_backend;
	site.max_client_connections = of_client;
	balanced_configure(&site, generations);
}

#define IN_BOTH_FAMILIES(name) BALANCED_TEST(name, site, balanced_init(&site, is_ip6, BALANCED_FLOWS))

IN_BOTH_FAMILIES(a_full_backend_refuses_at_once_until_a_connection_ends)
{
	site.is_by_hash = true;
	limit(3, 0, "AC");
	const uint16_t ports[] = { open_at_a(), open_at_a(), open_at_a() };
	assert_refused(DROP_BACKEND_FULL);
	ck_assert_int_eq(connect_from(balanced_port_of(&site, 'C')), 'C');
	(void)client_sends(ports[0], TCP_RST);
	(void)balanced_vm_sends(&site, 'A', ports[1], TCP_FIN | TCP_ACK);
	(void)client_sends(ports[2], TCP_FIN | TCP_ACK);
	for (int i = 0; i < 3; i++)
		open_at_a();
	assert_refused(DROP_BACKEND_FULL);
	const struct traffic_counts counts = balanced_counts(&site, 'A');
	ck_assert(counts.begun == 8 && counts.outcomes[TRAFFIC_LIMITED] == 2);
}

IN_BOTH_FAMILIES(a_client_at_its_limit_leaves_room_for_others)
{
	limit(3, 2, "A");
	open_at_a();
	open_at_a();
	assert_refused(DROP_CLIENT_LIMIT);
	site.client = "198.51.100.2";
	open_at_a();
	assert_refused(DROP_BACKEND_FULL);
}

IN_BOTH_FAMILIES(a_connection_that_only_its_client_has_closed_counts_again_after_a_second)
{
	limit(1, 0, "A");
	(void)client_sends(open_at_a(), TCP_FIN | TCP_ACK);
	const uint16_t second = open_at_a();
	(void)client_sends(second, TCP_FIN | TCP_ACK);
	assert_refused(DROP_BACKEND_FULL);
	(void)balanced_vm_sends(&site, 'A', second, TCP_FIN | TCP_ACK);
	balanced_wait(&site, LIMIT_CLOSING_MS * 1000ull);
	assert_refused(DROP_BACKEND_FULL);
}

IN_BOTH_FAMILIES(handshakes_take_no_place_and_the_excess_never_reaches_the_backend)
{
	uint16_t ports[300];
	limit(2, 0, "A");
	for (size_t i = 0; i < countof(ports); i++)
		ck_assert_int_eq(begin_handshake(ports[i] = port_of_a()), 'A');
	open_at_a();
	ck_assert_int_eq(client_sends(ports[0], TCP_ACK), 'A');
	ck_assert_int_eq(client_sends(ports[1], TCP_ACK), '-');
	ck_assert_uint_eq(site.last.reason, DROP_BACKEND_FULL);
	ck_assert_uint_eq(site.hosts[0].agent.idle_resets.n, 2); // one RST for each end
	ck_assert_int_eq(client_sends(ports[1], TCP_ACK | TCP_PSH), '-');
	ck_assert_uint_eq(balanced_counts(&site, 'A').outcomes[TRAFFIC_LIMITED], 1);
}

IN_BOTH_FAMILIES(open_connections_count_when_a_limit_is_set_and_after_a_restart)
{
	limit(0, 0, "A");
	const uint16_t ports[] = { open_at_a(), open_at_a(), open_at_a() };
	limit(2, 0, "A");
	assert_refused(DROP_BACKEND_FULL);
	limit(0, 3, "A");
	balanced_restart(&site, 0);
	assert_refused(DROP_CLIENT_LIMIT);
	ck_assert_int_eq(client_sends(ports[0], TCP_RST), 'A');
	open_at_a();
	limit(0, 0, "A");
	ck_assert_uint_eq(site.hosts[0].agent.meters->limits->n_used, 0);
	open_at_a();
}

IN_BOTH_FAMILIES(expired_connections_leave_nothing_in_the_counts)
{
	limit(5, 5, "A");
	(void)client_sends(open_at_a(), TCP_FIN | TCP_ACK);
	fixture_pass(&site.hosts[0], 300);
	ck_assert_uint_eq(site.hosts[0].agent.meters->limits->n_used, 0);
}

// C weighs so little that its load alone would get it nothing.
IN_BOTH_FAMILIES(by_load_a_client_is_refused_only_when_all_backends_are_full)
{
	uint32_t n[3] = {};
	limit(10, 0, "A9B9C");
	for (int i = 0; i < 30; i++) {
		const char vm = connect_from(port_of_a());
		ck_assert_int_ne(vm, '-');
		n[vm - 'A']++;
	}
	ck_assert(n[0] == 10 && n[1] == 10 && n[2] == 10);
	assert_refused(DROP_BACKEND_FULL);
}

IN_BOTH_FAMILIES(by_load_simultaneous_handshakes_fill_the_backends_exactly)
{
	uint16_t ports[30];
	limit(10, 0, "A9B9C");
	for (size_t i = 0; i < countof(ports); i++)
		ck_assert_int_ne(begin_handshake(ports[i] = site.next_port++), '-');
	for (size_t i = 0; i < countof(ports); i++)
		ck_assert_int_ne(client_sends(ports[i], TCP_ACK), '-');
}

IN_BOTH_FAMILIES(by_load_a_full_owner_passes_to_a_backend_that_is_flooded_but_has_room)
{
	limit(2, 0, "A");
	open_at_a();
	open_at_a();
	limit(2, 0, "A,AC");
	for (uint32_t i = 0; i < 2 * OFFERS_FLOOD_HANDSHAKES; i++)
		ck_assert_int_eq(client_sends(balanced_port_of(&site, 'C'), TCP_SYN), 'C');
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(connect_from(port_of_a()), 'C');
	assert_refused(DROP_BACKEND_FULL);
}

START_TEST(the_counts_hold_100000_clients_and_a_backend_beside_any_number)
{
	struct limit_counts *t = memory_array(1, sizeof *t);
	const struct mono_time now = mono_from_us(5'000'000);
	uint32_t n_missing = 0;
	for (uint64_t i = 0; i < 100'000; i++)
		n_missing += !limit_counts_add(t, (struct limit_key){ hash_mix64(i), true }, false, now);
	ck_assert_uint_le(n_missing, 10);
	for (uint64_t i = 100'000; i < 2 * LIMIT_CLIENT_SLOTS; i++)
		(void)limit_counts_add(t, (struct limit_key){ hash_mix64(i), true }, false, now);
	ck_assert(limit_counts_add(t, (struct limit_key){ hash_mix64(0), false }, false, now));
	ck_assert_uint_eq(limit_counts_read(t, (struct limit_key){ hash_mix64(0), true }, 9, now), 1);
	memory_free(t);
}
END_TEST

SUITE_MAIN("limits", a_full_backend_refuses_at_once_until_a_connection_ends,
           a_client_at_its_limit_leaves_room_for_others,
           a_connection_that_only_its_client_has_closed_counts_again_after_a_second,
           handshakes_take_no_place_and_the_excess_never_reaches_the_backend,
           open_connections_count_when_a_limit_is_set_and_after_a_restart,
           expired_connections_leave_nothing_in_the_counts, by_load_a_client_is_refused_only_when_all_backends_are_full,
           by_load_simultaneous_handshakes_fill_the_backends_exactly,
           by_load_a_full_owner_passes_to_a_backend_that_is_flooded_but_has_room,
           the_counts_hold_100000_clients_and_a_backend_beside_any_number)
