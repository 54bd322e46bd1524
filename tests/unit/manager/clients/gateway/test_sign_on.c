// From the fields of a sign-on proxy to a person's rights and secret.
#include "tests/support/suite.h"

#include "common/model/objects/vip_version.h"
#include "common/tls/person.h"
#include "manager/clients/gateway/config.h"

#define EACH(i, rows) for (size_t i = 0; i < sizeof(rows) / sizeof *(rows); i++)
#define SECRET "ananta_000000000000000000000000000000000000000000000000"
#define TRUSTED "'trusted_proxies': ['::1'], "
#define RULE(fields) TRUSTED "'sign_on': {'groups': [{" fields "}]}"

static struct gateway_config config;
static struct error err;
static struct problem problem;

static int configure(const char *fields)
{
	char text[1024];
	(void)text_format(text, sizeof text, "{'managers': ['10.0.0.11:7400'], %s}", fields);
	for (char *at = strchr(text, '\''); at != NULL; at = strchr(at, '\''))
		*at = '"';
	json_t *root = json_loads(text, 0, NULL);
	const int code = gateway_config_read(root, &config, &err);
	json_decref(root);
	return code;
}

static void configure_groups(void)
{
	ck_assert_int_eq(configure(RULE("'group': 'admins', 'role': 'operator'}, "
	                                "{'group': 'shop', 'role': 'tenant', 'tenant': 'shop'}, "
	                                "{'group': 'bank', 'role': 'tenant', 'tenant': 'bank'}, "
	                                "{'group': 'shop support', 'role': 'tenant', 'tenant': 'shop', 'read_only': true}, "
	                                "{'group': 'staff', 'role': 'viewer'")),
	                 0);
}

// A refused claim has no secret.
static struct sign_on_claim claim_of(const char *proxy_secret, const char *user, const char *groups, uint64_t now_s)
{
	struct sign_on_claim claim = { .config = &config.sign_on };
	ck_assert(text_copy(claim.proxy_secret, sizeof claim.proxy_secret, proxy_secret));
	problem = (struct problem){ 0 };
	const bool is_read = sign_on_read_claim(&claim, user, groups, now_s, &problem);
	ck_assert(is_read == (claim.secret[0] != '\0'));
	return claim;
}

START_TEST(a_doubtful_configuration_is_refused_by_field)
{
	static const char *const rows[][2] = {
		{ "'sign_on': {'groups': [{'group': 'a', 'role': 'viewer'}]}", "trusted_proxies: " },
		{ TRUSTED "'sign_on': {'groups': []}", "sign_on.groups: " },
		{ TRUSTED "'sign_on': {'user_header': 'a b'}", "sign_on.user_header: " },
		{ TRUSTED "'sign_on': {'sign_out_url': 'javascript:1'}", "sign_on.sign_out_url: " },
		{ TRUSTED "'sign_on': {'groups_separator': ', '}", "sign_on.groups_separator: " },
		{ TRUSTED "'sign_on': {'groups_separator': ''}", "sign_on.groups_separator: " },
		{ TRUSTED "'sign_on': {'groups_separator': '|', 'groups': [{'group': 'a|b', 'role': 'viewer'}]}",
		  "sign_on.groups[0].group: " },
		{ RULE("'group': '', 'role': 'viewer'"), "sign_on.groups[0].group: " },
		{ RULE("'group': 'CN=a,OU=b', 'role': 'viewer'"), "sign_on.groups[0].group: " },
		{ RULE("'group': 'a', 'role': 'manager'"), "sign_on.groups[0].role: " },
		{ RULE("'group': 'a', 'role': 'tenant'"), "sign_on.groups[0].tenant: " },
		{ RULE("'group': 'a', 'role': 'operator', 'tenant': 'shop'"), "sign_on.groups[0].tenant: " },
		{ RULE("'group': 'a', 'role': 'operator', 'read_only': true"), "sign_on.groups[0].read_only: " },
		{ RULE("'group': 'a', 'role': 'tenant', 'tenant': 'a', 'readonly': true"), "sign_on.groups[0].readonly: " },
	};
	EACH(i, rows)
	{
		ck_assert_int_eq(configure(rows[i][0]), ERR_INVALID);
		ck_assert_msg(strstr(err.text, rows[i][1]) == err.text, "%s", err.text);
	}
}
END_TEST

START_TEST(the_first_rule_applies_that_names_a_whole_group)
{
	configure_groups();
	ck_assert_int_eq(claim_of(SECRET, "a", "staff ,other,admins", 0).rule->role, IDENTITY_OPERATOR);
	ck_assert(claim_of(SECRET, "a", "staff,shop support", 0).rule->is_read_only);
	static const char *const unknown[] = { NULL,      "",         ",",        "Admins",  "admin",
		                                   "admins2", "x admins", "x;admins", "x|admins" };
	EACH(i, unknown)
	{
		(void)claim_of(SECRET, "a", unknown[i], 0);
		ck_assert_uint_eq(problem.status, 403);
	}
}
END_TEST

START_TEST(with_a_bar_no_comma_or_space_makes_a_group_into_another)
{
	static const char *const choices[] = { "'groups_separator': '|'", "'groups_header': 'x-authentik-groups'" };
	static const char *const unknown[] = { "x,admins", "admins,x", "x| admins", "admins |x", "CN=a|OU=b" };
	char text[512];
	EACH(i, choices)
	{
		(void)text_format(text, sizeof text,
		                  TRUSTED "'sign_on': {%s, 'groups': [{'group': 'admins', 'role': 'operator'}, "
		                          "{'group': 'CN=a,OU=b', 'role': 'viewer'}]}",
		                  choices[i]);
		ck_assert_int_eq(configure(text), 0);
		ck_assert_int_eq(claim_of(SECRET, "a", "staff||admins", 0).rule->role, IDENTITY_OPERATOR);
		ck_assert_int_eq(claim_of(SECRET, "a", "CN=a,OU=b|x,admins", 0).rule->role, IDENTITY_VIEWER);
		EACH(k, unknown)
		ck_assert_msg(claim_of(SECRET, "a", unknown[k], 0).rule == NULL, "%s", unknown[k]);
	}
}
END_TEST

START_TEST(a_name_is_shown_as_it_is_written_unless_it_imitates_another)
{
	static const char *const rows[][2] = {
		// NULL: as it is
		{ "Zoë O'Brien (100%)", NULL },
		{ "Zo%C3%AB", NULL },
		{ "иван@example.org", NULL },
		{ "Александра Константиновна Преображенская", NULL }, // too long for percent-encoding
		{ "山田太郎山田太郎山田太郎山田太郎山田太郎山田太郎山田太郎山田太", NULL },
		{ "\u0430lice", "%D0%B0lice" },
		{ "alice\u200b", "alice%E2%80%8B" },
		{ "\xe2\x80\xae\xe2\x80\xac"
		  "ecila",
		  "%E2%80%AE%E2%80%ACecila" },
		{ "alice)   x", "alice) %20%20x" },
		{ "Zo\xeb\x1b", "Zo%EB%1B" },
	};
	char stored[ACCESS_PERSON_BYTES];
	char shown[PERSON_SHOWN_BYTES];
	char author[AUTHOR_BYTES];
	EACH(i, rows)
	{
		ck_assert_msg(person_encode(rows[i][0], stored), "%s", rows[i][0]);
		for (const char *at = stored; *at != '\0'; at++)
			ck_assert(*at >= ' ' && *at <= '~'); // as the managers demand
		ck_assert_str_eq(person_format(stored, shown), rows[i][rows[i][1] != NULL]);
	}
	ck_assert(!person_encode("山田太郎山田太郎山田太郎山田太郎山田太郎山田太郎山田太郎山田太x", stored));
	ck_assert_str_eq(person_format_author("tenant/shop (Zo%C3%AB)", AUTHOR_BYTES, shown), "tenant/shop (Zoë)");
	ck_assert_str_eq(person_format_author("tenant/shop", AUTHOR_BYTES, shown), "tenant/shop");
	(void)text_format(author, sizeof author, "tenant/shop (%081d) and more)", 0); // it is cut behind a parenthesis
	ck_assert_str_eq(strrchr(person_format_author(author, AUTHOR_BYTES, shown), ')'), ")...");
}
END_TEST

START_TEST(a_user_is_one_printable_name)
{
	char too_long[ACCESS_PERSON_BYTES + 1] = "";
	memset(too_long, 'a', ACCESS_PERSON_BYTES);
	configure_groups();
	const char *const refused[] = { NULL, "", "a, b", too_long };
	EACH(i, refused)
	{
		(void)claim_of(SECRET, refused[i], "staff", 0);
		ck_assert_uint_eq(problem.status, 401);
	}
	struct sign_on_claim claim = claim_of(SECRET, "_Zo\xc3\xab 5%@x", "staff", 0);
	ck_assert_str_eq(claim.person, "_Zo%C3%AB 5%25@x");
	ck_assert(text_is_name(claim.name));
	claim = claim_of(SECRET, "alice@example.org", "staff", 0);
	ck_assert_int_eq(strncmp(claim.name, "alice-", 6), 0);
}
END_TEST

START_TEST(claims_share_a_secret_only_if_proxy_person_rights_and_period_are_equal)
{
	configure_groups();
	const struct sign_on_claim claims[] = {
		claim_of(SECRET, "a", "shop", 0),   claim_of("other", "a", "shop", 0),
		claim_of(SECRET, "b", "shop", 0),   claim_of(SECRET, "a", "bank", 0),
		claim_of(SECRET, "a", "staff", 0),  claim_of(SECRET, "a", "shop support", 0),
		claim_of(SECRET, "a", "admins", 0), claim_of(SECRET, "a", "shop", SIGN_ON_PERIOD_S),
	};
	EACH(i, claims)
	{
		ck_assert(access_is_secret(claims[i].secret));
		for (size_t j = 0; j < i; j++)
			ck_assert_str_ne(claims[i].secret, claims[j].secret);
	}
	const struct sign_on_claim again = claim_of(SECRET, "a", "other,shop", SIGN_ON_PERIOD_S - 1);
	ck_assert_str_eq(again.secret, claims[0].secret);
}
END_TEST

START_TEST(the_proxys_token_is_in_its_field_or_a_basic_password)
{
	static const char *const rows[][3] = {
		// want, the field, Authorization
		{ SECRET, SECRET, "Bearer x" },
		{ SECRET, NULL, "basic YTpiOmFuYW50YV8wMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDA=" },
		{ "", "cut", NULL },
		{ "", NULL, "Basic YTphbmFudGFfMA==" }, // a:ananta_0
		{ NULL, NULL, "Basic YTpi" }, // a:b
		{ NULL, NULL, "Basic !" },
		{ NULL, NULL, "Bearer " SECRET },
	};
	EACH(i, rows)
	{
		char secret[ACCESS_SECRET_BYTES];
		ck_assert_pstr_eq(sign_on_find_proxy_secret(rows[i][1], rows[i][2], secret) ? secret : NULL, rows[i][0]);
	}
}
END_TEST

SUITE_MAIN("sign-on", a_doubtful_configuration_is_refused_by_field, the_first_rule_applies_that_names_a_whole_group,
           with_a_bar_no_comma_or_space_makes_a_group_into_another,
           a_name_is_shown_as_it_is_written_unless_it_imitates_another, a_user_is_one_printable_name,
           claims_share_a_secret_only_if_proxy_person_rights_and_period_are_equal,
           the_proxys_token_is_in_its_field_or_a_basic_password)
