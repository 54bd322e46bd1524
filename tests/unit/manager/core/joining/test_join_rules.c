// Tokens and joins in the state machine, and the text of a token.
#include "common/model/objects/machine.h"
#include "common/tls/token_text.h"
#include "manager/core/joining/join_prefixes.h"
#include "manager/core/joining/join_rules.h"
#include "manager/core/joining/token_rules.h"
#include "manager/core/state/cluster_state_adopt.h"
#include "manager/core/state/rules.h"
#include "tests/unit/manager/authors.h"

#define OPERATOR "operator/alice"
#define ID "00000001"

enum { MANAGER = 1, MUX = 2, AGENT = 4, ALL = 7, GATEWAY = 16, TTL_S = 100000 };

static int put_token(const char *author, uint32_t id, struct token t)
{
	(void)text_format(t.id, sizeof t.id, "%08x", id);
	(void)text_copy(t.creator, sizeof t.creator, "alice");
	token_secret_hash("secret", t.hash);
	return put(author, (struct change){ .key = object_key_of(OBJECT_TOKEN, &t),
	                                    .token = fields_clone(&token_record, &t, sizeof t) });
}

static int create(uint32_t id, uint32_t roles, uint32_t uses)
{
	return put_token(OPERATOR, id, (struct token){ .roles = roles, .max_uses = uses, .ttl_s = TTL_S });
}

static void begin(uint32_t roles, uint32_t uses)
{
	cluster_state_fini(&state);
	now_ms = TEST_TIME_MS;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "schema 9 ; cluster 7 ; manager 1 10.0.0.1:7400 10.0.0.1:7401");
	state.store.cluster.began_owned = true;
	ALLOWED(create(1, roles, uses));
}

// Machine "sNAME" at 10.0.0.ADDRESS.
static struct join machine(uint32_t name, uint32_t address, uint32_t key, uint32_t roles)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct join j = { .token = ID, .roles = roles };
	(void)text_format(text, sizeof text, "10.0.0.%u", address);
	j.machine.addr = addr_of(text);
	(void)text_format(j.machine.name, sizeof j.machine.name, "s%u", name);
	(void)text_format(j.machine.api, sizeof j.machine.api, "%s:7400", text);
	(void)text_format(j.machine.raft, sizeof j.machine.raft, "%s:7401", text);
	for (int role = 0; role < JOIN_ROLES; role++) {
		(void)text_format(j.keys[role], FINGERPRINT_BYTES, "key%u", key);
		(void)text_format(j.certificates[role], FINGERPRINT_BYTES, "certificate%u", key);
	}
	return j;
}

static int join_as(const char *author, struct join j)
{
	struct state_command command = { 0 };
	ck_assert_int_eq(join_append(&command.changes, &j), 0);
	return apply(author, &command);
}

static int join(struct join j)
{
	return join_as("token/" ID, j);
}

static uint32_t n_uses(void)
{
	return token_lookup(&state.store, ID)->n_uses;
}

static void set_standing(const char *text, enum revocation_status to)
{
	const struct identity who = identity_of(text);
	const struct standing s = { .id = identity_id(&who), .who = who, .state = to };
	ALLOWED(put("operator/bob", (struct change){ .key = object_key_of(OBJECT_STANDING, &s), .standing = s }));
}

START_TEST(managers_grow_to_three_unless_a_machine_insists)
{
	begin(ALL, 9);
	for (uint32_t i = 2; i <= 4; i++)
		ALLOWED(join(machine(i, i, i, 0)));
	ALLOWED(join(machine(4, 4, 4, 0)));
	ck_assert(state.store.managers.n == 3 && state.store.muxes.n == 3 && state.store.hosts.n == 3 && n_uses() == 3);
	struct join fifth = machine(5, 5, 5, ALL);
	fifth.insists = true;
	ALLOWED(join(fifth));
	ck_assert_str_eq(store_lookup_manager(&state.store, 4)->api, "10.0.0.5:7400");
	ck_assert_str_eq(store_lookup_machine(&state.store, &fifth.machine.addr)->name, "s5");
	ALLOWED(join(machine(6, 6, 6, MANAGER)));
	ck_assert_uint_eq(state.store.managers.n, 5);
	REFUSED(join(machine(6, 7, 7, AGENT)), ERR_CONFLICT, "is manager 5");
	ALLOWED(say(OPERATOR, "-manager 5"));
	ALLOWED(join(machine(6, 6, 6, MANAGER)));
	ck_assert_ptr_nonnull(store_lookup_manager(&state.store, 6));
}
END_TEST

static struct join gateway(uint32_t name, uint32_t address, uint32_t port)
{
	struct join j = machine(name, address, address, GATEWAY);
	j.machine.gateway_port = port;
	(void)text_copy(j.token, sizeof j.token, "00000002");
	return j;
}

static const char *url_of(const char *name)
{
	const struct object_key key = object_key_of_name(OBJECT_GATEWAY, name);
	const struct http_gateway *g = store_lookup(&state.store, &key);
	return g != NULL ? g->url : "";
}

START_TEST(a_gateway_is_listed_at_its_address_and_nobody_takes_its_name)
{
	begin(ALL, 9);
	REFUSED(create(2, GATEWAY, 9), ERR_VERSION, "must support gateways");
	must_apply(&state, "schema 11");
	REFUSED(create(2, AGENT | JOIN_AS_TENANT, 9), ERR_INVALID, "roles: ");
	ALLOWED(create(2, GATEWAY, LIMIT_TOKEN_USES));
	DENIED(join(machine(2, 2, 2, GATEWAY)), "but not gateway");
	REFUSED(join(gateway(2, 2, 0)), ERR_INVALID, "and a port");
	REFUSED(join(gateway(2, 2, 65536)), ERR_INVALID, "and a port");
	const struct join first = gateway(2, 2, 65535);
	const struct join other = gateway(2, 3, 443);
	const struct identity who = identity_of("gateway/s2");
	ALLOWED(join(first));
	ALLOWED(join(first));
	REFUSED(join(other), ERR_CONFLICT, "`anantactl gateway remove s2`");
	ck_assert_str_eq(url_of("s2"), "https://10.0.0.2:65535");
	ck_assert(join_rules_is_member(&state.store, &first.machine, &who) &&
	          !join_rules_is_member(&state.store, &other.machine, &who));
	ALLOWED(put(OPERATOR, (struct change){ .key = object_key_of_name(OBJECT_GATEWAY, "s2"), .is_delete = true }));
	ALLOWED(join(other));
	ck_assert_str_eq(url_of("s2"), "https://10.0.0.3");
	for (uint32_t i = 1; i < LIMIT_GATEWAYS; i++)
		ALLOWED(join(gateway(10 + i, 4, i)));
	REFUSED(join(gateway(5, 5, 443)), ERR_LIMIT, "gateways");
}
END_TEST

START_TEST(a_token_is_limited_to_its_roles_uses_and_time)
{
	begin(MUX | AGENT, 1);
	DENIED(join(machine(2, 2, 2, ALL)), "allows mux,agent, but not manager");
	ALLOWED(join(machine(2, 2, 2, 0)));
	ALLOWED(create(1, ALL, 9)); // a repeated creation changes nothing
	DENIED(join(machine(3, 3, 3, 0)), "is used up");
	now_ms = token_lookup(&state.store, ID)->expires_ms - 2000;
	ALLOWED(join(machine(2, 2, 2, 0)));
	DENIED(join(machine(2, 2, 2, 0)), "has expired");

	struct join again = machine(2, 2, 2, 0);
	again.token[7] = '2';
	ALLOWED(create(2, ALL, 1));
	ALLOWED(join(again));
	ck_assert(token_lookup(&state.store, again.token)->n_uses == 0 && state.store.managers.n == 1);
	ALLOWED(put_token(OPERATOR, 2, (struct token){ .is_revoked = true }));
	DENIED(join(again), "is revoked");
}
END_TEST

START_TEST(a_token_falls_with_its_creator_and_is_not_restored)
{
	struct state_snapshot backup;
	begin(ALL, 1);
	ck_assert_int_eq(cluster_state_get_snapshot(&state, &backup), 0);
	set_standing(OPERATOR, STANDING_REVOKED);
	set_standing(OPERATOR, STANDING_ADMITTED);
	DENIED(join(machine(2, 2, 2, 0)), "is revoked");
	ALLOWED(cluster_state_adopt(&state, &backup, now_ms, &err));
	DENIED(join(machine(2, 2, 2, 0)), "no longer exists");
	state_snapshot_fini(&backup);
}
END_TEST

START_TEST(a_token_yields_nothing_that_another_machine_has)
{
	begin(ALL, 9);
	ALLOWED(join(machine(2, 2, 2, AGENT)));
	ALLOWED(say(OPERATOR, "vip 10.0.0.80 shop web tcp 80 10.0.0.2:80"));
	for (uint32_t roles = 1; roles <= ALL; roles++) {
		REFUSED(join(machine(2, 2, 3, roles)), ERR_CONFLICT, "server replace s2");
		REFUSED(join(machine(2, 3, 2, roles)), ERR_CONFLICT, "has a host \"s2\"");
		REFUSED(join(machine(3, 2, 3, roles)), ERR_CONFLICT, "belongs to host \"s2\"");
		REFUSED(join(machine(3, 1, 3, roles)), ERR_CONFLICT, "manager 1 is at");
	}
	REFUSED(join(machine(3, 80, 3, ALL)), ERR_CONFLICT, "is a VIP");
	REFUSED(join_as(OPERATOR, machine(3, 3, 3, ALL)), ERR_INVALID, "only the managers set it");
	DENIED(put_token("agent/s2", 2, (struct token){ .roles = ALL, .max_uses = 1, .ttl_s = 1 }), "role operator");
	ck_assert(n_uses() == 1 && state.store.managers.n == 1 && state.store.joins.n == 1);
}
END_TEST

START_TEST(a_removed_name_returns_without_its_old_certificates_and_a_revoked_one_does_not)
{
	const struct identity who = identity_of("agent/s2");
	const uint64_t from_s = TEST_TIME_MS / 1000;
	begin(AGENT, 9);
	ALLOWED(join(machine(2, 2, 2, 0)));
	ALLOWED(say(OPERATOR, "-host s2"));
	ALLOWED(join(machine(2, 2, 3, 0)));
	ALLOWED(join(machine(2, 2, 3, 0)));
	ALLOWED(standing_check(store_lookup_standing(&state.store, &who), from_s, "certificate3", &err));
	DENIED(standing_check(store_lookup_standing(&state.store, &who), from_s, "certificate2", &err), "revoked");
	set_standing("agent/s2", STANDING_REVOKED);
	DENIED(join(machine(2, 2, 3, 0)), "agent/s2 is revoked");
	set_standing("agent/s2", STANDING_ADMITTED);
	REFUSED(join(machine(2, 2, 3, 0)), ERR_CONFLICT, "has a host");
}
END_TEST

static void sweep(void)
{
	struct state_command command = { 0 };
	ck_assert_int_eq(token_rules_list_spent(&state.store, now_ms, &command.changes), 0);
	ALLOWED(apply("", &command));
}

START_TEST(tokens_are_bounded_and_cleaned_away)
{
	begin(ALL, LIMIT_TOKEN_USES);
	REFUSED(create(2, ALL, LIMIT_TOKEN_USES + 1), ERR_INVALID, "uses");
	REFUSED(create(2, 8, 1), ERR_INVALID, "roles");
	now_ms += TTL_S * 1000ull;
	sweep();
	ck_assert_uint_eq(state.store.tokens.n, 1);
	now_ms += TOKEN_KEPT_MS;
	sweep();
	ck_assert_uint_eq(state.store.tokens.n, 0);
	for (uint32_t i = 1; i <= LIMIT_TOKENS; i++)
		ALLOWED(create(i, ALL, 1));
	REFUSED(create(0, ALL, 1), ERR_LIMIT, "1000 tokens");
	ALLOWED(put_token(OPERATOR, 7, (struct token){ .is_revoked = true }));
	sweep();
	ALLOWED(create(0, ALL, 1));
	ck_assert_uint_eq(state.store.tokens.n, LIMIT_TOKENS);
}
END_TEST

// Each of a step's four bits chooses something: the name, the address, the key, and whether the name leaves.
static void compare_with_model(uint32_t steps)
{
	enum { USES = 2, LENGTH = 3 };
	uint32_t holder[2] = { 0 }; // of each name: 1 + the step that joined
	uint32_t used = 0;
	begin(AGENT, USES);
	for (int i = 0; i < LENGTH; i++) {
		const uint32_t step = steps >> 4 * i & 15;
		const uint32_t name = step & 1;
		const bool is_taken = holder[name] != 0 || (holder[!name] != 0 && ((holder[!name] - 1) & 2) == (step & 2));
		if (step >= 8) {
			(void)say(OPERATOR, name == 0 ? "-host s0" : "-host s1");
			holder[name] = 0;
		} else if (!is_taken && used < USES) {
			holder[name] = 1 + step;
			used++;
		}
		if (step < 8)
			ck_assert_msg((join(machine(name, 2 + (step & 2), step & 4, 0)) == 0) == (holder[name] == 1 + step), "%x",
			              steps);
		ck_assert_msg(n_uses() == used && state.store.joins.n == state.store.hosts.n, "%x", steps);
	}
}

START_TEST(uses_are_exact_in_every_order_of_joins_and_removals)
{
	for (uint32_t steps = 0; steps < 0x1000; steps++)
		if ((steps & 15) < 2 && (steps >> 4 & 15) < 10 && steps >> 8 < 10) // the others are the same again
			compare_with_model(steps);
}
END_TEST

START_TEST(a_token_is_found_in_the_output_of_token_create)
{
	const struct token_text t = { ID, "0123456789abcdef0123456789abcdef", "fedcba9876543210fedcba9876543210" };
	struct token_text other = t;
	struct token_text read;
	char text[2][TOKEN_TEXT_BYTES];
	char output[4 * TOKEN_TEXT_BYTES];
	other.id[0] = other.id[0] == '0' ? '1' : '0';
	token_text_format(&t, text[0]);
	token_text_format(&other, text[1]);
	(void)text_format(output, sizeof output, "Run this:\nanantactl join ananta1-a:7400 --token %.30s\n%s\n", text[0],
	                  text[0] + 30);
	ALLOWED(token_text_parse(output, &read, &err));
	ck_assert_mem_eq(&read, &t, sizeof t);
	(void)text_format(output, sizeof output, "{\"token\": \"%s\", \"command\": \"--token %s\"}", text[0], text[0]);
	ALLOWED(token_text_parse(output, &read, &err));
	(void)text_format(output, sizeof output, "--token %s\n--token %s\n", text[0], text[1]);
	REFUSED(token_text_parse(output, &read, &err), ERR_INVALID, "several tokens");
	(void)text_format(output, sizeof output, "--token %.80s\n", text[0]);
	REFUSED(token_text_parse(output, &read, &err), ERR_INVALID, "is cut");
}
END_TEST

START_TEST(each_cut_and_each_typing_error_is_named)
{
	const struct token_text t = { ID, "0123456789abcdef0123456789abcdef", "fedcba9876543210fedcba9876543210" };
	struct token_text read;
	char text[TOKEN_TEXT_BYTES];
	char padded[TOKEN_TEXT_BYTES + 4];
	(void)text_format(padded, sizeof padded, " %s\r\n", token_text_format(&t, text));
	ALLOWED(token_text_parse(padded, &read, &err));
	ck_assert_mem_eq(&read, &t, sizeof t);
	for (size_t i = 0; i < TOKEN_TEXT_BYTES - 1; i++) {
		char wrapped[2 * TOKEN_TEXT_BYTES];
		token_text_format(&t, text);
		(void)text_format(wrapped, sizeof wrapped, "\"%.*s\\\r\n> %s\"", (int)i, text, text + i);
		ALLOWED(token_text_parse(wrapped, &read, &err));
		ck_assert_mem_eq(&read, &t, sizeof t);
		text[i] = text[i] == '0' ? '1' : '0';
		REFUSED(token_text_parse(text, &read, &err), ERR_INVALID, "mistyped");
		ck_assert_ptr_null(strstr(err.text, "fedcba"));
		text[i] = '\0';
		REFUSED(token_text_parse(text, &read, &err), ERR_INVALID, "cut");
	}
}
END_TEST

static int create_for_hosts(const char *prefixes)
{
	struct token t = { .roles = MUX | AGENT, .max_uses = 1000, .ttl_s = TTL_S };
	ALLOWED(join_prefixes_parse(prefixes, t.prefixes, &t.n_prefixes, &err));
	return put_token(OPERATOR, 2, t);
}

static struct join dedicated_host(uint32_t number, uint32_t token, const char *prefixes)
{
	struct join j = machine(number, number, number, AGENT);
	j.machine.is_dedicated = true;
	(void)text_format(j.token, sizeof j.token, "%08x", token);
	ALLOWED(join_prefixes_parse(prefixes, j.machine.prefixes, &j.machine.n_prefixes, &err));
	return j;
}

START_TEST(a_host_gets_the_prefixes_that_its_token_or_its_former_grant_covers)
{
	const struct identity agent = identity_of("agent/s2");
	begin(ALL, 9);
	REFUSED(create_for_hosts("10.1.0.0/16"), ERR_VERSION, "finalize");
	REFUSED(join(dedicated_host(2, 1, "10.1.2.0/24")), ERR_VERSION, "finalize");
	must_apply(&state, "schema 15");
	ALLOWED(create_for_hosts("10.1.0.0/16,2001:db8::/48"));
	DENIED(join(dedicated_host(2, 1, "10.1.2.0/24")), "does not allow");
	DENIED(join(dedicated_host(2, 2, "10.0.0.0/15")), "does not allow");
	for (int i = 0; i < 2; i++)
		ALLOWED(join(dedicated_host(2, 2, "10.1.2.0/24,2001:db8:0:2::/64")));
	ck_assert_uint_eq(store_lookup_grant(&state.store, &agent)->n_dips, 2);
	ck_assert(!store_lookup_host(&state.store, "s2")->is_shared && state.store.dips.n == 0);
	REFUSED(join(dedicated_host(3, 2, "2001:db8::/56")), ERR_CONFLICT, "overlaps");
	ALLOWED(say(OPERATOR, "-host s2"));
	ALLOWED(join(dedicated_host(2, 1, "10.1.2.0/24")));
}
END_TEST

static int add_prefix(const char *author, const char *name, const char *text)
{
	struct node_info host = *store_lookup_host(&state.store, name);
	ALLOWED(ip_prefix_parse(text, &host.added_prefixes[host.n_added_prefixes++], &err));
	return put(author, (struct change){ .key = object_key_of_name(OBJECT_HOST, name), .node = host });
}

static uint32_t count_prefixes(const char *name)
{
	struct ip_prefix prefixes[LIMIT_VM_PREFIXES];
	return join_prefixes_of_host(&state.store, store_lookup_host(&state.store, name), prefixes);
}

static void begin_with_two_hosts(void)
{
	begin(ALL, 9);
	must_apply(&state, "schema 16");
	ALLOWED(create_for_hosts("10.1.0.0/16"));
	ALLOWED(join(dedicated_host(2, 2, "10.1.2.0/24")));
	ALLOWED(join(dedicated_host(3, 2, "10.1.3.0/24")));
}

START_TEST(only_an_operator_adds_a_prefix_and_only_one_that_is_free)
{
	char text[IP_PREFIX_TEXT_BYTES];
	begin_with_two_hosts();
	ALLOWED(add_prefix(OPERATOR, "s2", "10.1.8.0/24"));
	ALLOWED(add_prefix("agent/s2", "s2", "10.1.9.0/24"));
	ck_assert_uint_eq(count_prefixes("s2"), 2);
	REFUSED(add_prefix(OPERATOR, "s2", "10.1.2.0/25"), ERR_INVALID, "overlaps 10.1.2.0/24");
	REFUSED(add_prefix(OPERATOR, "s3", "10.1.2.0/25"), ERR_CONFLICT, "of host \"s2\"");
	REFUSED(add_prefix(OPERATOR, "s3", "10.1.8.0/21"), ERR_CONFLICT, "of host \"s2\"");
	REFUSED(join(dedicated_host(4, 2, "10.1.8.0/24")), ERR_CONFLICT, "of host \"s2\"");
	REFUSED(add_prefix(OPERATOR, "s2", "10.0.0.0/24"), ERR_INVALID, "own address");
	REFUSED(add_prefix(OPERATOR, "s2", "2001:db8::/64"), ERR_INVALID, "IPv6 address");
	for (unsigned n = 3; n <= LIMIT_VM_PREFIXES + 1; n++) {
		(void)text_format(text, sizeof text, "10.2.%u.0/24", n);
		ck_assert_int_eq(add_prefix(OPERATOR, "s2", text), n <= LIMIT_VM_PREFIXES ? 0 : ERR_LIMIT);
	}
}
END_TEST

START_TEST(a_successor_of_any_name_gets_the_prefixes_that_are_still_free)
{
	const struct token invitation = { .roles = AGENT, .max_uses = 1, .ttl_s = TTL_S, .replaces = "s2" };
	const struct identity successor = identity_of("agent/s4");
	const struct ip_addr dip = addr_of("10.1.8.11");
	for (int asks = 0; asks < 2; asks++) {
		begin_with_two_hosts();
		ALLOWED(add_prefix(OPERATOR, "s2", "10.1.8.0/24"));
		ALLOWED(add_prefix(OPERATOR, "s2", "10.1.9.0/24"));
		ALLOWED(put_token(OPERATOR, 3, invitation));
		ALLOWED(say(OPERATOR, "-host s2"));
		ALLOWED(put_token(OPERATOR, 4, invitation)); // as after the first one has expired
		ALLOWED(add_prefix(OPERATOR, "s3", "10.1.9.0/24"));
		DENIED(join(dedicated_host(4, 4, "10.1.4.0/24")), "does not allow");
		struct join j = dedicated_host(4, 4, "10.1.8.0/24");
		j.machine.n_prefixes = (uint32_t)asks;
		ALLOWED(join(j));
		ck_assert_uint_eq(count_prefixes("s4"), 2);
		ck_assert(grant_has_dip(store_lookup_grant(&state.store, &successor), &dip));
	}
}
END_TEST

// All pairs of the 15 prefixes from a /21 to its /24s. The model has one bit for each /24.
START_TEST(two_hosts_join_exactly_if_their_prefixes_are_disjoint)
{
	for (unsigned pair = 0; pair < 15 * 15; pair++) {
		unsigned taken = 0;
		begin(ALL, 9);
		must_apply(&state, "schema 15");
		ALLOWED(create_for_hosts("10.1.0.0/21"));
		for (unsigned host = 0; host < 2; host++) {
			char text[IP_PREFIX_TEXT_BYTES];
			const unsigned node = 1 + (host == 0 ? pair / 15 : pair % 15);
			const unsigned depth = 31 - (unsigned)__builtin_clz(node);
			const unsigned size = 8u >> depth;
			const unsigned first = node * size - 8;
			const unsigned wanted = ((1u << size) - 1) << first;
			(void)text_format(text, sizeof text, "10.1.%u.0/%u", first, 21 + depth);
			ck_assert_int_eq(join(dedicated_host(2 + host, 2, text)), (taken & wanted) != 0 ? ERR_CONFLICT : 0);
			taken |= wanted;
		}
	}
}
END_TEST

START_TEST(a_token_lets_a_member_add_its_second_family_and_change_no_address)
{
	begin(MUX | AGENT, 3);
	ALLOWED(join(machine(2, 2, 2, 0)));
	struct join j = machine(2, 2, 2, MUX | AGENT);
	memset(j.keys, 0, sizeof j.keys);
	j.machine.addr6 = addr_of("2001:db8::2");
	j.is_member = true;
	REFUSED(join(j), ERR_CONFLICT, "already"); // an older manager would refuse it
	state.store.schema = SCHEMA_EXPLICIT;
	j.is_member = false;
	REFUSED(join(j), ERR_CONFLICT, "already");
	j.is_member = true;
	ALLOWED(join(j));
	ALLOWED(join(j));
	ck_assert(n_uses() == 2 && ip_addr_equal(&store_lookup_mux(&state.store, "s2")->addr6, &j.machine.addr6));
	ck_assert_str_eq(store_lookup_machine(&state.store, &j.machine.addr6)->name, "s2");
	j.machine.addr6 = addr_of("2001:db8::3");
	REFUSED(join(j), ERR_CONFLICT, "already");
}
END_TEST

SUITE_MAIN("join_rules", a_host_gets_the_prefixes_that_its_token_or_its_former_grant_covers,
           only_an_operator_adds_a_prefix_and_only_one_that_is_free,
           a_successor_of_any_name_gets_the_prefixes_that_are_still_free,
           two_hosts_join_exactly_if_their_prefixes_are_disjoint, managers_grow_to_three_unless_a_machine_insists,
           a_gateway_is_listed_at_its_address_and_nobody_takes_its_name, a_token_is_limited_to_its_roles_uses_and_time,
           a_token_falls_with_its_creator_and_is_not_restored, a_token_yields_nothing_that_another_machine_has,
           a_removed_name_returns_without_its_old_certificates_and_a_revoked_one_does_not,
           tokens_are_bounded_and_cleaned_away, uses_are_exact_in_every_order_of_joins_and_removals,
           a_token_is_found_in_the_output_of_token_create, each_cut_and_each_typing_error_is_named,
           a_token_lets_a_member_add_its_second_family_and_change_no_address)
