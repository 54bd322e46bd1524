// Shared addresses in the replicated state: who may share and claim one, where it is attached, and who hears of it.
#include "common/model/conditions/conditions.h"
#include "manager/core/distribution/distribution.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/core/trust/grants.h"

#define OPERATOR "operator/alice"
#define SHOP "tenant/shop"
#define SHARED "10.1.9.100"
#define A "10.1.1.11"
#define B "10.1.2.11"
#define C "10.1.2.12"
#define OF_BANK "10.1.3.11"
#define N_HOSTS 3

static const struct dip_info *lookup(const char *text)
{
	const struct ip_addr addr = addr_of(text);
	return store_lookup_address(&state.store, &addr);
}

static const struct dip_policy *policy_of(const char *text)
{
	const struct ip_addr addr = addr_of(text);
	return store_lookup_policy(&state.store, &addr);
}

static struct change put_host(const char *name, const char *addr, bool routes_follow)
{
	struct change c = test_put_node(OBJECT_HOST, name, addr);
	c.node.routes_follow = routes_follow;
	return c;
}

static struct change put_dip(const char *dip, const char *host, const char *vm, enum move_step step)
{
	struct change c = test_put_dip(dip, host, vm);
	(void)text_copy(c.dip.vm, sizeof c.dip.vm, vm);
	c.dip.move.step = (uint8_t)step;
	return c;
}

static void set_up(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	now_ms = TEST_TIME_MS;
	ALLOWED(say("", "schema 13 ; cluster 7"));
	ALLOWED(put("", put_host("host1", "10.0.0.21", true)));
	ALLOWED(put("", put_host("host2", "10.0.0.22", true)));
	ALLOWED(put("", put_host("host3", "10.0.0.23", true)));
	const char *const vms[][4] = { { A, "host1", "a", "shop" },
		                           { B, "host2", "b", "shop" },
		                           { C, "host2", "c", "shop" },
		                           { OF_BANK, "host3", "teller", "bank" } };
	for (size_t i = 0; i < sizeof vms / sizeof *vms; i++) {
		ALLOWED(put(OPERATOR, put_dip(vms[i][0], vms[i][1], vms[i][2], MOVE_START)));
		ALLOWED(put(OPERATOR, test_put_policy(vms[i][0], vms[i][3], "")));
	}
}

static int share_list(const char *author, const char *address, const char *const *sharers)
{
	struct change c = { .dip = { .dip = addr_of(address), .sharing.step = SHARING_SET } };
	c.key = object_key_of(OBJECT_DIP, &c.dip);
	while (*sharers != NULL)
		c.dip.sharing.sharers[c.dip.sharing.n_sharers++] = addr_of(*sharers++);
	return put(author, c);
}
#define SHARE(author, address, ...) share_list(author, address, (const char *const[]){ __VA_ARGS__, NULL })

static int claim_from(const char *host, const char *address, const char *sharer, enum sharing_step step,
                      uint64_t age_ms)
{
	char author[IDENTITY_TEXT_BYTES];
	struct change c = { .dip = {
							.dip = addr_of(address),
							.sharing = { .step = (uint8_t)step, .holder = addr_of(sharer), .claimed_ms = age_ms } } };
	c.key = object_key_of(OBJECT_DIP, &c.dip);
	(void)text_copy(c.dip.host, sizeof c.dip.host, host);
	(void)text_format(author, sizeof author, "agent/%s", host);
	return put(author, c);
}

static void claim(const char *sharer, enum sharing_step step, uint64_t age_ms)
{
	ALLOWED(claim_from(lookup(sharer)->host, SHARED, sharer, step, age_ms));
}

// "VM@HOST", with a ? while nobody claims it.
static const char *place(void)
{
	static char text[3 * NAME_BYTES];
	const struct dip_info *dip = lookup(SHARED);
	if (dip == NULL || dip->is_stopped)
		return dip == NULL ? "deleted" : "stopped";
	(void)text_format(text, sizeof text, "%s@%s%s", dip->vm, dip->host, dip->sharing.is_claimed ? "" : "?");
	return text;
}

static bool last_event_is(enum event_type type)
{
	struct event_list events;
	ck_assert_int_eq(event_ring_get_all(&state.events, &events), 0);
	const bool is_so = event_is(&events.items[events.n - 1], type);
	event_list_fini(&events);
	return is_so;
}

START_TEST(the_latest_announcement_wins_even_if_it_arrives_first)
{
	set_up();
	ALLOWED(SHARE(OPERATOR, SHARED, A, B, C));
	ck_assert_str_eq(place(), "a@host1?");
	claim(B, SHARING_ANNOUNCED, 0);
	ck_assert(last_event_is(EVENT_DIP_CLAIMED));
	replace_by_snapshot(&state);
	claim(A, SHARING_ANNOUNCED, 1001); // commands are a second apart
	ck_assert_str_eq(place(), "b@host2");
	claim(C, SHARING_ANNOUNCED, 1500);
	ck_assert_str_eq(place(), "c@host2");
	ck_assert_str_eq(lookup(SHARED)->interface, "c");
	ck_assert_mem_eq(lookup(SHARED)->mac, lookup(C)->mac, 6);
	ck_assert_uint_gt(lookup(SHARED)->rank, lookup(C)->rank);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_vm_that_only_has_the_address_gets_it_once_the_holder_has_not)
{
	set_up();
	ALLOWED(SHARE(OPERATOR, SHARED, A, B));
	claim(B, SHARING_PRESENT, 0);
	claim(A, SHARING_PRESENT, 0);
	claim(A, SHARING_ABSENT, 0);
	ck_assert_str_eq(place(), "b@host2");
	claim(B, SHARING_ABSENT, 0);
	ck_assert(last_event_is(EVENT_DIP_UNCLAIMED));
	ck_assert_str_eq(place(), "b@host2?");
	claim(A, SHARING_PRESENT, 0);
	ck_assert_str_eq(place(), "a@host1");
	ALLOWED(say("", "gone host1 silence=1"));
	claim(B, SHARING_PRESENT, 0);
	ck_assert_str_eq(place(), "b@host2");
	ck_assert_str_eq(lookup(SHARED)->move.first_host, "");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(only_the_host_of_a_sharer_can_claim)
{
	set_up();
	ALLOWED(SHARE(OPERATOR, SHARED, A, B));
	ALLOWED(put(OPERATOR, grant_of("agent/host3", "*", "10.1.0.0/16", NULL, 0)));
	const uint64_t version = state.store.version;
	ALLOWED(claim_from("host3", SHARED, B, SHARING_ANNOUNCED, 0));
	ALLOWED(claim_from("host3", SHARED, OF_BANK, SHARING_ANNOUNCED, 0));
	ALLOWED(claim_from("host2", SHARED, C, SHARING_ANNOUNCED, 0));
	ALLOWED(claim_from("host2", A, B, SHARING_ANNOUNCED, 0));
	ALLOWED(put("agent/host3", put_dip(SHARED, "host3", "a", MOVE_PREPARE)));
	REFUSED(put("agent/host3", put_dip(SHARED, "host3", "teller", MOVE_NONE)), ERR_CONFLICT, "is a shared address");
	REFUSED(put(OPERATOR, put_dip(SHARED, "host1", "a", MOVE_START)), ERR_CONFLICT, "is a shared address");
	DENIED(SHARE("agent/host3", "10.1.9.101", OF_BANK), "may not change a shared address");
	DENIED(say("agent/host1", "-dip " SHARED), "may not change a shared address");
	ck_assert_uint_eq(state.store.version, version);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_bad_list_is_refused_with_its_cause)
{
	set_up();
	ALLOWED(say(OPERATOR, "vip 203.0.113.10 shop snat " A));
	REFUSED(SHARE(OPERATOR, SHARED, A, "10.1.1.99"), ERR_NOT_FOUND, "between: no VM has the address 10.1.1.99");
	REFUSED(SHARE(OPERATOR, SHARED, A, A), ERR_INVALID, "listed twice");
	REFUSED(SHARE(OPERATOR, SHARED, A, OF_BANK), ERR_CONFLICT, "different tenants");
	REFUSED(SHARE(OPERATOR, "2001:db8::9", A, B), ERR_INVALID, "family");
	REFUSED(SHARE(OPERATOR, C, A, B), ERR_CONFLICT, "is the DIP of VM \"c\"");
	REFUSED(SHARE(OPERATOR, "203.0.113.10", A, B), ERR_CONFLICT, "is a VIP");
	REFUSED(SHARE(OPERATOR, "10.0.0.23", A, B), ERR_CONFLICT, "address of host");
	REFUSED(SHARE(OPERATOR, "224.0.0.18", A, B), ERR_INVALID, "not a usable");
	ALLOWED(SHARE(OPERATOR, SHARED, A, B));
	REFUSED(SHARE(OPERATOR, "10.1.9.101", SHARED, B), ERR_INVALID, "is a shared address");
	REFUSED(SHARE(OPERATOR, SHARED, OF_BANK), ERR_CONFLICT, "different tenants");
	for (int i = 1; i <= LIMIT_SHARED_PER_DIP; i++) {
		char address[IP_ADDR_TEXT_BYTES];
		(void)text_format(address, sizeof address, "10.1.8.%d", i);
		ck_assert_int_eq(SHARE(OPERATOR, address, C, A), i < LIMIT_SHARED_PER_DIP ? 0 : ERR_LIMIT);
	}
	ALLOWED(SHARE(OPERATOR, SHARED, B, A));
	ALLOWED(put("", put_host("host2", "10.0.0.22", false)));
	REFUSED(SHARE(OPERATOR, SHARED, A, B), ERR_CONFLICT, "an address that leaves host2");
	ALLOWED(SHARE(OPERATOR, SHARED, B, C));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_tenant_needs_the_verb_and_shares_only_what_is_its_own)
{
	set_up();
	ALLOWED(put(OPERATOR, grant_of(SHOP, "shop", "10.1.9.0/24", NULL, GRANT_ALL_VERBS)));
	DENIED(SHARE(SHOP, SHARED, A, B), "verb \"networks\"");
	ALLOWED(put(OPERATOR, grant_of(SHOP, "shop", "10.1.9.0/24", NULL, GRANT_NETWORKS)));
	DENIED(SHARE(SHOP, "10.1.8.1", A, B), "dip: 10.1.8.1 is not granted");
	DENIED(SHARE(SHOP, SHARED, OF_BANK), "between: " OF_BANK " is not granted");
	ALLOWED(SHARE(OPERATOR, "10.1.9.101", OF_BANK));
	DENIED(SHARE(SHOP, "10.1.9.101", A, B), "not granted");
	DENIED(say(SHOP, "-dip 10.1.9.101"), "not granted");
	DENIED(say(SHOP, "-dip " A), "needs the role operator");
	ALLOWED(SHARE(SHOP, SHARED, A, B));
	ALLOWED(put(OPERATOR, grant_of("placer/nova", "bank", NULL, NULL, 0)));
	DENIED(SHARE("placer/nova", "10.1.9.102", A, B), "not granted");
	DENIED(say("placer/nova", "-dip " SHARED), "not granted");
	ALLOWED(SHARE("placer/nova", "10.1.9.102", OF_BANK));
	ALLOWED(say(SHOP, "-dip " SHARED));
	ck_assert(lookup(SHARED) == NULL && policy_of(SHARED) == NULL);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(it_starts_with_the_groups_of_the_first_sharer_and_always_has_the_limits_of_its_holder)
{
	set_up();
	ALLOWED(put(OPERATOR, test_put_group("shop", "db", "in tcp 5432 from anywhere")));
	ALLOWED(put(OPERATOR, test_put_policy(A, "shop", "db")));
	struct change limited = test_put_policy(B, "shop", "");
	limited.policy->egress_pps = 500;
	ALLOWED(put(OPERATOR, limited));
	ALLOWED(SHARE(OPERATOR, SHARED, A, B));
	ck_assert(policy_of(SHARED)->n_groups == 1 && policy_of(SHARED)->egress_pps == 0);
	ALLOWED(put(OPERATOR, test_put_policy(SHARED, "shop", "")));
	claim(B, SHARING_ANNOUNCED, 0);
	ck_assert(policy_of(SHARED)->n_groups == 0 && policy_of(SHARED)->egress_pps == 500);
	REFUSED(put(OPERATOR, test_put_policy(SHARED, "shop", "")), ERR_CONFLICT, "egress limits");
	ALLOWED(put(OPERATOR, test_put_policy(B, "shop", "")));
	ck_assert_uint_eq(policy_of(SHARED)->egress_pps, 0);
	REFUSED(put(OPERATOR, test_put_policy(A, "bank", "")), ERR_CONFLICT, "tenant: VM \"a\" shares " SHARED);
	REFUSED(put(OPERATOR, test_put_policy(SHARED, "bank", "")), ERR_CONFLICT, "keep their tenant");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(it_waits_at_a_running_sharer_and_ends_with_the_last_one)
{
	set_up();
	ALLOWED(SHARE(OPERATOR, SHARED, A, B));
	claim(A, SHARING_ANNOUNCED, 0);
	struct change other_mac = put_dip(A, "host1", "a", MOVE_START);
	other_mac.dip.mac[1] = 7;
	ALLOWED(put(OPERATOR, other_mac));
	ck_assert_uint_eq(lookup(SHARED)->mac[1], 7);
	struct change usurper = put_dip("10.1.1.12", "host1", "other", MOVE_START);
	(void)text_copy(usurper.dip.interface, sizeof usurper.dip.interface, "a");
	usurper.dip.move.takes_interface = true;
	ALLOWED(put(OPERATOR, usurper));
	ck_assert_str_eq(place(), "b@host2?");
	ALLOWED(put("agent/host2", put_dip(B, "host2", "b", MOVE_STOP)));
	ck_assert_str_eq(place(), "stopped");
	ALLOWED(put(OPERATOR, put_dip(A, "host3", "a", MOVE_START)));
	ck_assert_str_eq(place(), "a@host3?");
	ALLOWED(say(OPERATOR, "-dip " A));
	ALLOWED(put(OPERATOR, put_dip(A, "host1", "next", MOVE_START)));
	claim(A, SHARING_ANNOUNCED, 0);
	ck_assert_str_eq(place(), "stopped");
	ALLOWED(say(OPERATOR, "-dip " B));
	ck_assert(lookup(SHARED) == NULL && policy_of(SHARED) == NULL);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(it_moves_with_its_holder)
{
	set_up();
	ALLOWED(SHARE(OPERATOR, SHARED, A, B));
	claim(A, SHARING_ANNOUNCED, 0);
	ALLOWED(put(OPERATOR, put_dip(A, "host3", "a", MOVE_PREPARE)));
	ck_assert_mem_eq(&lookup(SHARED)->move, &lookup(A)->move, sizeof(struct dip_move));
	struct change step = put_dip(A, "host3", "a", MOVE_SWITCH);
	step.dip.move.number = lookup(A)->move.number + 1;
	ALLOWED(put("agent/host3", step));
	ck_assert_str_eq(place(), "a@host3");
	ck_assert_mem_eq(&lookup(SHARED)->move, &lookup(A)->move, sizeof(struct dip_move));
	claim(B, SHARING_ANNOUNCED, 0);
	claim(A, SHARING_ANNOUNCED, 0);
	ck_assert(!dip_info_moves_with(lookup(SHARED), "host3")); // host1 has only flows that have ended
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_host_that_routes_do_not_leave_forwards_it)
{
	set_up();
	ALLOWED(put("", put_host("host2", "10.0.0.22", false)));
	ALLOWED(SHARE(OPERATOR, SHARED, B, C));
	ALLOWED(put(OPERATOR, put_dip(C, "host2", "c", MOVE_STOP)));
	ALLOWED(put(OPERATOR, put_dip(C, "host3", "c", MOVE_START)));
	claim(C, SHARING_ANNOUNCED, 0);
	ck_assert_str_eq(lookup(SHARED)->move.first_host, "host2");
	claim(B, SHARING_ANNOUNCED, 0);
	ck_assert_str_eq(lookup(SHARED)->move.first_host, "");
	cluster_state_fini(&state);
}
END_TEST

// ---- random steps ----

static const char *const hosts[N_HOSTS] = { "host1", "host2", "host3" };
static const char *const dips[] = { A, B, C };
static const char *const vms[] = { "a", "b", "c" };
static const char *const addresses[] = { SHARED, "10.1.9.101" };

// Many steps are refused, which is part of the test.
static void take_random_step(unsigned *seed)
{
	static const enum move_step steps[] = { MOVE_START,  MOVE_START, MOVE_STOP, MOVE_PREPARE,
		                                    MOVE_SWITCH, MOVE_LEAVE, MOVE_DONE, MOVE_DONE_ALL };
	const int vm = rand_r(seed) % 3;
	const char *host = hosts[rand_r(seed) % N_HOSTS];
	const char *address = addresses[rand_r(seed) % 2];
	struct change c = put_dip(dips[vm], host, vms[vm], steps[rand_r(seed) % 8]);
	const int kind = rand_r(seed) % 20;
	if (kind < 2) {
		(void)SHARE(OPERATOR, address, dips[vm], dips[rand_r(seed) % 3]);
	} else if (kind < 8) {
		ALLOWED(
			claim_from(host, address, dips[vm], SHARING_ANNOUNCED + rand_r(seed) % 3, (uint64_t)rand_r(seed) % 5000));
	} else if (kind == 8) {
		(void)put(OPERATOR, test_delete(OBJECT_DIP, rand_r(seed) % 2 == 0 ? address : dips[vm]));
	} else if (kind == 9) {
		(void)put(OPERATOR, test_put_policy(dips[vm], rand_r(seed) % 4 == 0 ? "bank" : "shop", ""));
	} else {
		if (c.dip.move.step >= MOVE_DONE && c.dip.move.step <= MOVE_DONE_ALL && lookup(dips[vm]) != NULL)
			c.dip.move.number = lookup(dips[vm])->move.number;
		(void)put(OPERATOR, c);
	}
}

static void check_attachment(const struct dip_info *dip)
{
	const struct dip_info *holder = store_lookup_address(&state.store, &dip->sharing.holder);
	ck_assert(holder != NULL && dip_sharing_has(&dip->sharing, &holder->dip) && dip->is_stopped == holder->is_stopped);
	ck_assert(strcmp(dip->host, holder->host) == 0 && strcmp(dip->interface, holder->interface) == 0);
	ck_assert(strcmp(dip->vm, holder->vm) == 0 && dip->move.is_incoming == holder->move.is_incoming);
	for (uint32_t i = 0; i < dip->sharing.n_sharers; i++) {
		const struct dip_info *sharer = store_lookup_address(&state.store, &dip->sharing.sharers[i]);
		ck_assert(sharer != NULL && (sharer->is_stopped || !dip->is_stopped));
		ck_assert_str_eq(store_owner(&state.store, &sharer->dip), store_owner(&state.store, &dip->dip));
	}
}

static void check_agent(const char *host, const struct store *store, const struct ip_addr *address)
{
	const struct dip_info *dip = store_lookup_dip(&state.store, address);
	const struct dip_info *known = store_lookup_dip(store, address);
	bool is_needed = dip != NULL && dip_info_involves(dip, host);
	for (uint32_t i = 0; dip != NULL && i < dip->sharing.n_sharers; i++) {
		const struct dip_info *sharer = store_lookup_dip(&state.store, &dip->sharing.sharers[i]);
		is_needed |= sharer != NULL && dip_info_involves(sharer, host);
	}
	ck_assert(is_needed ? known != NULL && dip_info_equal(known, dip) : known == NULL);
}

static void update_agent(struct distribution *d, struct store *store)
{
	struct distribution_update u;
	if (!distribution_is_due(d, &state, LEASE_FLOOR_NONE))
		return;
	ck_assert_int_eq(distribution_take_update(d, &state, LEASE_FLOOR_NONE, &u), 0);
	ck_assert_int_eq(store_apply_update(store, &u.changes, u.from_version == 0, u.to_version), 0);
	ALLOWED(distribution_on_ack(d, d->sent_version, d->sent_lease_version, &err));
	distribution_update_fini(&u);
}

START_TEST(after_any_steps_it_is_at_its_holder_and_exactly_the_hosts_of_its_sharers_know_it)
{
	struct distribution links[N_HOSTS];
	struct store stores[N_HOSTS];
	unsigned seed = test_seed();
	uint32_t n_shared = 0;
	set_up();
	for (int h = 0; h < N_HOSTS; h++) {
		distribution_init(&links[h], AUDIENCE_AGENT, hosts[h], 0, 0, 0, &state);
		store_init(&stores[h]);
	}
	for (int i = 0; i < 20000; i++) {
		take_random_step(&seed);
		const int h = rand_r(&seed) % N_HOSTS;
		if (rand_r(&seed) % 50 == 0)
			distribution_init(&links[h], AUDIENCE_AGENT, hosts[h], 0, 0, 0, &state);
		update_agent(&links[h], &stores[h]);
		for (int k = 0; k < 2; k++) {
			const struct ip_addr address = addr_of(addresses[k]);
			n_shared += lookup(addresses[k]) != NULL;
			if (lookup(addresses[k]) != NULL)
				check_attachment(lookup(addresses[k]));
			check_agent(hosts[h], &stores[h], &address);
		}
	}
	ck_assert_uint_gt(n_shared, 5000);
	for (int h = 0; h < N_HOSTS; h++)
		store_fini(&stores[h]);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("shared addresses", the_latest_announcement_wins_even_if_it_arrives_first,
           a_vm_that_only_has_the_address_gets_it_once_the_holder_has_not, only_the_host_of_a_sharer_can_claim,
           a_bad_list_is_refused_with_its_cause, a_tenant_needs_the_verb_and_shares_only_what_is_its_own,
           it_starts_with_the_groups_of_the_first_sharer_and_always_has_the_limits_of_its_holder,
           it_waits_at_a_running_sharer_and_ends_with_the_last_one, it_moves_with_its_holder,
           a_host_that_routes_do_not_leave_forwards_it,
           after_any_steps_it_is_at_its_holder_and_exactly_the_hosts_of_its_sharers_know_it)
