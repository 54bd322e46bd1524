// The addresses and DNS names in a gateway's certificate.
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/tls/server_names.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"

static X509 *issue(const char *names)
{
	char read[SERVER_NAMES_BYTES];
	struct pki_pair pair;
	ck_assert_int_eq(pki_issue_server(test_authority(), &(struct identity){ IDENTITY_GATEWAY, "one" }, names,
	                                  &(struct pki_validity){ 1, 2 }, &pair, NULL),
	                 0);
	BIO *bio = BIO_new_mem_buf(pair.certificate, -1);
	X509 *x = PEM_read_bio_X509(bio, NULL, NULL, NULL);
	BIO_free(bio);
	pki_pair_fini(&pair);
	ck_assert_int_eq(server_names_read(x, read, NULL), 0);
	ck_assert_str_eq(read, names);
	return x;
}

START_TEST(a_gateway_is_a_server_under_its_names_and_no_others)
{
	X509 *x = issue("192.0.2.11,2001:db8::11,lb.example.com,*.lb.example.org");
	ck_assert(X509_check_purpose(x, X509_PURPOSE_SSL_SERVER, 0) == 1 &&
	          X509_check_purpose(x, X509_PURPOSE_SSL_CLIENT, 0) == 1);
	ck_assert(X509_check_ip_asc(x, "192.0.2.11", 0) == 1 && X509_check_ip_asc(x, "2001:db8::11", 0) == 1);
	ck_assert(X509_check_host(x, "lb.example.com", 0, 0, NULL) == 1 &&
	          X509_check_host(x, "a.lb.example.org", 0, 0, NULL) == 1);
	ck_assert(X509_check_ip_asc(x, "192.0.2.12", 0) == 0 && X509_check_host(x, "example.com", 0, 0, NULL) == 0);
	X509_free(x);
	X509_free(issue(""));
}
END_TEST

START_TEST(what_is_neither_an_address_nor_a_name_is_refused)
{
	static const char *const bad[] = { "",
		                               "a,",
		                               ",a",
		                               "a;b",
		                               "a..b",
		                               "-a",
		                               "a-",
		                               "*",
		                               "a.*.b",
		                               "192.0.2.300",
		                               "192.0.2.1/24",
		                               "0.0.0.0",
		                               "a:8443",
		                               "https://a",
		                               "a,URI:ananta:operator/root" };
	char spelled[SERVER_NAMES_SPELLED_BYTES];
	for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
		ck_assert_msg(server_names_spell(bad[i], spelled, NULL) == ERR_INVALID, "\"%s\"", bad[i]);
}
END_TEST

START_TEST(sixteen_names_of_the_greatest_length_fit)
{
	char names[SERVER_NAMES_BYTES + 2] = "";
	char spelled[SERVER_NAMES_SPELLED_BYTES];
	for (int i = 0; i < SERVER_NAMES_BYTES - 1; i++) {
		const int at = i % SERVER_NAME_BYTES;
		names[i] = (char)(at == SERVER_NAME_BYTES - 1 ? ',' : at % 64 == 63 ? '.' : 'a');
	}
	X509_free(issue(names));
	memcpy(names + SERVER_NAMES_BYTES - 1, "a", 2);
	ck_assert_int_eq(server_names_spell(names, spelled, NULL), ERR_INVALID);
	memcpy(names + SERVER_NAMES_BYTES - 1, ",a", 3);
	ck_assert_int_eq(server_names_spell(names, spelled, NULL), ERR_LIMIT);
}
END_TEST

SUITE_MAIN("server names", a_gateway_is_a_server_under_its_names_and_no_others,
           what_is_neither_an_address_nor_a_name_is_refused, sixteen_names_of_the_greatest_length_fit)
