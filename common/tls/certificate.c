#include "common/tls/certificate.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

#include "common/base/unicode.h"

#define DAY_S (24 * 3600u)
#define WARN_S (14 * DAY_S)
#define AUTHORITY_WARN_S (90 * DAY_S) // every machine needs the next one

uint64_t certificate_warn_s(const struct certificate *c)
{
	uint64_t third_s = (c->until_s - c->from_s) / 3;
	uint64_t warn_s = c->is_authority ? AUTHORITY_WARN_S : WARN_S;
	return c->until_s - (third_s < warn_s ? third_s : warn_s);
}

bool certificate_is_valid(const struct certificate *c, uint64_t now_s)
{
	return c->from_s <= now_s && now_s < c->until_s;
}

const char *certificate_state_name(const struct certificate *c, uint64_t now_s)
{
	if (c->until_s <= now_s)
		return "expired";
	if (c->from_s > now_s)
		return "not yet valid";
	return certificate_warn_s(c) <= now_s ? "expires soon" : "good";
}

uint64_t certificate_days_left(const struct certificate *c, uint64_t now_s)
{
	return c->until_s > now_s ? (c->until_s - now_s + DAY_S - 1) / DAY_S : 0;
}

const char *certificate_format_time(uint64_t s, char *buf)
{
	time_t seconds = (time_t)s;
	struct tm tm = { 0 };
	gmtime_r(&seconds, &tm);
	(void)text_format(buf, CERTIFICATE_TIME_BYTES, "%04d-%02d-%02d %02d:%02d UTC", tm.tm_year + 1900, tm.tm_mon + 1,
	                  tm.tm_mday, tm.tm_hour, tm.tm_min);
	return buf;
}

const char *certificate_format_day(uint64_t s, char *buf)
{
	certificate_format_time(s, buf);
	buf[strcspn(buf, " ")] = '\0';
	return buf;
}

const char *certificate_format_name(const char *name, char *buf)
{
	size_t n = 0;
	for (; name[n] != '\0' && n < CERTIFICATE_NAME_BYTES - 1; n++)
		buf[n] = name[n] >= ' ' && name[n] <= '~' && name[n] != '"' && name[n] != '\\' ? name[n] : '?';
	buf[n] = '\0';
	return buf;
}

const char *certificate_format_owner(const struct certificate *c, char *buf)
{
	char name[CERTIFICATE_NAME_BYTES];
	if (c->identity.role != IDENTITY_NONE)
		return identity_format(&c->identity, buf);
	(void)text_format(buf, CERTIFICATE_OWNER_BYTES, "\"%s\"", certificate_format_name(c->subject, name));
	return buf;
}

static uint64_t read_time(const ASN1_TIME *time)
{
	struct tm tm;
	if (time == NULL || ASN1_TIME_to_tm(time, &tm) != 1)
		return 0;
	time_t s = timegm(&tm);
	return s < 0 ? 0 : (uint64_t)s;
}

// The name may be in any of ASN.1's encodings, such as BMPString. The result is UTF-8, with '?' for a zero.
static void read_name(const X509_NAME *name, char *buf)
{
	unsigned char *utf8 = NULL;
	int index = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
	if (index < 0) // as below a CA with name constraints
		index = X509_NAME_get_index_by_NID(name, NID_organizationalUnitName, -1);
	const X509_NAME_ENTRY *entry = X509_NAME_get_entry(name, index);
	const int n = entry != NULL ? ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(entry)) : 0;
	for (int i = 0; i < n; i++)
		if (utf8[i] == '\0')
			utf8[i] = '?';
	(void)text_format(buf, CERTIFICATE_NAME_BYTES, "%.*s", n > 0 ? n : 0, n > 0 ? (const char *)utf8 : "");
	unicode_repair(buf);
	OPENSSL_free(utf8);
}

// More than one identity would make it a matter of luck which one counts: then it has none.
static void read_identity(const X509 *x509, struct identity *ret_identity)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(x509, NID_subject_alt_name, NULL, NULL);
	int n_found = 0;
	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		int type;
		const ASN1_STRING *uri = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
		if (type == GEN_URI &&
		    identity_parse_uri((const char *)ASN1_STRING_get0_data(uri), (size_t)ASN1_STRING_length(uri), ret_identity))
			n_found++;
	}
	GENERAL_NAMES_free(names);
	if (n_found != 1)
		memset(ret_identity, 0, sizeof *ret_identity);
}

static void format_digest(const unsigned char *digest, size_t n, char *buf)
{
	static const char digits[] = "0123456789abcdef";
	for (size_t i = 0; i < n; i++) {
		buf[2 * i] = digits[digest[i] >> 4];
		buf[2 * i + 1] = digits[digest[i] & 15];
	}
}

void certificate_fingerprint(const X509 *x509, char *buf)
{
	unsigned char digest[EVP_MAX_MD_SIZE];
	unsigned n = 0;
	if (X509_digest(x509, EVP_sha256(), digest, &n) == 1)
		format_digest(digest, n, buf);
}

void fingerprint_bytes(const void *bytes, size_t n, char *buf)
{
	unsigned char digest[EVP_MAX_MD_SIZE];
	unsigned n_digest = 0;
	memset(buf, 0, FINGERPRINT_BYTES);
	if (EVP_Digest(bytes, n, digest, &n_digest, EVP_sha256(), NULL) == 1)
		format_digest(digest, n_digest, buf);
}

void certificate_read(const X509 *x509, struct certificate *ret_certificate)
{
	struct certificate *c = ret_certificate;
	memset(c, 0, sizeof *c);
	read_identity(x509, &c->identity);
	read_name(X509_get_subject_name(x509), c->subject);
	read_name(X509_get_issuer_name(x509), c->issuer);
	c->is_authority = X509_check_ca((X509 *)x509) == 1;
	c->from_s = read_time(X509_get0_notBefore(x509));
	c->until_s = read_time(X509_get0_notAfter(x509));
	certificate_fingerprint(x509, c->fingerprint);
}

bool certificate_next(const char **pem, struct certificate *ret_certificate)
{
	BIO *bio = BIO_new_mem_buf(*pem, -1);
	X509 *x509 = bio != NULL ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;
	const bool is_read = x509 != NULL;
	if (is_read) {
		certificate_read(x509, ret_certificate);
		*pem += strlen(*pem) - BIO_ctrl_pending(bio);
	}
	X509_free(x509);
	BIO_free(bio);
	ERR_clear_error();
	return is_read;
}

// Counts the lines that contain a word, apart from blank lines and comments. *ret_first is the first of them.
static size_t find_lines(const char *from, const char *end, const char *word, const char **ret_first)
{
	size_t n = 0;
	for (from += strspn(from, " \t\r\n"); from < end; from += strspn(from, " \t\r\n")) {
		const char *line_end = memchr(from, '\n', (size_t)(end - from));
		line_end = line_end != NULL ? line_end : end;
		if (*from != '#' && memmem(from, (size_t)(line_end - from), word, strlen(word)) != NULL && n++ == 0)
			*ret_first = from;
		from = line_end;
	}
	return n;
}

static int fail_at(const char *pem, const char *at, const char *what, struct error *err)
{
	size_t line = 1;
	for (; pem < at; pem++)
		line += *pem == '\n';
	return error_set(err, ERR_INVALID, "line %zu: %s", line, what);
}

// Tools put descriptions before a certificate, and keys or revocation lists behind it.
int certificate_check_file(const char *pem, size_t n, struct error *err)
{
	struct certificate certificate;
	const char *rest = pem;
	const char *at = pem;
	for (const char *next = pem; certificate_next(&next, &certificate); rest = next)
		if (find_lines(rest, next, "CERTIFICATE--", &at) > 2)
			return fail_at(pem, at, "an incomplete or indented certificate is ignored; copy it again", err);
	if (strlen(pem) < n)
		return fail_at(pem, rest,
		               "the rest of the file is UTF-16 or binary, and is ignored; append certificates as PEM in UTF-8",
		               err);
	if (find_lines(rest, pem + n, "CERTIFICATE--", &at) > 0 ||
	    (strstr(rest, "-----END ") == NULL && find_lines(rest, pem + n, "", &at) > 0))
		return fail_at(pem, at, "not a complete PEM certificate, so the rest of the file is ignored; copy it again",
		               err);
	return 0;
}

int certificate_parse(const char *pem, struct certificate *ret_certificate, struct error *err)
{
	if (!certificate_next(&pem, ret_certificate))
		return error_set(err, ERR_INVALID, "contains no PEM certificate (\"-----BEGIN CERTIFICATE-----\")");
	return 0;
}
