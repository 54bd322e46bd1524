// What --check-config says of certificates.
#include "common/tls/credentials_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tests/support/suite.h"
#include "tests/support/test_pki.h"

#define DAY_S (24 * 3600u)

static char dir[64];
static struct credentials_faults faults;

static void begin(void)
{
	ck_assert(text_copy(dir, sizeof dir, "/tmp/test-credentials-check-XXXXXX"));
	ck_assert_ptr_nonnull(mkdtemp(dir));
}

static void check_as(const char *owner, uint64_t now_s)
{
	struct identity identity;
	ck_assert_int_eq(identity_parse(owner, &identity, NULL), 0);
	credentials_check(dir, &identity, now_s, &faults);
}

static void assert_fault(uint32_t i, bool is_warning, const char *file, const char *text)
{
	char begin_of[128];
	ck_assert(text_format(begin_of, sizeof begin_of, "%s/%s: ", dir, file));
	ck_assert_msg(i < faults.n, "there are %u, and none says \"%s\"", faults.n, text);
	ck_assert_msg(strncmp(faults.items[i].text, begin_of, strlen(begin_of)) == 0, "%s", faults.items[i].text);
	ck_assert_msg(strstr(faults.items[i].text, text) != NULL, "%s", faults.items[i].text);
	ck_assert_int_eq(faults.items[i].is_warning, is_warning);
}

static void write_text(const char *name, const char *text)
{
	char path[128];
	ck_assert(text_format(path, sizeof path, "%s/%s", dir, name));
	FILE *file = fopen(path, "w");
	ck_assert(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

START_TEST(a_certificate_that_fits_is_not_spoken_of)
{
	static const char *const owners[] = { "manager/1", "mux/mux1", "agent/host1" };
	struct pki_validity validity = { (uint64_t)time(NULL) - 10, (uint64_t)time(NULL) + DAY_S };
	for (size_t i = 0; i < 3; i++) {
		begin();
		test_pki_write_of(dir, owners[i], &validity);
		check_as(owners[i], (uint64_t)time(NULL));
		ck_assert_msg(faults.n == 0, "%s", faults.items[0].text);
		test_pki_remove(dir);
	}
}
END_TEST

START_TEST(that_of_another_node_is_named)
{
	begin();
	test_pki_write(dir, "agent/host2");
	check_as("agent/host1", (uint64_t)time(NULL));
	assert_fault(0, false, "tls.crt", "is the certificate of agent/host2, but the configuration is for agent/host1");
	check_as("mux/host2", (uint64_t)time(NULL));
	assert_fault(0, false, "tls.crt", "is for mux/host2");
	check_as("manager/2", (uint64_t)time(NULL)); // of a client only
	assert_fault(1, false, "tls.crt", "may not be used by a server");
	test_pki_remove(dir);
}
END_TEST

START_TEST(dates_are_compared_with_the_clock)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity validity = { now_s - DAY_S / 2, now_s + DAY_S / 2 };
	char text[CERTIFICATE_TIME_BYTES];
	begin();
	test_pki_write_of(dir, "mux/mux1", &validity);
	check_as("mux/mux1", validity.from_s - 60);
	ck_assert_uint_eq(faults.n, 1);
	certificate_format_time(validity.from_s, text);
	assert_fault(0, false, "tls.crt", "is not valid before ");
	assert_fault(0, false, "tls.crt", text);
	check_as("mux/mux1", validity.until_s - 60);
	assert_fault(0, true, "tls.crt", "expires in 1 days, on ");
	check_as("mux/mux1", validity.until_s);
	certificate_format_time(validity.until_s, text);
	assert_fault(0, false, "tls.crt", "expired on ");
	assert_fault(0, false, "tls.crt", text);
	check_as("mux/mux1", now_s + 2 * DAY_S); // that of its authority, too
	ck_assert_uint_eq(faults.n, 2);
	assert_fault(1, false, "ca.crt", "the certificate of \"tests\" expired on ");
	test_pki_remove(dir);
}
END_TEST

START_TEST(every_file_that_is_wrong_is_named)
{
	uint64_t now_s = (uint64_t)time(NULL);
	struct pki_validity validity = { now_s - DAY_S, now_s + DAY_S };
	struct pki_pair foreign;
	ck_assert_int_eq(pki_create_authority("others", "", &validity, &foreign, NULL), 0);
	begin();
	test_pki_write(dir, "mux/mux1");
	write_text("ca.crt", foreign.certificate);
	write_text("tls.key", foreign.key);
	check_as("mux/mux2", now_s);
	ck_assert_uint_eq(faults.n, 3);
	assert_fault(0, false, "tls.key", "is not the key of the certificate in tls.crt");
	assert_fault(1, false, "tls.crt", "is the certificate of mux/mux1");
	assert_fault(2, false, "tls.crt", "is not signed by a CA in ca.crt, but by \"tests\"");
	write_text("ca.crt", "");
	write_text("tls.key", "-----BEGIN PRIVATE KEY-----\n");
	write_text("tls.crt", "nothing");
	check_as("mux/mux1", now_s);
	ck_assert_uint_eq(faults.n, 3);
	assert_fault(0, false, "ca.crt", "contains no PEM certificate");
	assert_fault(1, false, "tls.crt", "contains no PEM certificate");
	assert_fault(2, false, "tls.key", "contains no PEM private key");
	test_pki_remove(dir);
	pki_pair_fini(&foreign);
}
END_TEST

START_TEST(files_that_are_not_there_are_a_fault_and_a_missing_directory_is_a_warning)
{
	begin();
	check_as("mux/mux1", (uint64_t)time(NULL));
	ck_assert_uint_eq(faults.n, 3);
	assert_fault(2, false, "tls.key", "No such file");
	ck_assert_int_eq(rmdir(dir), 0);
	check_as("mux/mux1", (uint64_t)time(NULL));
	ck_assert_uint_eq(faults.n, 1);
	ck_assert(faults.items[0].is_warning);
	ck_assert_ptr_nonnull(strstr(faults.items[0].text, "does not exist"));
}
END_TEST

static void move_in(const char *from_dir, const char *from, const char *to)
{
	char paths[2][128];
	ck_assert(text_format(paths[0], sizeof paths[0], "%s/%s", from_dir, from));
	ck_assert(text_format(paths[1], sizeof paths[1], "%s/%s", dir, to));
	ck_assert_int_eq(rename(paths[0], paths[1]), 0);
}

static void assert_sound(void)
{
	check_as("mux/mux1", (uint64_t)time(NULL));
	ck_assert_msg(faults.n == 0, "%s", faults.items[0].text);
}

START_TEST(the_key_fits_the_certificate_after_each_step_of_a_renewal)
{
	char next[] = "/tmp/test-credentials-next-XXXXXX";
	ck_assert_ptr_nonnull(mkdtemp(next));
	begin();
	test_pki_write(dir, "mux/mux1");
	test_pki_write(next, "mux/mux1");
	move_in(next, "tls.key", "tls.key.next");
	assert_sound();
	move_in(next, "tls.crt", "tls.crt.next");
	assert_sound();
	move_in(dir, "tls.key.next", "tls.key");
	assert_sound();
	move_in(dir, "tls.crt.next", "tls.crt");
	assert_sound();
	move_in(next, "ca.crt", "ca.crt");
	ck_assert_int_eq(rmdir(next), 0);
	test_pki_remove(dir);
}
END_TEST

SUITE_MAIN("credentials-check", a_certificate_that_fits_is_not_spoken_of, that_of_another_node_is_named,
           dates_are_compared_with_the_clock, every_file_that_is_wrong_is_named,
           the_key_fits_the_certificate_after_each_step_of_a_renewal,
           files_that_are_not_there_are_a_fault_and_a_missing_directory_is_a_warning)
