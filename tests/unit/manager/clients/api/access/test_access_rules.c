// Who may have which access token, and when it ends.
#include "common/base/hash.h"
#include "common/model/objects/feature.h"
#include "manager/core/access/access_draft.h"
#include "manager/core/access/access_rules.h"
#include "manager/core/state/rules.h"
#include "tests/unit/manager/core/trust/grants.h"

#define ALICE "operator/alice"
#define DAY_S 86400u

// The last new token. In these tests, a token without an ID stands for a certificate.
static struct access_token made;

static struct access_token certificate(const char *who)
{
	return (struct access_token){ .who = identity_of(who), .expires_ms = now_ms + 100ull * DAY_S * 1000 };
}

static void grant(const char *who)
{
	ALLOWED(put(ALICE, grant_of(who, "shop", NULL, NULL, GRANT_ALL_VERBS)));
}

static void begin(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", "schema 17"));
	grant("tenant/shop");
	grant("tenant/bank");
}

static int apply_as(struct access_token h, struct state_command *command)
{
	char who[IDENTITY_TEXT_BYTES];
	memcpy(command->caller.token, h.id, sizeof h.id);
	return apply(identity_format(&h.who, who), command);
}

static int draft(struct access_token h, struct access_draft_request wish, struct state_command *command)
{
	static unsigned long long n;
	char hash[FINGERPRINT_BYTES];
	n++;
	(void)text_format(hash, sizeof hash, "%016llx%048d", (unsigned long long)hash_bytes(&n, sizeof n, 0), 0);
	wish.hash = hash;
	wish.name = wish.name != NULL ? wish.name : "";
	wish.tenant = wish.tenant != NULL ? wish.tenant : "";
	*command = (struct state_command){ 0 };
	const struct access_creator creator = { h.who, h.id[0] != '\0' ? &h : NULL, h.expires_ms };
	const int code = access_draft(&state.store, &creator, &wish, now_ms, &command->changes, &err);
	if (code == 0)
		made = *command->changes.items[command->changes.n - 1].access;
	return code;
}

static int create(struct access_token h, struct access_draft_request wish)
{
	struct state_command command;
	const int code = draft(h, wish, &command);
	return code != 0 ? code : apply_as(h, &command);
}

static struct access_token must(int code)
{
	ALLOWED(code);
	return made;
}

#define CREATE(h, ...) create(h, (struct access_draft_request){ __VA_ARGS__ })

static int revoke_token(struct access_token h, struct access_token victim)
{
	struct state_command command = { 0 };
	ALLOWED(change_list_append(&command.changes,
	                           &(struct change){ .key = object_key_of(OBJECT_ACCESS, &victim), .is_delete = true }));
	return apply_as(h, &command);
}

static struct change standing_of(struct identity who, enum revocation_status next)
{
	return (struct change){ .key = object_key_of_identity(OBJECT_STANDING, &who),
		                    .standing = { .id = identity_id(&who), .who = who, .state = next } };
}

static bool is_valid(struct access_token h)
{
	return access_lookup(&state.store, h.id, now_ms) != NULL;
}

START_TEST(only_an_operator_creates_tokens_with_other_rights)
{
	static const char *const others[] = { "viewer/bob", "placer/nova", "tenant/shop" };
	begin();
	const struct access_token alice = certificate(ALICE);
	const struct access_token bank = must(CREATE(alice, .name = "ci", .tenant = "bank"));
	ck_assert_str_eq(bank.who.name, "bank");
	ck_assert_int_eq(strcmp(must(CREATE(alice, .name = "ci", .role = IDENTITY_VIEWER)).who.name, "ci"), 0);
	for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
		const struct access_token other = certificate(others[i]);
		const struct access_token own = must(CREATE(other, .name = "bank"));
		ck_assert(identity_equal(&own.who, &other.who));
		DENIED(CREATE(own, .tenant = "bank"), "its own rights");
		DENIED(CREATE(own, .tenant = "missing"), "its own rights");
		for (enum identity_role role = IDENTITY_OPERATOR; role <= IDENTITY_TENANT; role++)
			ck_assert_int_eq(CREATE(own, .role = role), role == own.who.role ? 0 : ERR_DENIED);
		ck_assert_int_eq(revoke_token(own, bank), i == 0 ? ERR_DENIED : ERR_NOT_FOUND);
		ALLOWED(revoke_token(own, own));
	}
	REFUSED(CREATE(alice, .role = IDENTITY_MANAGER), ERR_INVALID, "role: ");
	REFUSED(CREATE(alice, .role = IDENTITY_TENANT), ERR_INVALID, "tenant: is required");
	REFUSED(CREATE(alice, .role = IDENTITY_VIEWER, .tenant = "shop"), ERR_INVALID, "tenant: only");
	REFUSED(CREATE(alice, .tenant = "new"), ERR_INVALID, "grant set tenant/new --tenants new");
	REFUSED(CREATE(alice, .name = "a b"), ERR_INVALID, "name: ");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(only_an_operator_names_a_person_and_all_that_follows_keeps_the_name)
{
	begin();
	const struct access_token proxy = must(CREATE(certificate(ALICE), .name = "sign-on"));
	REFUSED(CREATE(proxy, .person = "bob\n"), ERR_INVALID, "person: ");
	DENIED(CREATE(certificate("tenant/shop"), .person = "bob"), "name a person");
	const struct access_token bob = must(CREATE(proxy, .person = "bob"));
	DENIED(CREATE(bob, .person = "carol"), "name a person");
	const struct access_token code = must(CREATE(bob, .kind = ACCESS_CODE, .tenant = "shop"));
	ck_assert_int_eq(strcmp(must(CREATE(code, .kind = ACCESS_SESSION)).person, "bob"), 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(nothing_outlives_what_created_it)
{
	begin();
	const struct access_token alice = certificate(ALICE);
	ck_assert_uint_eq(must(CREATE(alice, .ttl_s = ACCESS_TTL_MAX_S)).expires_ms, alice.expires_ms);
	REFUSED(CREATE(alice, .ttl_s = ACCESS_TTL_MAX_S + 1), ERR_INVALID, "ttl: ");
	const struct access_token hour = must(CREATE(alice, .ttl_s = 3600));
	const struct access_token code = must(CREATE(hour, .kind = ACCESS_CODE));
	ck_assert_uint_eq(code.expires_ms - code.created_ms, ACCESS_CODE_MINUTES * 60000ull);
	ck_assert_uint_eq(must(CREATE(code, .kind = ACCESS_SESSION)).expires_ms, hour.expires_ms);
	ck_assert_uint_eq(must(CREATE(hour, .kind = ACCESS_SESSION)).expires_ms, hour.expires_ms);
	ck_assert_uint_eq(must(CREATE(hour, .ttl_s = DAY_S)).expires_ms, hour.expires_ms);
	struct state_command sweep = { 0 };
	now_ms = hour.expires_ms - 1;
	ALLOWED(access_rules_list_expired(&state.store, now_ms, &sweep.changes));
	ck_assert(is_valid(hour) && sweep.changes.n == 0);
	now_ms++;
	ck_assert(!is_valid(hour));
	ALLOWED(access_rules_list_expired(&state.store, now_ms, &sweep.changes));
	ALLOWED(apply("", &sweep));
	ck_assert_uint_eq(state.store.access.n, 1);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_refused_command_keeps_the_tokens_that_it_would_end)
{
	begin();
	const struct access_token shop = must(CREATE(certificate(ALICE), .tenant = "shop"));
	struct state_command twice = { 0 };
	for (int i = 0; i < 2; i++)
		ALLOWED(
			change_list_append(&twice.changes, &(struct change){ .key = object_key_of_identity(OBJECT_GRANT, &shop.who),
		                                                         .is_delete = true }));
	REFUSED(apply(ALICE, &twice), ERR_NOT_FOUND, "change 2 of 2");
	ck_assert(is_valid(shop));
	cluster_state_fini(&state);
}
END_TEST

static void fill(const char *creator, uint32_t n)
{
	while (state.store.access.n < n) {
		struct access_token t = { .creator = identity_of(creator), .expires_ms = UINT64_MAX };
		(void)text_format(t.id, sizeof t.id, "%016x", state.store.access.n);
		ALLOWED(store_apply(&state.store, &(struct change){ .key = object_key_of(OBJECT_ACCESS, &t),
		                                                    .access = memory_copy(&t, sizeof t) }));
	}
}

START_TEST(tenants_leave_room_for_each_other_and_for_operators)
{
	begin();
	const struct access_token alice = certificate(ALICE);
	const struct access_token shop = certificate("tenant/shop");
	const struct access_token bank = certificate("tenant/bank");
	made = shop;
	for (int i = 0; i < LIMIT_ACCESS_DEPTH; i++)
		ALLOWED(CREATE(made, .name = "link"));
	REFUSED(CREATE(made, .name = "link"), ERR_LIMIT, "chain of 8");
	for (int i = LIMIT_ACCESS_DEPTH; i < LIMIT_ACCESS_TOKENS_OF_ONE; i++)
		ALLOWED(CREATE(shop, .name = "many"));
	REFUSED(CREATE(made, .name = "other"), ERR_LIMIT, "tenant/shop has created 256");
	fill("viewer/crowd", LIMIT_ACCESS_TOKENS_OF_OTHERS - 1);
	ALLOWED(CREATE(bank, .name = "last"));
	REFUSED(CREATE(bank, .name = "more"), ERR_LIMIT, "reserved for operators");
	fill(ALICE, LIMIT_ACCESS_TOKENS - 1);
	const struct access_token code = must(CREATE(alice, .kind = ACCESS_CODE, .tenant = "shop"));
	REFUSED(CREATE(alice, .name = "more"), ERR_LIMIT, "10000");
	ALLOWED(CREATE(code, .kind = ACCESS_SESSION));
	cluster_state_fini(&state);
}
END_TEST

static int set_gateway(const char *author, int number, const char *url)
{
	struct http_gateway g = { 0 };
	(void)text_format(g.name, sizeof g.name, "gw%d", number);
	(void)text_copy(g.url, sizeof g.url, url);
	return put(author,
	           (struct change){ .key = object_key_of(OBJECT_GATEWAY, &g), .gateway = memory_copy(&g, sizeof g) });
}

START_TEST(only_operators_store_the_urls_of_gateways)
{
	static const char *const good[] = { "https://lb.example.org", "http://127.0.0.1:80/", "https://[2001:db8::1]",
		                                "https://[::1]:8443/lb" };
	static const char *const bad[] = { "",
		                               "lb:8443",
		                               "https://",
		                               "https://:1",
		                               "https://a:0",
		                               "https://a@b",
		                               "https://a/#x",
		                               "https://a?b",
		                               "https://::1",
		                               "https://[1.2.3.4]",
		                               "https://a/ b" };
	begin();
	for (int i = 0; i < LIMIT_GATEWAYS; i++)
		ALLOWED(set_gateway(ALICE, i, good[i % 4]));
	for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
		REFUSED(set_gateway(ALICE, 0, bad[i]), ERR_INVALID, "url: must be like");
	ALLOWED(set_gateway(ALICE, 0, good[1]));
	DENIED(set_gateway("gateway/gw0", 0, good[0]), "role operator");
	REFUSED(set_gateway(ALICE, 99, good[0]), ERR_LIMIT, "64 gateways");
	ALLOWED(put(ALICE, standing_of(identity_of("gateway/gw0"), STANDING_REVOKED)));
	ALLOWED(set_gateway(ALICE, 99, good[0]));
	cluster_state_fini(&state);
}
END_TEST

// ---- against a model, in which each token has a bit for everything that it depends on ----

enum { N_IDENTITIES = 4, N_HOLDERS = 64 };
static const char *const identities[N_IDENTITIES] = { "operator/a", "operator/b", "tenant/shop", "tenant/bank" };

struct model {
	uint32_t n;
	struct access_token holders[N_HOLDERS]; // the certificates come first
	uint64_t grounds[N_HOLDERS];
	bool has_ended[N_HOLDERS];
};

static void model_create(struct model *m, uint32_t by, uint32_t as)
{
	const struct identity *who = &m->holders[as].who;
	const char *tenant = who->role == IDENTITY_TENANT ? who->name : "";
	const bool may = m->holders[by].who.role == IDENTITY_OPERATOR || identity_equal(&m->holders[by].who, who);
	const int code = CREATE(m->holders[by], .name = who->name, .role = who->role, .tenant = tenant);
	ck_assert_msg(code == ERR_LIMIT || (code == 0) == (may && !m->has_ended[by]), "%d: %s", code, err.text);
	if (code != 0)
		return;
	m->grounds[m->n] = m->grounds[by] | 1ull << by | 1ull << as | 1ull << m->n;
	m->holders[m->n++] = made;
}

// An identity gets its rights back at once, which must not revive its tokens.
static void model_end(struct model *m, uint32_t i, bool by_grant)
{
	const struct identity who = m->holders[i].who;
	if (i >= N_IDENTITIES) {
		ck_assert_int_eq(revoke_token(certificate(ALICE), m->holders[i]), m->has_ended[i] ? ERR_NOT_FOUND : 0);
	} else if (by_grant && who.role == IDENTITY_TENANT) {
		ALLOWED(put(ALICE, (struct change){ .key = object_key_of_identity(OBJECT_GRANT, &who), .is_delete = true }));
		grant(identities[i]);
	} else {
		ALLOWED(put(ALICE, standing_of(who, STANDING_REVOKED)));
		ALLOWED(put(ALICE, standing_of(who, STANDING_ADMITTED)));
	}
	for (uint32_t k = N_IDENTITIES; k < m->n; k++) {
		m->has_ended[k] = m->has_ended[k] || (m->grounds[k] >> i & 1) != 0;
		ck_assert_msg(is_valid(m->holders[k]) != m->has_ended[k], "token %u after the end of %u", k, i);
	}
}

START_TEST(a_cutoff_ends_earlier_certificates_but_no_token)
{
	begin();
	ALLOWED(CREATE(certificate(ALICE), .name = "prometheus", .role = IDENTITY_VIEWER));
	const struct identity who = certificate(ALICE).who;
	struct change cutoff = standing_of(who, STANDING_ADMITTED);
	cutoff.standing.revoked_ms = UINT64_MAX / 2;
	ck_assert_int_eq(put("operator/bob", cutoff), ERR_INVALID);
	for (cutoff.standing.revoked_ms = 1000; cutoff.standing.revoked_ms > 998; cutoff.standing.revoked_ms--) {
		ALLOWED(put("operator/bob", cutoff)); // the earlier one changes nothing
		const struct standing *status = store_lookup_standing(&state.store, &who);
		ck_assert(standing_check(status, 1, "", NULL) == ERR_DENIED && standing_check(status, 2, "", NULL) == 0);
	}
	ck_assert(is_valid(made));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_token_is_valid_exactly_while_all_its_grounds_have_held)
{
	for (uint64_t seed = 1; seed <= 20; seed++) {
		struct model m = { 0 };
		begin();
		for (; m.n < N_IDENTITIES; m.n++)
			m.holders[m.n] = certificate(identities[m.n]);
		for (uint32_t step = 0; step < 300 && m.n < N_HOLDERS; step++) {
			const uint64_t r = hash_bytes(&step, sizeof step, seed);
			if (r % 10 == 0)
				model_end(&m, (uint32_t)(r >> 32) % m.n, (r & 256) != 0);
			else
				model_create(&m, (uint32_t)(r >> 32) % m.n, (r >> 16) % N_IDENTITIES);
		}
		cluster_state_fini(&state);
	}
}
END_TEST

static int draft_rotation(struct access_token h, struct access_token of, uint32_t ttl_s, struct state_command *command)
{
	static unsigned n;
	char hash[FINGERPRINT_BYTES];
	(void)text_format(hash, sizeof hash, "%064x", ++n);
	const struct access_creator caller = { h.who, access_lookup(&state.store, h.id, now_ms), h.expires_ms };
	const struct access_rotation rotation = { .id = of.id, .hash = hash, .ttl_s = ttl_s };
	*command = (struct state_command){ 0 };
	const int code = access_draft_rotation(&state.store, &caller, &rotation, now_ms, &command->changes, &err);
	if (code == 0)
		made = *command->changes.items[0].access;
	return code;
}

static int rotate(struct access_token h, struct access_token of, uint32_t ttl_s)
{
	struct state_command command;
	const int code = draft_rotation(h, of, ttl_s, &command);
	return code != 0 ? code : apply_as(h, &command);
}

START_TEST(a_rotation_gives_nobody_a_secret_that_outlasts_or_exceeds_its_own)
{
	begin();
	const struct access_token alice = certificate(ALICE);
	const struct access_token admin = must(CREATE(alice, .name = "admin", .ttl_s = DAY_S));
	const struct access_token other = must(CREATE(alice, .name = "other"));
	const struct access_token shop = must(CREATE(admin, .tenant = "shop", .ttl_s = 3600));
	const struct access_token reader = must(CREATE(shop, .is_read_only = true));
	const struct access_token session = must(CREATE(shop, .kind = ACCESS_SESSION));
	ck_assert_int_eq(rotate(other, shop, 0), ERR_DENIED);
	ck_assert_int_eq(rotate(certificate("operator/bob"), shop, 0), ERR_DENIED);
	ck_assert_int_eq(rotate(reader, shop, 0), ERR_DENIED);
	ck_assert_int_eq(rotate(session, shop, 0), ERR_DENIED);
	ck_assert_int_eq(rotate(shop, admin, 0), ERR_NOT_FOUND);
	ck_assert_int_eq(rotate(shop, session, 0), ERR_INVALID);
	ck_assert_int_eq(rotate((struct access_token){ .who = alice.who, .expires_ms = shop.expires_ms - 1 }, shop, 0),
	                 ERR_DENIED);
	ck_assert(must(rotate(shop, reader, 0)).is_read_only);
	ck_assert_uint_eq(must(rotate(shop, shop, DAY_S)).expires_ms, shop.expires_ms);
	ck_assert_uint_eq(must(rotate(alice, shop, 1)).expires_ms, shop.expires_ms);
	ck_assert_uint_eq(must(rotate(alice, shop, 7 * DAY_S)).expires_ms, admin.expires_ms);
	ck_assert(is_valid(reader) && is_valid(session));
	ck_assert_int_eq(must(CREATE(alice, .name = "audit", .is_read_only = true)).who.role, IDENTITY_VIEWER);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(nobody_else_gets_the_token_or_the_name_of_a_person)
{
	begin();
	const struct access_token alice = certificate(ALICE);
	const struct access_token proxy = must(CREATE(alice, .name = "sign-on"));
	const struct access_token bob = must(CREATE(proxy, .name = "bob-1", .person = "bob", .tenant = "shop"));
	const struct access_token carol = must(CREATE(proxy, .name = "carol-2", .person = "carol"));
	const struct access_token of_bob = must(CREATE(bob, .name = "ci"));
	DENIED(rotate(certificate("tenant/shop"), bob, 0), "name of a person");
	DENIED(rotate(certificate("tenant/shop"), of_bob, 0), "name of a person");
	DENIED(rotate(alice, carol, 0), "name of a person");
	DENIED(rotate(proxy, carol, 0), "name of a person");
	ALLOWED(rotate(bob, of_bob, 0));
	REFUSED(CREATE(alice, .name = "carol-2"), ERR_CONFLICT, "stands for a person");
	REFUSED(CREATE(alice, .name = "carol-2", .kind = ACCESS_CODE), ERR_CONFLICT, "stands for a person");
	REFUSED(CREATE(proxy, .name = "carol-2", .person = "mallory"), ERR_CONFLICT, "stands for a person");
	REFUSED(CREATE(certificate("tenant/shop"), .name = "bob-1"), ERR_CONFLICT, "stands for a person");
	ALLOWED(CREATE(certificate("tenant/bank"), .name = "bob-1")); // a refusal would reveal the people of shop
	ALLOWED(CREATE(proxy, .name = "carol-2", .person = "carol"));
	ALLOWED(CREATE(carol, .name = "ci"));
	cluster_state_fini(&state);
}
END_TEST

// Alternates between the token and the last one that it has created. Returns how many it could create.
static uint32_t use_up(struct access_token reader)
{
	uint32_t n = 0;
	while (CREATE(n % 2 == 0 ? reader : made, .kind = n % 2 == 0 ? ACCESS_TOKEN : ACCESS_SESSION) == 0)
		n++;
	ck_assert_int_eq(err.code, ERR_LIMIT);
	return n;
}

START_TEST(read_only_tokens_leave_room_for_each_other_and_for_those_that_write)
{
	begin();
	const struct access_token alice = certificate(ALICE);
	const struct access_token writer = must(CREATE(alice, .tenant = "shop"));
	ck_assert_uint_eq(use_up(must(CREATE(alice, .tenant = "shop", .is_read_only = true))), 128);
	ck_assert_uint_eq(use_up(must(CREATE(alice, .tenant = "shop", .is_read_only = true))), 64);
	ck_assert_uint_eq(use_up(must(CREATE(alice, .tenant = "shop", .is_read_only = true))), 0);
	ck_assert_uint_eq(use_up(writer), LIMIT_ACCESS_TOKENS_OF_ONE - ACCESS_TOKENS_OF_READERS);
	ck_assert_uint_eq(use_up(must(CREATE(alice, .name = "eve", .is_read_only = true))), LIMIT_ACCESS_TOKENS_OF_ONE);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_rotation_neither_undoes_another_nor_revives_a_revoked_token)
{
	struct state_command late;
	begin();
	const struct access_token alice = certificate(ALICE);
	const struct access_token shop = must(CREATE(alice, .tenant = "shop"));
	ALLOWED(draft_rotation(alice, shop, 0, &late));
	ALLOWED(rotate(alice, shop, 0));
	ck_assert_int_eq(apply_as(alice, &late), ERR_CONFLICT);
	ALLOWED(draft_rotation(alice, shop, 0, &late));
	ALLOWED(revoke_token(alice, shop));
	ck_assert_int_eq(apply_as(alice, &late), ERR_NOT_FOUND);
	cluster_state_fini(&state);
}
END_TEST

static int invite(struct access_token h, const char *id)
{
	struct state_command command = { 0 };
	struct token t = { .roles = JOIN_AS_TENANT, .max_uses = 1, .ttl_s = 60, .tenant = "shop" };
	(void)text_format(t.hash, sizeof t.hash, "%064d", 0);
	memcpy(t.id, id, sizeof t.id);
	memcpy(t.parent, h.id, sizeof t.parent);
	ALLOWED(change_list_append_copy(&command.changes, OBJECT_TOKEN, &t));
	return apply_as(h, &command);
}

START_TEST(a_join_token_ends_with_the_access_token_that_created_it)
{
	begin();
	const struct access_token alice = certificate(ALICE);
	const struct access_token admin = must(CREATE(alice, .name = "admin"));
	const struct access_token child = must(CREATE(admin, .name = "child"));
	const struct access_token other = must(CREATE(alice, .name = "other"));
	ALLOWED(invite(admin, "00000001"));
	ALLOWED(invite(child, "00000002"));
	ALLOWED(invite(other, "00000003"));
	ALLOWED(invite(alice, "00000004"));
	ALLOWED(revoke_token(alice, admin));
	ck_assert_uint_eq(state.store.tokens.n, 2);
	ALLOWED(put("operator/bob", standing_of(alice.who, STANDING_REVOKED)));
	ck_assert_uint_eq(state.store.tokens.n, 1);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("access_rules", nobody_else_gets_the_token_or_the_name_of_a_person,
           read_only_tokens_leave_room_for_each_other_and_for_those_that_write,
           only_an_operator_names_a_person_and_all_that_follows_keeps_the_name,
           a_rotation_gives_nobody_a_secret_that_outlasts_or_exceeds_its_own,
           a_rotation_neither_undoes_another_nor_revives_a_revoked_token,
           a_join_token_ends_with_the_access_token_that_created_it, only_an_operator_creates_tokens_with_other_rights,
           nothing_outlives_what_created_it, a_refused_command_keeps_the_tokens_that_it_would_end,
           tenants_leave_room_for_each_other_and_for_operators, only_operators_store_the_urls_of_gateways,
           a_cutoff_ends_earlier_certificates_but_no_token, a_token_is_valid_exactly_while_all_its_grounds_have_held)
