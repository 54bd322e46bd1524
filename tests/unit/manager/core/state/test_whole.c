// The rules of VIPs that a VM has as a whole, and of the outside addresses of hosts.
#include "tests/support/vip_builder.h"
#include "tests/unit/manager/authors.h"

#define OPERATOR "operator/alice"
#define DIP "10.1.1.11"
#define DIP6 "2001:db8:1::11"

static void set_up(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", "schema 4 ; cluster 7 ; host host1 10.0.0.21 ; dip " DIP " host1 vm1 if1 02:00:00:00:00:01"));
}

static int give_to(struct vip_config *vip, const char *dip, struct vip_vm vm)
{
	vip->vm = vm;
	vip->vm.dip = addr_of(dip);
	return put(OPERATOR, test_put_vip(vip));
}

static int give(const char *vip, const char *dip, struct vip_vm vm)
{
	return give_to(test_empty_vip(vip), dip, vm);
}

START_TEST(a_dip_has_one_translated_vip_and_any_number_as_they_are)
{
	set_up();
	ALLOWED(give("203.0.113.50", DIP, (struct vip_vm){ 0 }));
	ck_assert(vip_config_has_vm(store_vip(&state.store, 0)));
	REFUSED(give("203.0.113.51", DIP, (struct vip_vm){ 0 }), ERR_CONFLICT, "203.0.113.50");
	ALLOWED(give("203.0.113.51", DIP, (struct vip_vm){ .as_is = true }));
	ALLOWED(give("203.0.113.52", DIP, (struct vip_vm){ .as_is = true }));
	ALLOWED(say(OPERATOR, "dip 10.1.1.12 host1 vm1 if1 02:00:00:00:00:01"));
	REFUSED(say(OPERATOR, "dip 10.1.1.13 host1 vm2 if1 02:00:00:00:00:01"), ERR_CONFLICT, "same VM name");
	REFUSED(give("203.0.113.53", "203.0.113.50", (struct vip_vm){ 0 }), ERR_CONFLICT, "is a VIP");
	REFUSED(give_to(vip_of("203.0.113.54 shop snat 10.1.1.12"), "10.1.1.12", (struct vip_vm){ 0 }), ERR_INVALID,
	        "combined with \"snat\"");
	REFUSED(
		give_to(vip_of("203.0.113.54 shop web tcp 80 10.1.1.12:80"), "10.1.1.12", (struct vip_vm){ .is_direct = true }),
		ERR_INVALID, "needs a mux");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_prefix_overlaps_with_nothing)
{
	const struct vip_vm wide = { .as_is = true, .prefix_bits = 56 };
	const struct vip_vm narrow = { .as_is = true, .prefix_bits = 64 };
	set_up();
	REFUSED(give("2001:db8:f:50::", DIP6, (struct vip_vm){ .prefix_bits = 64 }), ERR_INVALID, "as_is");
	REFUSED(give("2001:db8:f:50::1", DIP6, narrow), ERR_INVALID, "bits beyond");
	ALLOWED(give("2001:db8:f:50::", DIP6, narrow));
	REFUSED(give("2001:db8:f:50::7", DIP6, (struct vip_vm){ 0 }), ERR_CONFLICT, "in the prefix");
	REFUSED(say(OPERATOR, "dip 2001:db8:f:50::7 host1 vm2 if2 02:00:00:00:00:02"), ERR_CONFLICT, "in the prefix");
	REFUSED(give("2001:db8:f::", DIP6, wide), ERR_CONFLICT, "2001:db8:f:50::");
	ALLOWED(give("2001:db8:f:100::", DIP6, wide));
	cluster_state_fini(&state);
}
END_TEST

static uint16_t slot_of(const char *dip)
{
	const struct ip_addr addr = addr_of(dip);
	return store_lookup_dip(&state.store, &addr)->outside_slot;
}

START_TEST(a_dip_keeps_its_block_of_the_outside_address_and_the_next_one_waits_for_a_free_one)
{
	set_up();
	struct change host = test_put_node(OBJECT_HOST, "host1", "10.0.0.21");
	host.node.outside = (struct outside){ .addrs = { addr_of("198.51.100.101") } };
	ALLOWED(put(OPERATOR, host));
	const uint32_t n_slots = outside_n_slots(&store_host(&state.store, 0)->outside);
	char text[128];
	for (uint32_t i = 0; i < n_slots; i++) {
		(void)text_format(text, sizeof text, "dip 10.1.2.%u host1 v%u i%u 02:00:00:00:00:02", i + 1, i, i);
		ALLOWED(say(OPERATOR, text));
	}
	(void)text_format(text, sizeof text, "10.1.2.%u", n_slots);
	ck_assert(slot_of(DIP) == 1 && slot_of("10.1.2.1") == 2 && slot_of(text) == 0);
	ALLOWED(say("agent/host1", "host host1 10.0.0.21"));
	ALLOWED(say(OPERATOR, "-dip " DIP));
	ck_assert(slot_of("10.1.2.1") == 2 && slot_of(text) == 1);
	REFUSED(give("198.51.100.101", DIP, (struct vip_vm){ 0 }), ERR_CONFLICT, "host1");
	cluster_state_fini(&state);
}
END_TEST

static void attach(uint32_t n, const char *host)
{
	char text[128];
	(void)text_format(text, sizeof text, "dip 10.1.2.%u %s v%u i%u 02:00:00:00:00:02", n, host, n, n);
	ALLOWED(say(OPERATOR, text));
}

static void migrate(const char *addr, const char *host)
{
	const struct ip_addr dip = addr_of(addr);
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &dip), .dip = *store_lookup_dip(&state.store, &dip) };
	(void)text_copy(c.dip.host, sizeof c.dip.host, host);
	c.dip.move = (struct dip_move){ .step = MOVE_PREPARE };
	ALLOWED(put(OPERATOR, c));
	c.dip.move.step = MOVE_SWITCH;
	ALLOWED(put(OPERATOR, c));
}

// DIP has slot 1 of host1.
static void set_up_three_hosts(const char *schema)
{
	static const char *const hosts[][3] = { { "host1", "10.0.0.21", "198.51.100.101" },
		                                    { "host2", "10.0.0.22", "198.51.100.102" },
		                                    { "host3", "10.0.0.23", "198.51.100.103" } };
	set_up();
	ALLOWED(say("", schema));
	for (size_t i = 0; i < 3; i++) {
		struct change host = test_put_node(OBJECT_HOST, hosts[i][0], hosts[i][1]);
		host.node.outside = (struct outside){ .addrs = { addr_of(hosts[i][2]) } };
		ALLOWED(put(OPERATOR, host));
	}
}

START_TEST(a_vm_that_moves_keeps_the_blocks_that_its_connections_use)
{
	set_up_three_hosts("schema 13");
	attach(1, "host2");
	migrate(DIP, "host2");
	migrate(DIP, "host3");
	attach(2, "host1");
	attach(3, "host2");
	ck_assert(slot_of(DIP) == 1 && slot_of("10.1.2.2") == 2 && slot_of("10.1.2.3") == 3);
	ALLOWED(say(OPERATOR, "-dip 10.1.2.1"));
	migrate(DIP, "host2");
	ck_assert_uint_eq(slot_of(DIP), 2);
	migrate(DIP, "host1");
	ck_assert_uint_eq(slot_of(DIP), 1);
	ALLOWED(say(OPERATOR, "-dip " DIP));
	attach(4, "host1");
	ck_assert_uint_eq(slot_of("10.1.2.4"), 1);
	cluster_state_fini(&state);
}
END_TEST

// What the VM's connections may use: its slots on its present, its previous and its first host.
struct stays {
	int hosts[3]; // in that order, from 1; 0: none
	uint16_t slots[4]; // by host
};

static uint16_t slot_in_use(const struct stays *s, int host)
{
	return s->hosts[0] == host || s->hosts[1] == host || s->hosts[2] == host ? s->slots[host] : 0;
}

START_TEST(no_two_vms_use_one_block_whatever_their_moves)
{
	enum { N_VMS = 8 };
	static const char *const hosts[] = { NULL, "host1", "host2", "host3" };
	struct stays vms[N_VMS] = { 0 };
	unsigned seed = test_seed();
	set_up_three_hosts("schema 13");
	for (int step = 0; step < 2000; step++) {
		const uint32_t n = (uint32_t)rand_r(&seed) % N_VMS;
		const int host = 1 + rand_r(&seed) % 3;
		struct stays *vm = &vms[n];
		char command[32];
		(void)text_format(command, sizeof command, "-dip 10.1.2.%u", n + 1);
		const char *dip = command + strlen("-dip ");
		if (vm->hosts[0] == host) {
			ALLOWED(say(OPERATOR, command));
			*vm = (struct stays){ 0 };
			continue;
		}
		if (vm->hosts[0] == 0) {
			attach(n + 1, hosts[host]);
			vm->hosts[2] = host;
		} else {
			migrate(dip, hosts[host]);
		}
		ck_assert(slot_in_use(vm, host) == 0 || slot_in_use(vm, host) == slot_of(dip));
		vm->hosts[1] = vm->hosts[0];
		vm->hosts[0] = host;
		vm->slots[host] = slot_of(dip);
		for (uint32_t k = 0; k < N_VMS; k++)
			ck_assert_msg(k == n || slot_in_use(&vms[k], host) != slot_of(dip), "step %d", step);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_full_host_gives_away_the_block_that_was_left_first)
{
	set_up_three_hosts("schema 13");
	const uint32_t n_slots = outside_n_slots(&store_host(&state.store, 0)->outside);
	for (uint32_t n = 2; n <= n_slots; n++)
		attach(n, "host1");
	migrate("10.1.2.7", "host2");
	migrate(DIP, "host2");
	for (uint32_t n = 101; n <= 103; n++)
		attach(n, "host1");
	ck_assert(slot_of("10.1.2.101") == 7 && slot_of("10.1.2.102") == 1 && slot_of("10.1.2.103") == 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(entries_of_an_earlier_schema_give_a_block_away_at_once)
{
	set_up_three_hosts("schema 12");
	migrate(DIP, "host2");
	attach(1, "host1");
	ck_assert_uint_eq(slot_of("10.1.2.1"), 1);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_dip_has_one_vip_by_dhcp_and_then_no_translated_one)
{
	const struct vip_vm leased = { .as_is = true, .by_dhcp = true };
	set_up();
	REFUSED(give("203.0.113.50", DIP, (struct vip_vm){ .by_dhcp = true }), ERR_INVALID, "as_is");
	ALLOWED(give("203.0.113.50", DIP, leased));
	REFUSED(give("203.0.113.51", DIP, leased), ERR_CONFLICT, "203.0.113.50");
	REFUSED(give("203.0.113.51", DIP, (struct vip_vm){ 0 }), ERR_CONFLICT, "203.0.113.50");
	ALLOWED(give("203.0.113.51", DIP, (struct vip_vm){ .as_is = true }));
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("manager whole", no_two_vms_use_one_block_whatever_their_moves,
           a_vm_that_moves_keeps_the_blocks_that_its_connections_use,
           a_full_host_gives_away_the_block_that_was_left_first, entries_of_an_earlier_schema_give_a_block_away_at_once,
           a_dip_has_one_translated_vip_and_any_number_as_they_are, a_prefix_overlaps_with_nothing,
           a_dip_keeps_its_block_of_the_outside_address_and_the_next_one_waits_for_a_free_one,
           a_dip_has_one_vip_by_dhcp_and_then_no_translated_one)
