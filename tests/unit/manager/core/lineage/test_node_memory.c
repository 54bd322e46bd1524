// A site goes on after its backup, and is lost. What its nodes know brings the backup up to date.
#include "manager/core/lineage/node_memory.h"

#include "manager/core/state/cluster_state_adopt.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/core/networks/network_changes.h"

#define OPERATOR "operator/alice"
#define VIP "203.0.113.10"

static struct store backup;
static struct state_snapshot rest;
static struct node_memory memory;
static struct cluster_state restored;
static struct merged_counts counts;

static void copy_state(struct store *store, struct state_snapshot *ret_rest)
{
	ck_assert_int_eq(cluster_state_get_snapshot(&state, ret_rest), 0);
	store_init(store);
	ck_assert_int_eq(store_apply_update(store, &ret_rest->objects, true, ret_rest->version), 0);
	change_list_fini(&ret_rest->objects);
	store->schema = ret_rest->schema;
}

// The agent's copy has the leases of all hosts, so that it also claims what is not its own.
static void hear(enum identity_role role, const char *name)
{
	struct store store;
	struct state_snapshot saved;
	copy_state(&store, &saved);
	for (uint32_t i = 0; role == IDENTITY_MUX && i < saved.snat.held.n; i++)
		saved.snat.held.items[i].granted_ms = saved.snat.held.items[i].epoch = 0;
	if (role == IDENTITY_MUX)
		ck_assert_int_eq(node_memory_add_mux(&memory, &backup, rest.snat.version, name, &store, &saved.snat), 0);
	else
		ck_assert_int_eq(node_memory_add_host(&memory, &backup, name, &store, &saved.snat), 0);
	store_fini(&store);
	state_snapshot_fini(&saved);
}

static void restore(void)
{
	ck_assert_int_eq(node_memory_merge(&memory, &backup, &rest.snat, TEST_TIME_MS + 9000, &counts), 0);
	ck_assert_int_eq(store_get_all(&backup, &rest.objects), 0);
	ck_assert_int_eq(cluster_state_init(&restored), 0);
	ck_assert_int_eq(cluster_state_restore(&restored, &rest), 0);
}

static void end(void)
{
	store_fini(&backup);
	state_snapshot_fini(&rest);
	node_memory_fini(&memory);
	memory = (struct node_memory){};
	cluster_state_fini(&restored);
	cluster_state_fini(&state);
}

// ---- leases ----

static void command(const char *text)
{
	(void)must_apply_at(&state, TEST_TIME_MS + 1000, text, nullptr);
}

static void lease_after_backup(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	command("schema 17 ; cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22");
	command("dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; dip 10.1.2.11 host2 vm2 if2 02:00:00:00:00:02");
	command("vip " VIP " shop snat size=16 prealloc=32 10.1.1.11 10.1.2.11");
	copy_state(&backup, &rest);
	command("request 10.1.1.11 1 64");
	command("revoke 10.1.2.11");
	command("request 10.1.2.11 1 48");
}

// Counts the ports whose holder differs from the lost site's. With `is_exact`, epoch and time must agree, too.
static uint32_t count_differences(bool is_exact)
{
	const struct ip_addr vip = addr_of(VIP);
	uint32_t n = 0;
	for (uint32_t port = 0; port <= UINT16_MAX; port++) {
		struct lease a = {};
		struct lease b = {};
		(void)snat_state_lookup(&state.snat, &vip, port, &a);
		(void)snat_state_lookup(&restored.snat, &vip, port, &b);
		n += !ip_addr_equal(&a.dip, &b.dip) || (is_exact && (a.epoch != b.epoch || a.granted_ms != b.granted_ms));
	}
	return n;
}

START_TEST(a_mux_and_the_agents_give_every_lease_back_with_its_epoch)
{
	lease_after_backup();
	hear(IDENTITY_AGENT, "host2");
	hear(IDENTITY_MUX, "mux1");
	hear(IDENTITY_AGENT, "host1");
	restore();
	ck_assert_uint_eq(count_differences(true), 0);
	ck_assert_uint_eq(counts.n_ports, 64 + 32 + 48);
	ck_assert_uint_ge(restored.snat.next_epoch, state.snat.next_epoch);
	end();
}
END_TEST

START_TEST(a_mux_alone_knows_the_holders_and_an_agent_only_its_own)
{
	lease_after_backup();
	hear(IDENTITY_MUX, "mux1");
	restore();
	ck_assert_uint_eq(count_differences(false), 0);
	end();
	lease_after_backup();
	hear(IDENTITY_AGENT, "host1");
	restore();
	ck_assert_uint_eq(count_differences(true), 32 + 48);
	end();
}
END_TEST

START_TEST(the_ports_of_a_later_vm_are_quarantined)
{
	struct snat_pool_counts pool;
	const struct ip_addr vip = addr_of(VIP);
	lease_after_backup();
	command("dip 10.1.1.12 host1 vm3 if3 02:00:00:00:00:03");
	command("vip " VIP " shop snat size=16 prealloc=32 10.1.1.11 10.1.1.12 10.1.2.11");
	hear(IDENTITY_MUX, "mux1");
	restore();
	snat_state_pool_status(&restored.snat, &vip, TEST_TIME_MS + 10000, 60, &pool);
	ck_assert_uint_eq(count_differences(false), 32);
	ck_assert_uint_eq(pool.n_quarantined, 32 + 32); // with those that host2 has lost
	end();
}
END_TEST

START_TEST(a_revoked_node_has_no_say)
{
	struct change c = { .standing.state = STANDING_REVOKED };
	lease_after_backup();
	ck_assert_int_eq(identity_parse("mux/mux2", &c.standing.who, nullptr), 0);
	c.standing.id = identity_id(&c.standing.who);
	c.key = object_key_of(OBJECT_STANDING, &c.standing);
	ALLOWED(put(OPERATOR, c));
	hear(IDENTITY_MUX, "mux1");
	command("request 10.1.1.11 2 16");
	hear(IDENTITY_MUX, "mux2");
	restore();
	ck_assert_uint_eq(memory.revocations.standings.n, 1);
	ck_assert_uint_gt(count_differences(false), 0);
	end();
}
END_TEST

// ---- locators ----

static void take(enum move_step step, const char *vm, const char *host)
{
	ALLOWED(put(OPERATOR, request_member(step, "shop", "prod", vm, host)));
}

static void move_after_backup(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", "schema 16 ; cluster 7"));
	struct change hosts[] = { put_routing_host("host1", "10.9.0.21"), put_routing_host("host2", "10.9.0.22") };
	for (int i = 0; i < 2; i++) {
		hosts[i].node.n_prefixes = read_prefixes(i == 0 ? "10.1.1.0/24" : "10.1.2.0/24", hosts[i].node.prefixes);
		ALLOWED(put("", hosts[i]));
	}
	struct change settings = put_prefixes("198.18.0.0/15");
	settings.settings.has_locators = true;
	ALLOWED(put(OPERATOR, settings));
	ALLOWED(put(OPERATOR, put_network("shop", "prod", "10.0.0.0/19")));
	take(MOVE_START, "web", "host1");
	take(MOVE_START, "db", "host1");
	copy_state(&backup, &rest);
	take(MOVE_STOP, "web", "host1");
	take(MOVE_START, "web", "host2");
	take(MOVE_STOP, "db", "host1");
	take(MOVE_START, "db", "host1");
}

static uint32_t count_displaced(void)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < state.store.dips.n; i++) {
		const struct dip_info *a = store_dip(&state.store, i);
		const struct dip_info *b = store_lookup_dip(&restored.store, &a->dip);
		n += strcmp(a->host, b->host) != 0 || !ip_addr_equal(&a->locator, &b->locator);
	}
	return n;
}

START_TEST(a_member_that_has_moved_keeps_its_new_host_and_locator_if_a_mux_confirms_that)
{
	for (int has_mux = 0; has_mux < 2; has_mux++) {
		move_after_backup();
		hear(IDENTITY_AGENT, "host1");
		hear(IDENTITY_AGENT, "host2");
		if (has_mux)
			hear(IDENTITY_MUX, "mux1");
		restore();
		ck_assert_uint_eq(count_displaced(), !has_mux);
		end();
	}
}
END_TEST

SUITE_MAIN("node memory", a_mux_and_the_agents_give_every_lease_back_with_its_epoch,
           a_mux_alone_knows_the_holders_and_an_agent_only_its_own, the_ports_of_a_later_vm_are_quarantined,
           a_revoked_node_has_no_say, a_member_that_has_moved_keeps_its_new_host_and_locator_if_a_mux_confirms_that)
