// Tokens of tenants in the state machine.
#include "common/model/objects/machine.h"
#include "common/tls/token_text.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/joining/dormant.h"
#include "manager/core/health/host_watch.h"
#include "manager/core/joining/join_rules.h"
#include "manager/core/joining/tenant_rules.h"
#include "manager/core/joining/token_rules.h"
#include "manager/core/state/cluster_state_adopt.h"
#include "tests/unit/manager/core/trust/grants.h"

#define OPERATOR "operator/alice"
#define MAC " 02:00:00:00:00:01"

enum { AGENT = 1 << JOIN_AGENT };
enum { OF_A = 1, OF_B, OF_OPERATOR, FOR_CERTIFICATE, LATER }; // tokens

static int create(uint32_t id, const char *tenant, uint32_t roles, uint32_t uses)
{
	struct token t = { .roles = roles, .max_uses = uses, .ttl_s = TOKEN_TTL_MAX_S, .creator = "alice" };
	struct state_command command = { 0 };
	(void)text_format(t.id, sizeof t.id, "%08x", id);
	(void)text_copy(t.tenant, sizeof t.tenant, tenant);
	token_secret_hash("secret", t.hash);
	ALLOWED(change_list_append_copy(&command.changes, OBJECT_TOKEN, &t));
	return apply(OPERATOR, &command);
}

static void begin(void)
{
	cluster_state_fini(&state);
	now_ms = TEST_TIME_MS;
	ALLOWED(cluster_state_init(&state));
	must_apply(&state, "schema 16");
	must_apply(&state, "cluster 7 ; manager 1 10.0.0.100:7400 10.0.0.100:7401");
	state.store.cluster.began_owned = true;
	ALLOWED(create(OF_A, "a", AGENT, LIMIT_TOKEN_USES));
	ALLOWED(create(OF_B, "b", AGENT, LIMIT_TOKEN_USES));
	ALLOWED(create(OF_OPERATOR, "", AGENT, 9));
	ALLOWED(put(OPERATOR, grant_of("tenant/a", "a", NULL, "203.0.113.0/28", GRANT_ALL_VERBS)));
}

// At 10.0.0.V4 and, unless V6 is 0, at 2001:db8::V6. It has a new key.
static struct join machine(uint32_t token, const char *name, uint32_t v4, uint32_t v6)
{
	struct join j = { .is_at_address = true,
		              .machine = { addr_of("10.0.0.0"), addr_of(v6 != 0 ? "2001:db8::" : "::") } };
	j.machine.addr.bytes[15] = (uint8_t)v4;
	j.machine.addr6.bytes[15] = (uint8_t)v6;
	(void)text_format(j.token, sizeof j.token, "%08x", token);
	(void)text_copy(j.machine.name, sizeof j.machine.name, name);
	(void)text_format(j.keys[JOIN_AGENT], FINGERPRINT_BYTES, "%llu", (unsigned long long)now_ms);
	memcpy(j.certificates, j.keys, sizeof j.keys);
	return j;
}

static int join(struct join j)
{
	struct state_command command = { 0 };
	ALLOWED(join_append(&command.changes, &j));
	return apply("token/x", &command);
}

static bool is_let_in(const struct join *j)
{
	const struct identity who = join_identity(j, JOIN_AGENT);
	return standing_check(tenant_rules_lookup_revocation(&state.store, &who), TEST_TIME_MS / 1000,
	                      j->certificates[JOIN_AGENT], NULL) == 0;
}

static void set_standing(const char *text, enum revocation_status to)
{
	const struct identity who = identity_of(text);
	const struct standing s = { .id = identity_id(&who), .who = who, .state = to };
	ALLOWED(put(OPERATOR, (struct change){ .key = object_key_of(OBJECT_STANDING, &s), .standing = s }));
}

START_TEST(a_tenants_token_needs_one_role_and_enforced_ownership)
{
	begin();
	for (uint32_t roles = 0; roles < 32; roles++)
		ck_assert_int_eq(create(100 + roles, "a", roles, 1) == 0, roles == AGENT || roles == JOIN_AS_TENANT);
	REFUSED(create(LATER, "", JOIN_AS_TENANT, 1), ERR_INVALID, "unless the token has a tenant");
	REFUSED(create(LATER, "a.b", AGENT, 1), ERR_INVALID, "tenant: must be");
	REFUSED(create(LATER, "01234567890123456789012345678901234567890", AGENT, 1), ERR_INVALID, "1 to 40");
	ALLOWED(create(LATER, "0123456789012345678901234567890123456789", AGENT, 1));
	state.store.cluster.began_owned = false;
	DENIED(join(machine(OF_A, "a.n", 1, 0)), "security.ownership=enforced");
}
END_TEST

START_TEST(long_names_stay_apart)
{
	char node[254] = "";
	char names[2][NAME_BYTES];
	for (size_t n = 1; n < sizeof node; n++) {
		for (int i = 0; i < 2; i++) {
			node[n - 1] = "x."[i];
			join_name_format("prod", node, names[i]);
			ck_assert(text_is_name(names[i]) && join_name_is_of("prod", names[i]) && !join_name_is_of("pro", names[i]));
			ck_assert_int_eq(strcmp(names[i] + 5, node) == 0, n <= 58);
		}
		ck_assert_str_ne(names[0], names[1]);
	}
}
END_TEST

START_TEST(a_machine_takes_nothing_that_somebody_else_has)
{
	begin();
	ALLOWED(say(OPERATOR, "host h 10.0.0.20 ; mux a.mux 10.0.0.21 ; dip 10.0.0.22 h vm if1" MAC
	                      " ; vip 10.0.0.23 b web tcp 80 10.0.0.24:80"));
	ALLOWED(put(OPERATOR, grant_of("tenant/b", "b", "10.0.0.32/30", NULL, GRANT_ALL_VERBS)));
	ALLOWED(put(OPERATOR, grant_of("agent/a.granted", "b", NULL, NULL, 0)));
	ALLOWED(join(machine(OF_OPERATOR, "a.operators", 25, 0)));
	ALLOWED(join(machine(OF_B, "b.n", 32, 32)));
	static const struct {
		const char *name;
		uint32_t v4;
		uint32_t v6;
		const char *refusal;
	} rows[] = { { "b.n", 1, 0, "must begin with \"a.\"" },
		         { "a.mux", 1, 0, "an operator has added" },
		         { "a.operators", 1, 0, "an operator has added" },
		         { "a.granted", 1, 0, "has a grant" },
		         { "a.n", 20, 0, "has not added" },
		         { "a.n", 21, 0, "is a mux's" },
		         { "a.n", 22, 0, "is a VM's" },
		         { "a.n", 23, 0, "is a VIP" },
		         { "a.n", 24, 0, "another tenant's VIP" },
		         { "a.n", 25, 0, "has not added" },
		         { "a.n", 32, 0, "has not added" },
		         { "a.n", 1, 32, "has not added" },
		         { "a.n", 33, 0, "another grant" },
		         { "a.n", 100, 0, "manager 1" } };
	const uint64_t version = state.store.version;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_msg(join(machine(OF_A, rows[i].name, rows[i].v4, rows[i].v6)) != 0 &&
		                  strstr(err.text, rows[i].refusal) != NULL && strstr(err.text, "b.n") == NULL,
		              "%zu: %s", i, err.text);
	ck_assert_uint_eq(state.store.version, version);
	ALLOWED(join(machine(OF_A, "a.n", 1, 1)));
	ALLOWED(say("tenant/a", "vip 203.0.113.1 a web tcp 80 10.0.0.1:80"));
	DENIED(say("tenant/a", "vip 203.0.113.1 a web tcp 80 10.0.0.32:80"), "not granted");
}
END_TEST

START_TEST(an_address_is_proven_or_granted)
{
	begin();
	struct join elsewhere = machine(OF_A, "a.n", 1, 0);
	elsewhere.is_at_address = false;
	DENIED(join(elsewhere), "came from another address");
	ALLOWED(put(OPERATOR, grant_of("tenant/a", "a", "10.0.0.0/30", NULL, GRANT_ALL_VERBS)));
	ALLOWED(put(OPERATOR, grant_of("tenant/b", "b", "10.0.0.0/30", NULL, GRANT_ALL_VERBS)));
	ALLOWED(join(elsewhere));
	DENIED(join(machine(OF_A, "a.m", 4, 0)), "not in the tenant's prefixes");
}
END_TEST

// The machine has joined from 10.0.0.1, and only says that it has 2001:db8::9.
static void begin_with_claim(void)
{
	begin();
	ALLOWED(say(OPERATOR, "host h 10.0.0.20"));
	ALLOWED(join(machine(OF_A, "a.n", 1, 9)));
}

static bool has_claim(const struct store *store)
{
	return !ip_addr_is_unspecified(&store_lookup_host(store, "a.n")->addr6);
}

START_TEST(an_unproven_address_yields_to_any_other_use)
{
	static const char *const uses[] = { "dip 2001:db8::9 h vm if1" MAC, "host h6 2001:db8::9", "mux m 2001:db8::9",
		                                "vip 2001:db8::9 b web tcp 80 [2001:db8:7::1]:80" };
	const struct ip_addr claimed = addr_of("2001:db8::9");
	for (size_t i = 0; i < sizeof uses / sizeof *uses; i++) {
		begin_with_claim();
		ck_assert(say("tenant/a", uses[i]) != 0 && has_claim(&state.store));
		ALLOWED(say(OPERATOR, uses[i]));
		ck_assert(!has_claim(&state.store));
		ck_assert_ptr_null(store_lookup_policy(&state.store, &claimed));
	}
	begin_with_claim();
	struct join owner = machine(OF_B, "b.n", 2, 9);
	ck_assert_int_ne(join(owner), 0); // a second claim is no better than the first
	owner.is_at_address6 = true;
	ALLOWED(join(owner));
	ck_assert(!has_claim(&state.store));
	ck_assert_str_eq(store_owner(&state.store, &claimed), "b");
	ck_assert_int_ne(say(OPERATOR, "dip 2001:db8::9 h vm if1" MAC), 0); // now it is proven
}
END_TEST

static bool is_claim_sent_to(const char *host)
{
	struct distribution d;
	struct distribution_update u;
	struct store sent;
	distribution_init(&d, AUDIENCE_AGENT, host, 0, 0, 0, &state);
	ALLOWED(distribution_take_update(&d, &state, LEASE_FLOOR_NONE, &u));
	store_init(&sent);
	ALLOWED(store_apply_update(&sent, &u.changes, true, 1));
	const bool is_sent = has_claim(&sent);
	store_fini(&sent);
	distribution_update_fini(&u);
	return is_sent;
}

START_TEST(only_its_tenants_hosts_hear_of_an_unproven_address)
{
	begin_with_claim();
	ALLOWED(join(machine(OF_A, "a.other", 2, 0)));
	ALLOWED(join(machine(OF_B, "b.n", 3, 0)));
	ck_assert(is_claim_sent_to("a.n") && is_claim_sent_to("a.other"));
	ck_assert(!is_claim_sent_to("b.n") && !is_claim_sent_to("h"));
}
END_TEST

START_TEST(a_replacement_stays_in_its_vips_and_undoes_no_measure_of_an_operator)
{
	begin();
	ALLOWED(join(machine(OF_A, "a.old", 1, 0)));
	ALLOWED(say("tenant/a", "vip 203.0.113.1 a web tcp 80 10.0.0.1:80"));
	const struct join next = machine(OF_A, "a.n", 1, 0);
	const struct ip_addr vip = addr_of("203.0.113.1");
	ALLOWED(join(next));
	ALLOWED(join(next));
	ck_assert_uint_eq(token_lookup(&state.store, next.token)->n_uses, 2);
	ck_assert_str_eq(store_lookup_member(&state.store, &vip, &next.machine.addr)->host, "a.n");

	struct change drain = { .key = object_key_of_name(OBJECT_HOST, "a.n"),
		                    .node = *store_lookup_host(&state.store, "a.n") };
	drain.node.drain = HOST_DRAINED;
	ALLOWED(put(OPERATOR, drain));
	REFUSED(join(machine(OF_A, "a.other", 1, 0)), ERR_CONFLICT, "is drained");
	ALLOWED(join(machine(OF_A, "a.n", 1, 0)));
	ck_assert_int_eq(store_lookup_host(&state.store, "a.n")->drain, HOST_DRAINED);
	ALLOWED(say(OPERATOR, "dip 10.1.0.1 a.n vm if1" MAC));
	REFUSED(join(machine(OF_A, "a.n", 1, 0)), ERR_CONFLICT, "has VMs");

	ALLOWED(join(machine(OF_A, "a.stolen", 2, 0)));
	set_standing("agent/a.stolen", STANDING_REVOKED);
	DENIED(join(machine(OF_A, "a.stolen", 3, 0)), "is revoked");
	REFUSED(join(machine(OF_A, "a.renamed", 2, 0)), ERR_CONFLICT, "is revoked");
}
END_TEST

START_TEST(hosts_keep_their_tenant_in_a_restored_backup)
{
	struct state_snapshot backup;
	begin();
	ALLOWED(join(machine(OF_A, "a.n", 1, 0)));
	ALLOWED(cluster_state_get_snapshot(&state, &backup));
	ALLOWED(cluster_state_adopt(&state, &backup, now_ms, &err));
	state_snapshot_fini(&backup);
	ALLOWED(say("", "gone a.n"));
	ALLOWED(create(OF_A, "a", AGENT, 1));
	ALLOWED(create(OF_B, "b", AGENT, 1));
	REFUSED(join(machine(OF_B, "b.n", 1, 0)), ERR_CONFLICT, "has not added");
	ALLOWED(join(machine(OF_A, "a.n", 1, 0)));
}
END_TEST

START_TEST(a_certificate_costs_a_use_and_tokens_fall_with_their_tenant)
{
	begin();
	ALLOWED(create(FOR_CERTIFICATE, "a", JOIN_AS_TENANT, 1));
	struct join greedy = machine(FOR_CERTIFICATE, "a.n", 1, 0);
	greedy.roles = AGENT;
	DENIED(join(greedy), "allows tenant, but not agent");
	greedy = machine(OF_A, "a", 1, 0);
	greedy.roles = JOIN_AS_TENANT;
	DENIED(join(greedy), "allows agent, but not tenant");
	ALLOWED(join((struct join){ .token = "00000004", .machine.name = "a" }));
	ck_assert_uint_eq(state.store.joins.n + state.store.hosts.n, 0);
	DENIED(join(machine(FOR_CERTIFICATE, "a", 1, 0)), "used up");
	set_standing("tenant/a", STANDING_REVOKED);
	ALLOWED(create(LATER, "a", JOIN_AS_TENANT, 1));
	DENIED(join(machine(LATER, "a", 1, 0)), "tenant/a is revoked");
	set_standing("tenant/a", STANDING_ADMITTED);
	ALLOWED(join(machine(LATER, "a", 1, 0)));
	DENIED(join(machine(OF_A, "a.n", 1, 0)), "is revoked");
	ALLOWED(join(machine(OF_B, "b.n", 1, 0)));
}
END_TEST

static int put_vip(uint32_t pps, uint32_t weight)
{
	struct state_command command = command_of(0, "vip 203.0.113.1 a web tcp 80 10.0.0.1:80");
	command.changes.items[0].vip->limits.pps = pps;
	command.changes.items[0].vip->weight = weight;
	return apply("tenant/a", &command);
}

START_TEST(the_verb_limits_allows_limits_but_no_weight)
{
	begin();
	ALLOWED(join(machine(OF_A, "a.n", 1, 0)));
	DENIED(put_vip(1000, 0), "the verb \"limits\"");
	ALLOWED(put(OPERATOR, grant_of("tenant/a", "a", NULL, "203.0.113.0/28", GRANT_ALL_VERBS | GRANT_LIMITS)));
	ALLOWED(put_vip(1000, 0));
	DENIED(put_vip(1000, 7), "only an operator");
	ALLOWED(say("tenant/a", "-vip 203.0.113.1"));
}
END_TEST

// ---- nodes that stop, leave and return ----

static struct host_watch watch;

static struct mono_time now(void)
{
	return mono_from_us(now_ms * 1000);
}

// Plays the leader, and a mux that reaches only connected hosts.
static void pass(uint32_t seconds)
{
	struct event_list events = { 0 };
	for (const uint64_t end_ms = now_ms + seconds * 1000ULL; now_ms < end_ms; now_ms += 500) {
		struct state_command command = { 0 };
		for (uint32_t i = 0; i < watch.n; i++) {
			struct host_path path = { .ip4 = watch.items[i]->state == HOST_CONNECTED ? PATH_REACHED : PATH_SILENT };
			const struct path_list paths = { .n = 1, .items = &path };
			(void)text_copy(path.host, sizeof path.host, watch.items[i]->name);
			host_watch_on_word(&watch, path.host, now());
			ALLOWED(host_watch_on_paths(&watch, &(struct mux_paths){ .mux = "m", .hosts = &paths }, now(), &events));
		}
		(void)host_watch_review(&watch, &state, now());
		ALLOWED(host_watch_step(&watch, &state.store, now(), 100, &command.changes, &events));
		if (command.changes.n > 0)
			ALLOWED(apply("", &command));
	}
	event_list_fini(&events);
}

static void connect_agent(const char *name)
{
	ALLOWED(host_watch_on_connect(&watch, name, now()));
	ALLOWED(put("", (struct change){ .key = object_key_of_name(OBJECT_HOST_GONE, name), .is_delete = true }));
}

static void add_node(uint32_t token, const char *name, uint32_t number)
{
	ALLOWED(join(machine(token, name, number, number)));
	connect_agent(name);
}

static int silence_of(const char *name)
{
	const struct object_key key = object_key_of_name(OBJECT_HOST_GONE, name);
	const struct store_mark *gone = store_lookup_mark(&state.store, &key);
	return gone != NULL ? (int)gone->info.silence : -1;
}

START_TEST(a_stopped_agent_of_a_tenant_gets_minutes_from_each_leader)
{
	begin();
	state.store.settings.fail_static_percent = 100;
	add_node(OF_A, "a.stopped", 1);
	add_node(OF_A, "a.crashed", 2);
	add_node(OF_OPERATOR, "server", 3);
	host_watch_on_disconnect(&watch, "a.stopped", now(), true);
	host_watch_on_disconnect(&watch, "a.crashed", now(), false);
	host_watch_on_disconnect(&watch, "server", now(), true);
	pass(20);
	ck_assert(silence_of("a.crashed") == HOST_DEAD && silence_of("server") == HOST_DEAD);
	ALLOWED(host_watch_begin(&watch, &state.store, now()));
	pass(HOST_WATCH_PATIENCE_S - 1);
	ck_assert_int_eq(silence_of("a.stopped"), HOST_SILENT);
	pass(2);
	ck_assert_int_eq(silence_of("a.stopped"), HOST_DEAD);
	pass(30);
	ck_assert(host_is_dormant(&state.store, "a.crashed") && !host_is_dormant(&state.store, "server"));
	host_watch_fini(&watch);
}
END_TEST

START_TEST(failures_are_detected_after_most_nodes_were_scaled_down)
{
	static const char *const nodes[] = { "a.1", "a.2", "a.3", "a.4", "a.5", "a.6", "a.7", "a.8" };
	begin();
	for (uint32_t i = 0; i < 8; i++)
		add_node(OF_A, nodes[i], i + 1);
	ALLOWED(say("tenant/a", "vip 203.0.113.1 a web tcp 80 10.0.0.4:80"));
	for (uint32_t i = 3; i < 8; i++)
		host_watch_on_disconnect(&watch, nodes[i], now(), false);
	pass(HOST_WATCH_PATIENCE_S - 1);
	ck_assert(watch.is_fail_static);
	pass(30);
	ck_assert_int_eq(silence_of("a.4"), HOST_DEAD);
	for (uint32_t i = 0; i < 8; i++)
		ck_assert_int_eq(host_is_dormant(&state.store, nodes[i]), i > 3);

	ALLOWED(host_watch_begin(&watch, &state.store, now()));
	connect_agent("a.1");
	pass(20);
	ck_assert(watch.is_fail_static); // three of the four that count are away
	connect_agent("a.8");
	connect_agent("a.2");
	pass(20);
	ck_assert(silence_of("a.3") == HOST_DEAD && silence_of("a.8") == -1);
	ALLOWED(say("tenant/a", "vip 203.0.113.1 a web tcp 80 10.0.0.5:80"));
	pass(30);
	ck_assert(!host_is_dormant(&state.store, "a.5"));
	host_watch_forget(&watch, "a.6");
	ck_assert_uint_eq(watch.n_dormant, 1);
	host_watch_fini(&watch);
}
END_TEST

static struct join join_and_vanish(uint32_t number)
{
	struct join j = machine(OF_A, "", number % 200 + 1, 0);
	j.machine.addr.bytes[14] = (uint8_t)(number / 200 + 1);
	(void)text_format(j.machine.name, sizeof j.machine.name, "a.%u", number);
	ALLOWED(join(j));
	ALLOWED(put("", (struct change){ .key = object_key_of_name(OBJECT_HOST_GONE, j.machine.name),
	                                 .mark = { .silence = HOST_DEAD, .cause = HOST_DORMANT } }));
	now_ms += 3600000;
	return j;
}

START_TEST(an_autoscaler_fills_no_table_and_revives_no_certificate)
{
	static struct join joins[2 * TENANT_RULES_DORMANT_KEPT];
	begin();
	for (uint32_t i = 0; i < TENANT_RULES_MANY_REVOCATIONS - 5; i++) {
		struct standing s = { .who.role = IDENTITY_AGENT, .state = REVOCATION_REMOVED };
		(void)text_format(s.who.name, sizeof s.who.name, "other.%u", i);
		s.id = identity_id(&s.who);
		ALLOWED(
			store_apply(&state.store, &(struct change){ .key = object_key_of(OBJECT_STANDING, &s), .standing = s }));
	}
	set_standing("agent/a.stolen", STANDING_REVOKED);
	joins[0] = join_and_vanish(0);
	ALLOWED(say("tenant/a", "vip 203.0.113.1 a web tcp 80 10.0.1.1:80"));
	for (uint32_t i = 1; i < 2 * TENANT_RULES_DORMANT_KEPT; i++)
		joins[i] = join_and_vanish(i);
	ck_assert_uint_eq(state.store.hosts.n, TENANT_RULES_DORMANT_KEPT + 1);
	uint32_t n_removed = 0;
	for (uint32_t i = 0; i < state.store.standings.n; i++)
		n_removed += ((const struct standing *)store_at(&state.store.standings, i))->state == REVOCATION_REMOVED;
	ck_assert_uint_eq(n_removed, TENANT_RULES_MANY_REVOCATIONS - 5 + 2); // agent/a. and the latest
	replace_by_snapshot(&state);
	for (uint32_t i = 0; i < 2 * TENANT_RULES_DORMANT_KEPT; i++)
		ck_assert_int_eq(is_let_in(&joins[i]), i == 0 || i >= TENANT_RULES_DORMANT_KEPT);
	const struct join repaired = join_and_vanish(1);
	ck_assert(is_let_in(&repaired) && !is_let_in(&joins[1]));
	DENIED(join(machine(OF_A, "a.stolen", 1, 0)), "is revoked");
}
END_TEST

// ---- against a model ----

enum { NAMES = 6 };
static const char *const names[NAMES] = { "a.0", "b.0", "a.1", "b.1", "a.2", "b.2" };

static struct model_host {
	enum { ABSENT, GONE, ALIVE } life;
	struct join join;
} hosts[NAMES];

static bool is_rival(const struct model_host *h, const struct join_machine *m)
{
	const struct join_machine *own = &h->join.machine;
	return h->life != ABSENT && (strcmp(own->name, m->name) == 0 || ip_addr_equal(&own->addr, &m->addr) ||
	                             (!ip_addr_is_unspecified(&m->addr6) && ip_addr_equal(&own->addr6, &m->addr6)));
}

// Returns how many hosts it has replaced.
static uint32_t join_in_model(uint32_t who, struct join j)
{
	bool is_allowed = true;
	uint32_t n_replaced = 0;
	for (uint32_t i = 0; i < NAMES; i++)
		is_allowed &= !is_rival(&hosts[i], &j.machine) || (hosts[i].life == GONE && i % 2 == who % 2);
	ck_assert_msg((join(j) == 0) == is_allowed, "%s: %s", names[who], err.text);
	for (uint32_t i = 0; is_allowed && i < NAMES; i++)
		if (is_rival(&hosts[i], &j.machine)) {
			ck_assert(!is_let_in(&hosts[i].join));
			hosts[i].life = ABSENT;
			n_replaced++;
		}
	if (is_allowed)
		hosts[who] = (struct model_host){ GONE, j };
	return n_replaced;
}

static void compare_with_model(void)
{
	uint32_t n_hosts = 0;
	uint32_t n_dips = 0;
	for (uint32_t i = 0; i < NAMES; i++) {
		if (hosts[i].life == ABSENT)
			continue;
		const struct node_info *host = store_lookup_machine(&state.store, &hosts[i].join.machine.addr);
		ck_assert(host != NULL && strcmp(host->name, names[i]) == 0 && is_let_in(&hosts[i].join) &&
		          tenant_rules_owns_host(&state.store, i % 2 == 0 ? "a" : "b", host));
		n_hosts++;
		n_dips += 1 + !ip_addr_is_unspecified(&hosts[i].join.machine.addr6);
	}
	ck_assert(state.store.hosts.n == n_hosts && state.store.joins.n == n_hosts && state.store.dips.n == n_dips &&
	          state.store.policies.n == n_dips);
}

START_TEST(only_a_tenants_own_gone_hosts_are_replaced_in_any_order)
{
	char command[32];
	uint32_t n_replacing[4] = { 0 };
	unsigned seed = 1;
	begin();
	for (uint32_t step = 0; step < 4000; step++) {
		const uint32_t r = (uint32_t)rand_r(&seed);
		const uint32_t who = r % NAMES;
		const uint32_t what = (r >> 8) % 12;
		if (what <= ALIVE && hosts[who].life != ABSENT) {
			(void)text_format(command, sizeof command, "%s %s",
			                  what == ABSENT ? "-host"
			                  : what == GONE ? "gone"
			                                 : "-gone",
			                  names[who]);
			ALLOWED(say("", command));
			hosts[who].life = what;
		} else {
			n_replacing[join_in_model(who, machine(OF_A + who % 2, names[who], 1 + (r >> 14) % 5, (r >> 20) % 5))]++;
		}
		if (step % 500 == 0)
			replace_by_snapshot(&state);
		compare_with_model();
	}
	ck_assert(n_replacing[1] > 0 && n_replacing[2] > 0 && n_replacing[3] > 0);
}
END_TEST

SUITE_MAIN("tenant_joins", a_stopped_agent_of_a_tenant_gets_minutes_from_each_leader,
           failures_are_detected_after_most_nodes_were_scaled_down,
           an_autoscaler_fills_no_table_and_revives_no_certificate,
           a_tenants_token_needs_one_role_and_enforced_ownership, long_names_stay_apart,
           hosts_keep_their_tenant_in_a_restored_backup, a_machine_takes_nothing_that_somebody_else_has,
           an_unproven_address_yields_to_any_other_use, only_its_tenants_hosts_hear_of_an_unproven_address,
           an_address_is_proven_or_granted, a_replacement_stays_in_its_vips_and_undoes_no_measure_of_an_operator,
           a_certificate_costs_a_use_and_tokens_fall_with_their_tenant, the_verb_limits_allows_limits_but_no_weight,
           only_a_tenants_own_gone_hosts_are_replaced_in_any_order)
