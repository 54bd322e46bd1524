// Only the holder of a CA's key can renew it, and only for programs whose own issuer is out of date.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/tls/ca_renewal.h"
#include "common/tls/certificate.h"

enum { BORN_S = 1000000, ENDED_S = 2000000, NOW_S = 3000000, WANTED_S = 4000000 };
static const struct pki_validity first_life = { BORN_S, ENDED_S };
static const struct pki_validity wanted = { NOW_S - 10, WANTED_S };
static struct error err;
static struct pki_pair ca;
static struct pki_pair issuer;
static char *renewal;

static void renew_expired(struct pki_pair *ret_ca, struct pki_pair *ret_issuer, char **ret_renewal)
{
	ck_assert_int_eq(pki_create_authority("ca", "", &first_life, ret_ca, &err), 0);
	ck_assert_int_eq(pki_create_intermediate(ret_ca, "issuer", &first_life, ret_issuer, &err), 0);
	ck_assert_int_eq(ca_renewal_sign(ret_ca, ret_issuer->certificate, NOW_S, &wanted, ret_renewal, &err), 0);
}

static const char *ca_in(const char *chain)
{
	return strstr(chain + 1, "-----BEGIN");
}

START_TEST(a_renewal_replaces_the_issuer_and_the_ca_and_keeps_the_rest)
{
	char before[4096];
	char after[4096];
	struct certificate c;
	renew_expired(&ca, &issuer, &renewal);
	ck_assert_int_eq(certificate_parse(renewal, &c, &err), 0);
	ck_assert(c.from_s == BORN_S + 1 && c.until_s == WANTED_S);
	char *chain = ca_renewal_update_chain(issuer.certificate, ca.certificate, renewal, NOW_S);
	ck_assert_pstr_eq(chain, renewal);
	ck_assert(text_format(before, sizeof before, "# above\n%s# below\n", ca.certificate));
	ck_assert(text_format(after, sizeof after, "# above\n%s# below\n", ca_in(renewal)));
	char *authorities = ca_renewal_update_authorities(before, renewal, NOW_S);
	ck_assert_pstr_eq(authorities, after);
	memory_free(authorities);
	memory_free(chain);
}
END_TEST

START_TEST(nothing_changes_while_the_old_ones_are_valid_or_the_new_ones_are_not)
{
	static const uint64_t times_s[] = { ENDED_S - 1, WANTED_S };
	renew_expired(&ca, &issuer, &renewal);
	for (int i = 0; i < 2; i++) {
		ck_assert_ptr_null(ca_renewal_update_chain(issuer.certificate, ca.certificate, renewal, times_s[i]));
		ck_assert_ptr_null(ca_renewal_update_authorities(ca.certificate, renewal, times_s[i]));
	}
}
END_TEST

START_TEST(the_same_names_with_other_keys_are_no_renewal)
{
	static struct pki_pair other_ca;
	static struct pki_pair other_issuer;
	static char *other;
	renew_expired(&ca, &issuer, &renewal);
	renew_expired(&other_ca, &other_issuer, &other);
	ck_assert_ptr_null(ca_renewal_update_chain(issuer.certificate, ca.certificate, other, NOW_S));
	ck_assert_ptr_null(ca_renewal_update_authorities(ca.certificate, other, NOW_S));
	ck_assert_int_eq(ca_renewal_sign(&other_ca, issuer.certificate, NOW_S, &wanted, &other, &err), ERR_INVALID);
}
END_TEST

START_TEST(a_retired_issuer_gains_nothing_from_the_renewal_of_its_successor)
{
	static struct pki_pair retired;
	renew_expired(&ca, &issuer, &renewal);
	ck_assert_int_eq(pki_create_intermediate(&ca, "issuer", &first_life, &retired, &err), 0);
	ck_assert_ptr_null(ca_renewal_update_chain(retired.certificate, ca.certificate, renewal, NOW_S));
}
END_TEST

START_TEST(both_signatures_are_verified)
{
	renew_expired(&ca, &issuer, &renewal);
	for (char *end = renewal; (end = strstr(end + 1, "-----END")) != NULL;) {
		char *digit = end[-12] != '\n' ? end - 12 : end - 13; // of the signature
		const char right = *digit;
		*digit = right == 'A' ? 'B' : 'A';
		ck_assert_ptr_null(ca_renewal_update_chain(issuer.certificate, ca.certificate, renewal, NOW_S));
		*digit = right;
	}
}
END_TEST

START_TEST(a_valid_ca_stays_and_bounds_its_renewed_issuer)
{
	struct certificate c;
	ck_assert_int_eq(pki_create_authority("ca", "", &(struct pki_validity){ BORN_S, NOW_S + 5 }, &ca, &err), 0);
	ck_assert_int_eq(pki_create_intermediate(&ca, "issuer", &first_life, &issuer, &err), 0);
	ck_assert_int_eq(ca_renewal_sign(&ca, issuer.certificate, NOW_S, &wanted, &renewal, &err), 0);
	ck_assert_str_eq(ca_in(renewal), ca.certificate);
	ck_assert_int_eq(certificate_parse(renewal, &c, &err), 0);
	ck_assert_uint_eq(c.until_s, NOW_S + 5);
}
END_TEST

START_TEST(an_expired_ca_refuses_to_sign)
{
	ck_assert_int_eq(pki_create_authority("ca", "", &first_life, &ca, &err), 0);
	ck_assert_int_eq(pki_create_intermediate(&ca, "issuer", &wanted, &issuer, &err), ERR_INVALID);
}
END_TEST

SUITE_MAIN("CA renewal", a_renewal_replaces_the_issuer_and_the_ca_and_keeps_the_rest,
           nothing_changes_while_the_old_ones_are_valid_or_the_new_ones_are_not,
           the_same_names_with_other_keys_are_no_renewal,
           a_retired_issuer_gains_nothing_from_the_renewal_of_its_successor, both_signatures_are_verified,
           a_valid_ca_stays_and_bounds_its_renewed_issuer, an_expired_ca_refuses_to_sign)
