// Random commands on a small range of addresses. The managers must choose the blocks and addresses that a search from
// the bottom finds, keep every rule of networks after each command, and decide alike after a snapshot.
#include "common/model/pools/addr_range.h"
#include "manager/core/networks/network_rules.h"
#include "tests/support/seed.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/core/networks/network_changes.h"

enum { N_STEPS = 12000, FIRST_DIP = 0x64400000, N_DIPS = 256 }; // 100.64.0.0/24

static unsigned seed;
static uint32_t n_blocks, n_addresses, n_refusals;

static uint32_t pick(uint32_t n)
{
	return (uint32_t)rand_r(&seed) % n;
}

static struct ip_addr dip_at(uint32_t i)
{
	return ip_addr_from_v4(be32_from(FIRST_DIP + i));
}

static const char *any_dip(char text[IP_ADDR_TEXT_BYTES])
{
	const struct store *s = &state.store;
	const uint32_t n = store_n_addresses(s);
	const struct ip_addr dip = n > 0 && pick(3) > 0 ? store_address(s, pick(n))->dip : dip_at(pick(N_DIPS));
	return ip_addr_format(&dip, text);
}

// ---- the naive model ----

static const struct network *network_of(const struct ip_addr *dip)
{
	const struct network *found = NULL;
	for (uint32_t i = 0; i < state.store.networks.n; i++) {
		const struct network *n = store_at(&state.store.networks, i);
		for (uint32_t k = 0; k < n->n_blocks; k++) {
			if (ip_prefix_contains(&n->blocks[k], dip)) {
				ck_assert_ptr_null(found);
				found = n;
			}
		}
	}
	return found;
}

static bool is_resting(const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < state.store.block_rests.n; i++)
		if (ip_prefix_contains(&((const struct block_rest *)store_at(&state.store.block_rests, i))->block, dip))
			return true;
	return false;
}

static bool is_reserved(const struct ip_addr *dip)
{
	return network_prefixes_contain(&state.store.settings, dip);
}

// Marks the lowest run of free addresses as taken. -1: there is none.
static int take_lowest_run(bool is_free[N_DIPS], int size)
{
	for (int first = 0; first < N_DIPS; first += size) {
		if (memchr(is_free + first, false, (size_t)size) == NULL) {
			memset(is_free + first, false, (size_t)size);
			return first;
		}
	}
	return -1;
}

static void check_invariants(void)
{
	const struct store *s = &state.store;
	for (uint32_t i = 0; i < N_DIPS; i++) {
		const struct ip_addr addr = dip_at(i);
		const struct network *n = network_of(&addr);
		const struct vip_config *vip = store_lookup_vip(s, &addr);
		const struct dip_info *dip = store_lookup_address(s, &addr);
		if (n != block_index_lookup(&state.index.blocks, &addr) ||
		    (n != NULL && (!is_reserved(&addr) || is_resting(&addr))))
			ck_abort_msg("the block of address %u", i);
		if (dip != NULL && is_reserved(&addr) &&
		    (vip != NULL || n == NULL || strcmp(store_owner(s, &addr), n->tenant) != 0))
			ck_abort_msg("the member at address %u", i);
	}
	for (uint32_t i = 0; i < s->vips.n; i++) {
		const struct vip_config *vip = store_vip(s, i);
		const struct ip_addr id = network_id(vip->tenant, vip->network);
		const struct network *n = store_lookup_network(s, &id);
		const struct ip_addr *dip = &vip->endpoints[0].dips[0].dip;
		ck_assert(vip->network[0] != '\0' ? n != NULL && network_of(dip) == n : !is_reserved(dip));
		ck_assert(vip->is_private ? n != NULL && network_of(&vip->vip) == n : !is_reserved(&vip->vip));
	}
	for (uint32_t i = 0; i < s->dips.n; i++)
		for (uint32_t k = 0; k < i; k++)
			if (strcmp(store_dip(s, i)->interface, store_dip(s, k)->interface) == 0)
				ck_assert_ptr_eq(network_of(&store_dip(s, i)->dip), network_of(&store_dip(s, k)->dip));
}

// ---- steps ----

static void change_network(const char *tenant, const char *name)
{
	static const char *const subnets[] = { "10.0.0.0/29", "10.0.1.0/28", "10.0.2.0/27", "10.0.3.0/26", "10.0.4.0/29" };
	struct change c = put_network(tenant, name, "");
	const struct ip_addr id = c.key.addr;
	const struct network *old = store_lookup_network(&state.store, &id);
	bool is_free[N_DIPS];
	struct ip_addr wanted[LIMIT_SUBNETS];
	bool has_room = true;
	for (uint32_t i = 0; i < N_DIPS; i++) {
		const struct ip_addr addr = dip_at(i);
		is_free[i] = is_reserved(&addr) && network_of(&addr) == NULL && !is_resting(&addr);
	}
	for (uint32_t i = pick(5); i < 5; i += 1 + pick(4)) {
		struct ip_prefix *subnet = &c.network->subnets[c.network->n_subnets];
		struct ip_addr *block = &wanted[c.network->n_subnets++];
		read_prefixes(subnets[i], subnet);
		if (old != NULL && network_to_dip(old, &subnet->addr, block))
			continue;
		const int first = take_lowest_run(is_free, 1 << (32 - subnet->bits));
		has_room = has_room && first >= 0;
		*block = dip_at((uint32_t)first);
	}
	const int code = put("", c);
	ck_assert_msg(code == 0 ? has_room : code == ERR_CONFLICT || !has_room, "%s", err.text);
	const struct network *now = store_lookup_network(&state.store, &id);
	for (uint32_t i = 0; code == 0 && i < now->n_blocks; i++, n_blocks++)
		ck_assert(ip_addr_equal(&now->blocks[i].addr, &wanted[i]));
}

static void start_vm(const char *tenant, const char *name, const char *vm)
{
	const struct change c = request_member(MOVE_START, tenant, name, vm, "host1");
	const struct network *n = store_lookup_network(&state.store, &c.dip.move.network);
	struct member_address members[2];
	struct ip_addr wanted = { { 0 } };
	cluster_state_get_members(&state, &(struct identity){ 0 }, &c.dip, members);
	for (uint32_t i = n != NULL ? n->n_blocks : 0; i-- > 0;) {
		const struct addr_range range = addr_range_of_prefix(&n->blocks[i]);
		for (uint64_t offset = addr_range_size(&range) - 2; offset >= 2; offset--) {
			const struct ip_addr addr = addr_range_at(&range, offset);
			if (store_lookup_address(&state.store, &addr) == NULL && store_lookup_vip(&state.store, &addr) == NULL)
				wanted = addr;
		}
	}
	if (!ip_addr_is_unspecified(&members[0].dip))
		wanted = members[0].dip;
	const int code = put("", c);
	ck_assert_msg(code == 0 || ip_addr_is_unspecified(&wanted) || strcmp(err.field, "interface") == 0, "%s", err.text);
	if (code != 0)
		return;
	ck_assert_str_eq(store_lookup_dip(&state.store, &wanted)->vm, vm);
	n_addresses++;
}

static struct change any_change(const char *tenant, const char *name, const char *vm)
{
	static const char *const prefixes[] = { "100.64.0.0/24", "100.64.0.0/25", "100.64.0.0/26 100.64.0.128/25" };
	char dip[IP_ADDR_TEXT_BYTES];
	char addr[IP_ADDR_TEXT_BYTES];
	const struct store *s = &state.store;
	const uint32_t n = s->vips.n;
	struct change c;
	switch (pick(14)) {
	case 0: return put_prefixes(prefixes[pick(3)]);
	case 1: return request_member(MOVE_STOP, tenant, name, vm, "host1");
	case 2:
		c = test_put_dip(any_dip(dip), "host1", vm);
		memset(c.dip.mac, 0, sizeof c.dip.mac);
		ck_assert(text_copy(c.dip.vm, sizeof c.dip.vm, vm));
		return c;
	case 3: return test_put_policy(any_dip(dip), pick(2) == 0 ? tenant : "", "");
	case 4: return test_delete(OBJECT_DIP_POLICY, any_dip(dip));
	case 5: return put_network_vip(tenant, name, vm, "0.0.0.0", true, any_dip(dip));
	case 6:
		return put_network_vip(tenant, pick(2) == 0 ? name : "", "", pick(2) == 0 ? any_dip(addr) : "203.0.113.1",
		                       pick(2) == 0, any_dip(dip));
	case 7:
	case 8: return test_delete(OBJECT_VIP, n > 0 ? ip_addr_format(&store_vip(s, pick(n))->vip, addr) : "203.0.113.1");
	case 9: return delete_network(tenant, name);
	default: return test_delete(OBJECT_DIP, any_dip(dip));
	}
}

static void take_step(void)
{
	const char *tenant = pick(2) == 0 ? "shop" : "bank";
	const char name[] = { (char)('a' + pick(3)), '\0' };
	const char vm[] = { (char)('a' + pick(26)), '\0' };
	const uint32_t kind = pick(20);
	struct state_command command = { 0 };
	if (kind < 2) {
		change_network(tenant, name);
	} else if (kind < 5) {
		start_vm(tenant, name, vm);
	} else if (kind == 5) {
		ck_assert_int_eq(network_rules_list_rested(&state.store,
		                                           &(struct held_versions){ state.store.version - pick(9), UINT64_MAX },
		                                           1, &command.changes),
		                 0);
		ALLOWED(apply("", &command));
	} else {
		for (uint32_t i = pick(4) == 0 ? 3 : 1; i > 0; i--) {
			struct change c = any_change(tenant, name, vm);
			ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
		}
		n_refusals += apply("", &command) != 0;
	}
}

START_TEST(the_state_keeps_the_rules_of_networks)
{
	seed = test_seed();
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", "schema 13 ; cluster 7"));
	ALLOWED(put("", put_routing_host("host1", "10.0.0.21")));
	ALLOWED(put("", put_prefixes("100.64.0.0/24")));
	for (uint32_t i = 0; i < N_STEPS; i++) {
		take_step();
		check_invariants();
		if (pick(200) > 0)
			continue;
		const uint32_t n_gaps = addr_index_count(&state.index.blocks.gaps, 0);
		replace_by_snapshot(&state);
		ck_assert_uint_eq(addr_index_count(&state.index.blocks.gaps, 0), n_gaps);
	}
	ck_assert_msg(n_blocks > 100 && n_addresses > 100 && n_refusals > 100, "%u %u %u", n_blocks, n_addresses,
	              n_refusals);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("network-state", the_state_keeps_the_rules_of_networks)
