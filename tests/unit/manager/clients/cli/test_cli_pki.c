// anantactl pki, which needs no manager.
#include "tests/support/suite.h"

#include <openssl/pem.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/tls/credentials.h"
#include "common/tls/credentials_check.h"
#include "tests/unit/manager/ctl.h"

static char dir[] = "/tmp/test-pki-XXXXXX";

static const char *in_dir(const char *format)
{
	static char command[256];
	(void)text_format(command, sizeof command, "cd %s && %s", dir, format);
	return command;
}

static mode_t mode_of(const char *name)
{
	char path[128];
	struct stat s;
	(void)text_format(path, sizeof path, "%s/%s", dir, name);
	ck_assert_msg(stat(path, &s) == 0, "%s", path);
	return s.st_mode & 0777;
}

// The commands append to a sound ca.crt.
static void check_second_authority(const char *path)
{
	static const char *const rows[][2] = {
		{ "cat b/ca.crt; echo '# the end'", NULL },
		{ "echo subject=b; sed 's/$/\\r/' b/ca.crt; cat b/ca.key", NULL },
		{ "printf '\\357\\273\\277'; cat b/ca.crt", NULL },
		{ "head -4 b/ca.crt", "not a complete PEM certificate" },
		{ "sed 3d b/ca.crt", "not a complete PEM certificate" },
		{ "sed 's/^/  /' b/ca.crt", "not a complete PEM certificate" },
		{ "sed 1d b/ca.crt; cat b/ca.crt", "an incomplete or indented certificate" },
		{ "iconv -t UTF-16BE b/ca.crt", "UTF-16" },
	};
	CHECK_RUN(in_dir("ctl pki init b --days 77"), 0, "");
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char command[200];
		struct credentials *c;
		struct credentials_faults faults;
		struct error err = { 0 };
		const bool is_damaged = rows[i][1] != NULL;
		(void)text_format(command, sizeof command, "(cat ca/ca.crt; %s) >ca/mux-mux1/ca.crt; ctl pki show ca/mux-mux1",
		                  rows[i][0]);
		CHECK_RUN(in_dir(command), 0, " 3650 ", is_damaged ? rows[i][1] : " 77 ");
		ck_assert_int_eq(credentials_load(path, &c, &err), 0);
		ck_assert_msg(credentials_take_warning(c, &err) == is_damaged, "%s: %s", rows[i][0], err.text);
		ck_assert(!credentials_take_warning(c, &err));
		credentials_check(path, &credentials_certificate(c)->identity, (uint64_t)time(NULL), &faults);
		ck_assert_uint_eq(faults.n, is_damaged);
		ck_assert(!is_damaged || (faults.items[0].is_warning && strstr(faults.items[0].text, "ca.crt: line ") != NULL));
		credentials_unref(c);
	}
}

START_TEST(an_authority_issues_what_programs_can_load)
{
	char path[128];
	struct credentials *credentials;
	struct error err = { 0 };
	ck_assert_ptr_nonnull(mkdtemp(dir));
	CHECK_RUN(in_dir("ctl pki init ca"), 0, "authority created in ca, valid until 20");
	CHECK_RUN(in_dir("ctl pki issue mux/mux1 --authority ca --days 3"), 0,
	          "mux/mux1 created in ca/mux-mux1, valid until 20");
	ck_assert_uint_eq(mode_of("ca/ca.key"), 0600);
	ck_assert_uint_eq(mode_of("ca/mux-mux1/tls.key"), 0600);
	(void)text_format(path, sizeof path, "%s/ca/mux-mux1", dir);
	ck_assert_msg(credentials_load_for(path, IDENTITY_MUX, "mux1", &credentials, &err) == 0, "%s", err.text);
	credentials_unref(credentials);
	CHECK_RUN(in_dir("ctl pki show ca/mux-mux1"), 0, "tls.crt  mux/mux1   good", "ca.crt   authority  good", "   3  ");
	CHECK_RUN(in_dir("ANANTA_TLS=ca ctl pki show -o json"), 0, "\"identity\": \"authority\"", "\"days_left\": 3650");
	check_second_authority(path);

	// What would do harm, or makes no sense, is refused.
	CHECK_RUN(in_dir("ctl pki init ca"), 2, "a CA already exists");
	CHECK_RUN(in_dir("ctl pki issue mux --authority ca"), 2, "must be ROLE/NAME");
	CHECK_RUN(in_dir("ctl pki issue manager/first --authority ca"), 2, "a manager's name is its number");
	CHECK_RUN(in_dir("ctl pki issue mux/m --authority nowhere"), 2, "nowhere/ca.crt: No such file");
	CHECK_RUN(in_dir("ctl pki issue mux/m --authority ca --days 0"), 2, "--days: must be 1d to 36500d");
	CHECK_RUN(in_dir("ctl pki show nowhere"), 2, "nowhere/ca.crt: No such file");
	CHECK_RUN(in_dir("rm -r ca b"), 0, "");
	rmdir(dir);
}
END_TEST

// The signature no longer fits, which `pki show` does not check.
static void rename_authority(int type, const char *bytes, int n)
{
	char path[128];
	(void)text_format(path, sizeof path, "%s/ca/ca.crt", dir);
	FILE *file = fopen(path, "re");
	X509 *x509 = PEM_read_X509(file, NULL, NULL, NULL);
	X509_NAME *name = X509_NAME_new();
	ck_assert(X509_NAME_add_entry_by_NID(name, NID_commonName, type, (const unsigned char *)bytes, n, -1, 0) == 1);
	ck_assert(X509_set_subject_name(x509, name) == 1 && X509_set_issuer_name(x509, name) == 1);
	ck_assert(i2d_re_X509_tbs(x509, NULL) > 0);
	file = freopen(path, "we", file);
	ck_assert(PEM_write_X509(file, x509) == 1);
	(void)fclose(file);
	X509_NAME_free(name);
	X509_free(x509);
}

START_TEST(json_lists_a_certificate_whatever_its_name_holds)
{
	char name[3 + 400 + 1] = "abc";
	char want[sizeof name];
	strcpy(dir, "/tmp/test-pki-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	CHECK_RUN(in_dir("ctl pki init ca"), 0, "created");
	rename_authority(V_ASN1_T61STRING, "M\xfcller", 6);
	CHECK_RUN(in_dir("ctl pki show ca -o json"), 0, "\"subject\": \"M\xc3\xbcller\"");
	rename_authority(V_ASN1_BMPSTRING, "\0C\0A\x20\xac", 6);
	CHECK_RUN(in_dir("ctl pki show ca -o json"), 0, "\"issuer\": \"CA\xe2\x82\xac\"");
	rename_authority(V_ASN1_UTF8STRING, "a\0b\"\n", 5);
	CHECK_RUN(in_dir("ctl pki show ca -o json"), 0, "\"subject\": \"a?b\\\"\\n\"");
	for (size_t i = 0; i < 100; i++)
		(void)text_copy(name + 3 + 4 * i, 5, "\xf0\x9f\x94\x92");
	(void)text_format(want, sizeof want, "\"%.256s\"", name + 3);
	rename_authority(V_ASN1_UTF8STRING, name + 3, 256);
	CHECK_RUN(in_dir("ctl pki show ca -o json"), 0, want);
	rename_authority(V_ASN1_UTF8STRING, name, 403); // it is cut inside a character
	CHECK_RUN(in_dir("ctl pki show ca -o json"), 0, "\"subject\": \"abc");
	CHECK_RUN(in_dir("rm -r ca"), 0, "");
	rmdir(dir);
}
END_TEST

// Signs a certificate as the thief of a key would, and verifies it as a client that trusts the CA.
static void check_forgery(const char *signer, const char *names, const char *purpose, int code, const char *words)
{
	setenv("SIGNER", signer, 1);
	setenv("NAMES", names, 1);
	setenv("PURPOSE", purpose, 1);
	CHECK_RUN(in_dir("openssl req -config /dev/null -x509 -key ca/gateway-gw/tls.key -subj /CN=mail.example.org "
	                 "-CA $SIGNER/ca.crt -CAkey $SIGNER/ca.key -addext subjectAltName=$NAMES -out forged.crt"),
	          0, "");
	CHECK_RUN(in_dir("openssl verify -CAfile ca/ca.crt -untrusted ca/issuer/ca.crt -purpose $PURPOSE forged.crt"), code,
	          words);
}

START_TEST(a_ca_is_valid_only_for_the_names_of_gateways)
{
	static const char *const foreign[] = { "DNS:mail.example.org", "DNS:notlb.example.com", "IP:192.0.3.1",
		                                   "IP:2001:db8::1", "URI:a:b" };
	text_copy(dir, sizeof dir, "/tmp/test-pki-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	CHECK_RUN(in_dir("ctl pki init ca --ca-names https://lb"), 2, "--ca-names: must be");
	CHECK_RUN(in_dir("ctl pki init ca --ca-names lb.example.com,192.0.2.11/24 && ctl pki delegate --authority ca"), 0,
	          "");
	CHECK_RUN(in_dir("ctl pki issue gateway/gw --authority ca --address 10.0.0.1,example.com"), 2,
	          "not valid for example.com", "--ca-names");
	CHECK_RUN(in_dir("ctl pki issue gateway/gw --authority ca --address 10.0.0.1,192.0.2.99,fd00::1,a.LB.example.com"),
	          0, "");
	CHECK_RUN(in_dir("openssl verify -CAfile ca/ca.crt -purpose sslserver -verify_ip 192.0.2.99 ca/gateway-gw/tls.crt"),
	          0, "OK");
	CHECK_RUN(in_dir("openssl x509 -noout -ext subjectAltName -in ca/gateway-gw/tls.crt"), 0,
	          "URI:ananta://gateway/gw");
	CHECK_RUN(in_dir("ctl pki show ca/gateway-gw -o json"), 0, "\"gateway/gw\"", "\"subject\": \"gw\"");
	CHECK_RUN(in_dir("ctl pki issue operator/root.a --authority ca && openssl verify -CAfile ca/ca.crt "
	                 "ca/operator-root.a/tls.crt"),
	          0, "OK");
	for (size_t i = 0; i < 2 * countof(foreign); i++)
		check_forgery(i % 2 == 0 ? "ca" : "ca/issuer", foreign[i / 2], "sslserver", 2, "subtree violation");
	check_forgery("ca/issuer", "DNS:lb.example.com", "sslserver", 0, "OK");
	check_forgery("ca/issuer", "DNS:localhost,email:a@example.org", "smimesign", 2, "purpose");
	CHECK_RUN(in_dir("rm -r ca forged.crt"), 0, "");
	rmdir(dir);
}
END_TEST

SUITE_MAIN("cli-pki", a_ca_is_valid_only_for_the_names_of_gateways, an_authority_issues_what_programs_can_load,
           json_lists_a_certificate_whatever_its_name_holds)
