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

SUITE_MAIN("manager whole", a_dip_has_one_translated_vip_and_any_number_as_they_are, a_prefix_overlaps_with_nothing,
           a_dip_keeps_its_block_of_the_outside_address_and_the_next_one_waits_for_a_free_one)
