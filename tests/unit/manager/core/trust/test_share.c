// A tenant's part of the replicated state: documents, versions and events. And the leader's check of rights before it proposes.
#include "manager/core/distribution/visibility.h"
#include "manager/core/state/precheck.h"
#include "manager/core/trust/share.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/authors.h"
#include "tests/unit/manager/grants.h"

#define MAC " 02:00:00:00:00:01"
#define SHOP "tenant/shop"
#define OPERATOR "operator/alice"

enum { PLAIN_BYTES = 512 + 704 + 24 };

static void begin(const char *schema)
{
	now_ms = TEST_TIME_MS;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, schema);
	must_apply(&state, "cluster 7 ; host host1 10.0.0.101 ; host host2 10.0.0.102 ; dip 10.1.1.11 host1 vm1 if1" MAC);
	state.store.cluster.began_owned = true;
	ALLOWED(put(OPERATOR, test_put_grant(SHOP, "shop", GRANT_ALL_VERBS)));
}

static struct change vip_with(const char *tenant, uint32_t number, uint32_t port, uint32_t n_denied)
{
	char text[128];
	(void)text_format(text, sizeof text, "203.0.113.%u %s web tcp 80 10.1.1.11:%u", number, tenant, port);
	struct vip_config *vip = vip_of(text);
	struct endpoint *e = &vip->endpoints[0];
	struct ip_prefix prefix;
	ck_assert_int_eq(ip_prefix_parse("100.64.0.0/32", &prefix, NULL), 0);
	e->access = memory_array(n_denied, sizeof *e->access);
	for (; e->n_access < n_denied; e->n_access++) {
		prefix.addr.bytes[14] = (uint8_t)(e->n_access >> 8);
		prefix.addr.bytes[15] = (uint8_t)e->n_access;
		e->access[e->n_access].prefix = prefix;
	}
	return (struct change){ .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .vip = vip };
}

static struct change max_mb(uint32_t n)
{
	return (struct change){ .key = object_key_of_name(OBJECT_QUOTA, "shop"),
		                    .quota = { .tenant = "shop", .max_mb = n } };
}

// ---- documents ----

START_TEST(every_part_of_a_document_counts_with_at_least_its_memory)
{
	const struct {
		struct vip_config vip;
		size_t n_bytes;
	} rows[] = {
		{ { .n_unknown = 9000 }, 9000 },
		{ { .n_labels = LIMIT_LABELS }, LIMIT_LABELS * sizeof(struct label) },
		{ { .n_snat_dips = 900 }, 900 * sizeof(struct ip_addr) },
		{ { .vm.n_access = 900 }, 900 * sizeof(struct access_rule) },
		// An endpoint must count as it does in old logs, so its later fields may make it a sixteenth larger.
		{ { .n_endpoints = 9, .endpoints = (struct endpoint[9]){ { .port = 80 } } },
		  9 * sizeof(struct endpoint) * 15 / 16 },
		{ { .n_endpoints = 1, .endpoints = &(struct endpoint){ .n_dips = 900 } }, 900 * sizeof(struct endpoint_dip) },
		{ { .n_endpoints = 1, .endpoints = &(struct endpoint){ .n_access = 900 } }, 900 * sizeof(struct access_rule) },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct vip_config vip = rows[i].vip;
		const size_t n_bytes = sizeof vip + rows[i].n_bytes;
		ck_assert_uint_ge(share_quota_bytes(&vip, NULL), n_bytes);
		vip.preferred[0] = 'a';
		ck_assert_uint_ge(share_document_bytes(&vip, NULL), n_bytes - sizeof vip.name - sizeof vip.network);
		vip.network[0] = 'a';
		ck_assert_uint_ge(share_document_bytes(&vip, NULL), n_bytes - sizeof vip.name);
		vip.name[0] = 'a';
		ck_assert_uint_ge(share_document_bytes(&vip, NULL), n_bytes);
	}
	ck_assert_uint_ge(share_document_bytes(NULL, &(struct security_group){ .n_rules = 900 }),
	                  900 * sizeof(struct group_rule));
}
END_TEST

// Fills all but less than one entry of so many MiB. Returns how long the list of 203.0.113.1 is.
static uint32_t fill(uint32_t mb)
{
	const uint32_t full_bytes = SHARE_VIP_BYTES + PLAIN_BYTES + 24 * 16000;
	uint32_t left = (mb << 20) - SHARE_VIP_BYTES - PLAIN_BYTES;
	for (uint32_t i = 2; left >= full_bytes; i++, left -= full_bytes)
		ALLOWED(put(SHOP, vip_with("shop", i, 80, 16000)));
	ALLOWED(put(SHOP, vip_with("shop", 1, 80, left / 24)));
	return left / 24;
}

START_TEST(a_tenants_certificates_configure_up_to_the_default_size_and_operators_beyond)
{
	begin("schema 5");
	const uint32_t n = fill(SHARE_DOCUMENTS_MB);
	REFUSED(put(SHOP, vip_with("shop", 1, 80, n + 1)), ERR_LIMIT, "its quota is 32 MiB");
	REFUSED(put(SHOP, test_put_group("shop", "web", "in tcp 80 from anywhere")), ERR_LIMIT, "--max-mb");
	ALLOWED(put(OPERATOR, vip_with("shop", 1, 80, n + 9)));
	ALLOWED(put(SHOP, vip_with("shop", 1, 81, n + 9)));
	ALLOWED(put(SHOP, vip_with("shop", 1, 81, n + 8)));
	ALLOWED(put(OPERATOR, max_mb(33)));
	ALLOWED(put(SHOP, vip_with("shop", 1, 81, n + 99)));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_cluster_that_comes_from_0_2_0_has_no_default_size)
{
	begin("schema 4");
	ALLOWED(say(OPERATOR, "schema 13"));
	const uint32_t n = fill(SHARE_DOCUMENTS_MB + 1);
	ALLOWED(put(OPERATOR, max_mb(SHARE_DOCUMENTS_MB + 1)));
	REFUSED(put(SHOP, vip_with("shop", 1, 80, n + 1)), ERR_LIMIT, "its quota is 33 MiB");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_size_that_was_set_holds_for_operators_too_once_all_managers_know_it)
{
	begin("schema 4");
	ALLOWED(put(OPERATOR, max_mb(1)));
	const uint32_t n = fill(1);
	ALLOWED(put(SHOP, vip_with("shop", 1, 80, n + 1)));
	ALLOWED(say(OPERATOR, "schema 5"));
	REFUSED(put(OPERATOR, vip_with("shop", 1, 80, n + 2)), ERR_LIMIT, "its quota is 1 MiB");
	ALLOWED(put(OPERATOR, vip_with("bank", 40, 80, 0)));
	REFUSED(say(OPERATOR, "-vip 203.0.113.40 ; vip 203.0.113.40 shop web tcp 80 10.1.1.11:80"), ERR_LIMIT,
	        "its quota is 1 MiB");
	ALLOWED(say(SHOP, "vip 203.0.113.9 shop web tcp 80 10.1.1.11:80 ; -vip 203.0.113.2"));
	cluster_state_fini(&state);
}
END_TEST

// ---- versions and events ----

static uint32_t count_versions(const char *vip)
{
	const struct ip_addr addr = addr_of(vip);
	return vip_versions_lookup(&state.versions, &addr)->n;
}

START_TEST(a_tenant_that_fills_the_history_loses_its_own_versions)
{
	begin("schema 4");
	for (uint32_t port = 1; port <= 5; port++)
		ALLOWED(put(OPERATOR, vip_with("bank", 40, port, 100)));
	ck_assert_uint_eq(state.versions.n_bytes, 4 * (128 + 256 + 256 + 24)); // as older managers count
	ALLOWED(say(OPERATOR, "schema 5"));
	ck_assert_uint_eq(state.versions.n_bytes, 4 * (128 + PLAIN_BYTES + 2400));
	for (uint32_t i = 0; i < 100; i++)
		ALLOWED(put(SHOP, vip_with("shop", 1 + i / 10, 1 + i, 16384)));
	ck_assert_uint_le(state.versions.n_bytes, VERSIONS_BYTES);
	ck_assert_uint_gt(state.versions.n_bytes, VERSIONS_BYTES - 400000);
	ck_assert_uint_lt(count_versions("203.0.113.1"), 10);
	ck_assert_uint_eq(count_versions("203.0.113.40"), 5);
	cluster_state_fini(&state);
}
END_TEST

static uint32_t count_events(const char *tenant)
{
	uint32_t n = 0;
	const struct cluster_event *e = event_ring_after(&state.events, 0);
	for (; e != NULL; e = event_ring_after(&state.events, e->seq))
		n += strcmp(e->tenant, tenant) == 0;
	return n;
}

START_TEST(a_tenant_displaces_no_more_events_than_its_share_however_it_causes_them)
{
	static const char *const rows[][3] = {
		{ SHOP, "vip 203.0.113.2 shop web tcp 80 10.1.1.11:80", "-vip 203.0.113.2" },
		{ SHOP, "drain 10.1.1.11", "-drain 10.1.1.11" },
		{ "", "unhealthy 10.1.1.11 203.0.113.1 tcp 80 cause=refused", "-unhealthy 10.1.1.11 203.0.113.1 tcp 80" },
		{ "", "event vip-policed 203.0.113.1", "event vip-policed 203.0.113.1" },
	};
	for (size_t row = 0; row < sizeof rows / sizeof *rows; row++) {
		begin("schema 5");
		ALLOWED(say(OPERATOR, "dip 10.1.1.12 host1 vm2 if2" MAC));
		ALLOWED(say(SHOP, "vip 203.0.113.1 shop web tcp 80 probe=80 10.1.1.11:80 10.1.1.12:80"));
		for (uint32_t i = 0; i < EVENTS_KEPT; i++)
			ALLOWED(say("", "event mux-up mux1"));
		const uint64_t first = event_ring_after(&state.events, 0)->seq;
		for (uint32_t i = 0; i < EVENTS_KEPT; i++)
			ALLOWED(say(rows[row][0], rows[row][1 + i % 2]));
		ck_assert_uint_eq(count_events("shop"), EVENTS_SHARE);
		ck_assert_uint_eq(event_ring_after(&state.events, 0)->seq, first + EVENTS_SHARE);
		now_ms += EVENTS_PROTECTED_MS;
		ALLOWED(say(rows[row][0], rows[row][1]));
		ck_assert_uint_gt(count_events("shop"), EVENTS_SHARE);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(events_have_no_tenant_while_older_managers_may_run)
{
	begin("schema 4");
	for (uint32_t i = 1; i <= EVENTS_KEPT; i++)
		ALLOWED(put(SHOP, vip_with("shop", 1, i, 0)));
	ck_assert_uint_eq(count_events(""), EVENTS_KEPT);
	ck_assert_uint_eq(event_ring_after(&state.events, 0)->seq, state.events.last_seq - EVENTS_KEPT + 1);
	cluster_state_fini(&state);
}
END_TEST

static void restart(struct cluster_state *s)
{
	struct state_snapshot snapshot;
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(cluster_state_get_snapshot(s, &snapshot), 0);
	ck_assert_int_eq(snapshot_encode(&snapshot, &bytes, &n), 0);
	state_snapshot_fini(&snapshot);
	ck_assert_int_eq(snapshot_decode(bytes, n, &snapshot, &err), 0);
	ck_assert_int_eq(cluster_state_restore(s, &snapshot), 0);
	state_snapshot_fini(&snapshot);
	memory_free(bytes);
}

START_TEST(a_replica_that_restarts_from_snapshots_drops_the_same_versions_and_events)
{
	unsigned seed = test_seed();
	struct cluster_state other;
	char text[128];
	begin("schema 5");
	copy_by_snapshot(&state, &other);
	for (uint32_t i = 1; i <= 3000; i++) {
		const int number = 1 + rand_r(&seed) % 40;
		(void)text_format(text, sizeof text, "203.0.113.%d", number);
		const struct ip_addr addr = addr_of(text);
		const struct vip_config *old = store_lookup_vip(&state.store, &addr);
		const char tenant[] = { (char)('a' + rand_r(&seed) % 8), '\0' };
		if (old != NULL && rand_r(&seed) % 5 == 0)
			(void)text_format(text, sizeof text, "-vip 203.0.113.%d", number);
		else
			(void)text_format(text, sizeof text, "vip 203.0.113.%d %s web tcp 80 10.1.1.11:%u", number,
			                  old != NULL ? old->tenant : tenant, i);
		state.versions.limit_bytes = other.versions.limit_bytes = 100000;
		must_apply(&state, text);
		must_apply(&other, text);
		if (i % 50 == 0) {
			ck_assert(snapshots_are_equal(&state, &other));
			restart(&other);
			ck_assert(snapshots_are_equal(&state, &other));
		}
	}
	cluster_state_fini(&other);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_next_tenant_of_a_vip_sees_no_event_and_no_dip_of_the_last_one)
{
	const struct identity shop = identity_of(SHOP);
	const struct ip_addr of_bank = addr_of("10.2.1.11");
	const struct ip_addr vip = addr_of("203.0.113.1");
	begin("schema 5"); // all that follows is of one millisecond
	must_apply(&state, "dip 10.2.1.11 host2 vm2 if1" MAC " ; vip 203.0.113.1 bank web tcp 80 10.2.1.11:80");
	must_apply(&state, "-vip 203.0.113.1 ; vip 203.0.113.1 shop web tcp 80 10.1.1.11:80");
	must_apply(&state, "vip 203.0.113.1 shop web tcp 80 10.1.1.11:81");
	const struct sight sight = sight_of(&state, &shop);
	const struct cluster_event *e = event_ring_after(&state.events, 0);
	for (; e != NULL; e = event_ring_after(&state.events, e->seq))
		ck_assert_msg(sight_has_event(&sight, e) == (e->seq == state.events.last_seq), "%s %s", e->what, e->cause);
	ck_assert(!cluster_state_history_has(&state, &vip, &of_bank));
	cluster_state_fini(&state);
}
END_TEST

// ---- rights ----

static struct change random_change(unsigned *seed)
{
	static const char *const dips[] = { "10.1.1.11", "10.1.1.12", "10.2.1.11" };
	char text[128];
	const char *dip = dips[rand_r(seed) % 3];
	const char *vip = rand_r(seed) % 2 == 0 ? "203.0.113.1" : "198.51.100.1";
	const char *tenant = rand_r(seed) % 4 == 0 ? "bank" : "shop";
	const int host = 1 + rand_r(seed) % 2;
	switch (rand_r(seed) % 10) {
	case 0: return test_put_policy(dip, tenant, "");
	case 1: return test_put_group(tenant, "web", "in tcp 80 from anywhere");
	case 2: (void)text_format(text, sizeof text, "-dip %s", dip); break;
	case 3: (void)text_format(text, sizeof text, "vip %s %s web tcp 80 %s:80", vip, tenant, dip); break;
	case 4: (void)text_format(text, sizeof text, "-vip %s", vip); break;
	case 5: (void)text_format(text, sizeof text, "drain %s %s", dip, vip); break;
	case 6: (void)text_format(text, sizeof text, "-drain %s %s", dip, vip); break;
	default: (void)text_format(text, sizeof text, "dip %s host%d vm%s if%s" MAC, dip, host, dip, dip); break;
	}
	struct change_list list = changes_of(text);
	struct change c = list.items[0];
	memory_free(list.items);
	if (c.key.kind == OBJECT_DIP && !c.is_delete && rand_r(seed) % 2 == 0)
		c.dip.move.step = (uint8_t)(rand_r(seed) % (MOVE_STOP + 1));
	return c;
}

START_TEST(the_leader_refuses_no_command_that_the_state_machine_accepts)
{
	static const char *const authors[] = { OPERATOR, SHOP, SHOP, "agent/host1", "agent/host2", "placer/nova" };
	unsigned seed = test_seed();
	uint32_t n_refused = 0;
	uint32_t n_accepted = 0;
	begin("schema 4");
	ALLOWED(put(OPERATOR, test_put_grant("agent/host1", "shop", 0)));
	ALLOWED(put(OPERATOR, test_put_grant("placer/nova", "shop", 0)));
	for (int i = 0; i < 60000; i++) {
		struct state_command command = { 0 };
		struct error denial = { 0 };
		const char *author = authors[rand_r(&seed) % 6];
		const struct identity who = identity_of(author);
		if (i == 20000)
			ALLOWED(say(OPERATOR, "schema 5"));
		for (int n = 1 + rand_r(&seed) % 3; n > 0; n--) {
			struct change c = random_change(&seed);
			ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
		}
		const bool is_refused = precheck_rights(&state, &who, &command.changes, &denial) != 0;
		const bool is_accepted = apply(author, &command) == 0;
		ck_assert_msg(!is_refused || !is_accepted, "%s: %s", author, denial.text);
		n_refused += is_refused;
		n_accepted += is_accepted;
	}
	ck_assert(n_refused > 10000 && n_accepted > 1000);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("share", every_part_of_a_document_counts_with_at_least_its_memory,
           a_tenants_certificates_configure_up_to_the_default_size_and_operators_beyond,
           a_size_that_was_set_holds_for_operators_too_once_all_managers_know_it,
           a_cluster_that_comes_from_0_2_0_has_no_default_size, a_tenant_that_fills_the_history_loses_its_own_versions,
           a_tenant_displaces_no_more_events_than_its_share_however_it_causes_them,
           events_have_no_tenant_while_older_managers_may_run,
           a_replica_that_restarts_from_snapshots_drops_the_same_versions_and_events,
           the_next_tenant_of_a_vip_sees_no_event_and_no_dip_of_the_last_one,
           the_leader_refuses_no_command_that_the_state_machine_accepts)
