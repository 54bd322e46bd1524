#include "tests/support/test_pki.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/check.h"

#define DAY_S (24 * 3600u)

static struct pki_validity days_around_now(void)
{
	uint64_t now_s = (uint64_t)time(NULL);
	return (struct pki_validity){ .from_s = now_s - DAY_S, .until_s = now_s + DAY_S };
}

const struct pki_pair *test_authority(void)
{
	static struct pki_pair authority;
	struct pki_validity validity = days_around_now();
	if (authority.key == NULL)
		CHECK(pki_create_authority("tests", "", &validity, &authority, NULL) == 0);
	return &authority;
}

static struct pki_pair issue(const struct pki_pair *authority, const char *text, const struct pki_validity *validity)
{
	struct identity identity;
	struct pki_pair pair;
	CHECK(identity_parse(text, &identity, NULL) == 0);
	CHECK(pki_issue(authority, &identity, validity, &pair, NULL) == 0);
	return pair;
}

struct credentials *test_credentials_of(const struct pki_pair *authority, const char *identity,
                                        const struct pki_validity *validity)
{
	struct pki_pair pair = issue(authority, identity, validity);
	struct credentials_pem pem = { test_authority()->certificate, pair.certificate, pair.key };
	struct credentials *credentials;
	CHECK(credentials_create(&pem, &credentials, NULL) == 0);
	pki_pair_fini(&pair);
	return credentials;
}

struct credentials *test_credentials(const char *identity)
{
	struct pki_validity validity = days_around_now();
	return test_credentials_of(test_authority(), identity, &validity);
}

static void write_file(const char *dir, const char *name, const char *text)
{
	char path[512];
	CHECK(text_format(path, sizeof path, "%s/%s", dir, name));
	FILE *file = fopen(path, "w");
	CHECK(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

void test_pki_write_of(const char *dir, const char *identity, const struct pki_validity *validity)
{
	struct pki_pair pair = issue(test_authority(), identity, validity);
	CHECK(mkdir(dir, 0700) == 0 || errno == EEXIST);
	write_file(dir, "ca.crt", test_authority()->certificate);
	write_file(dir, "tls.crt", pair.certificate);
	write_file(dir, "tls.key", pair.key);
	pki_pair_fini(&pair);
}

void test_pki_write(const char *dir, const char *identity)
{
	struct pki_validity validity = days_around_now();
	test_pki_write_of(dir, identity, &validity);
}

void test_pki_remove(const char *dir)
{
	static const char *const names[] = { "ca.crt", "tls.crt", "tls.key" };
	char path[512];
	for (int i = 0; i < 3; i++) {
		CHECK(text_format(path, sizeof path, "%s/%s", dir, names[i]));
		CHECK(unlink(path) == 0);
	}
	CHECK(rmdir(dir) == 0);
}
