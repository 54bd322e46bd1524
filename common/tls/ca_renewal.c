#include "common/tls/ca_renewal.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/tls/credentials.h"
#include "common/tls/trusted_time.h"

#define PEM_BEGIN "-----BEGIN CERTIFICATE-----"
#define PEM_END "-----END CERTIFICATE-----"

// One certificate, and its place in a text. A walk begins with `end` at the start of the text.
struct cursor {
	X509 *x;
	const char *begin;
	const char *end;
};

// False: no readable certificate follows, and the cursor needs no X509_free.
static bool cursor_next(struct cursor *c)
{
	X509_free(c->x);
	c->x = nullptr;
	c->begin = strstr(c->end, PEM_BEGIN);
	const char *last_line = c->begin != nullptr ? strstr(c->begin, PEM_END) : nullptr;
	if (last_line == nullptr)
		return false;
	c->end = last_line + strlen(PEM_END);
	BIO *in = BIO_new_mem_buf(c->begin, (int)(c->end - c->begin));
	c->x = in != nullptr ? PEM_read_bio_X509(in, nullptr, nullptr, (void *)"") : nullptr;
	BIO_free(in);
	return c->x != nullptr;
}

static int cursor_length(const struct cursor *c)
{
	return (int)(c->end - c->begin);
}

static bool is_valid_at(const X509 *x, uint64_t now_s)
{
	struct certificate c;
	certificate_read(x, &c);
	return certificate_is_valid(&c, now_s);
}

static bool has_signed(const X509 *ca, X509 *x)
{
	EVP_PKEY *key = X509_get0_pubkey(ca);
	if (key == nullptr || X509_NAME_cmp(X509_get_subject_name(ca), X509_get_issuer_name(x)) != 0)
		return false;
	return X509_verify(x, key) == 1;
}

static bool has_same_name_and_key(const X509 *a, const X509 *b)
{
	if (X509_NAME_cmp(X509_get_subject_name(a), X509_get_subject_name(b)) != 0)
		return false;
	return X509_PUBKEY_eq(X509_get_X509_PUBKEY(a), X509_get_X509_PUBKEY(b)) == 1;
}

static bool find_issuer(struct cursor *c)
{
	while (cursor_next(c))
		if (X509_check_ca(c->x) == 1)
			return true;
	return false;
}

static bool find_signer(struct cursor *c, X509 *x)
{
	while (cursor_next(c))
		if (has_signed(c->x, x))
			return true;
	return false;
}

static bool find_renewal(struct cursor *c, const X509 *old, const X509 *ca, uint64_t now_s)
{
	while (cursor_next(c))
		if (X509_check_ca(c->x) == 1 && has_same_name_and_key(c->x, old) && is_valid_at(c->x, now_s) &&
		    has_signed(ca, c->x))
			return true;
	return false;
}

// ---- taking a renewal ----

char *ca_renewal_update_chain(const char *chain, const char *authorities, const char *offered, uint64_t now_s)
{
	struct cursor issuer = { .end = chain };
	struct cursor ca = { .end = authorities };
	struct cursor new_issuer = { .end = offered };
	struct cursor new_ca = { .end = offered };
	const bool is_needed = find_issuer(&issuer) && !is_valid_at(issuer.x, now_s) && find_signer(&ca, issuer.x);
	const bool is_offered =
		is_needed && find_renewal(&new_issuer, issuer.x, ca.x, now_s) && find_renewal(&new_ca, ca.x, ca.x, now_s);
	const size_t size = strlen(chain) + 2 * strlen(offered) + sizeof "\n\n";
	char *text = is_offered ? memory_array(size, 1) : nullptr;
	if (text != nullptr)
		text_format(text, size, "%.*s%.*s\n%.*s\n", (int)(issuer.begin - chain), chain, cursor_length(&new_issuer),
		            new_issuer.begin, cursor_length(&new_ca), new_ca.begin);
	X509_free(issuer.x);
	X509_free(ca.x);
	X509_free(new_issuer.x);
	X509_free(new_ca.x);
	ERR_clear_error();
	return text;
}

char *ca_renewal_update_authorities(const char *authorities, const char *chain, uint64_t now_s)
{
	struct cursor ca = { .end = authorities };
	struct cursor new_ca = {};
	bool is_offered = false;
	while (!is_offered && cursor_next(&ca)) {
		new_ca.end = chain;
		is_offered = !is_valid_at(ca.x, now_s) && find_renewal(&new_ca, ca.x, ca.x, now_s);
	}
	const size_t size = strlen(authorities) + strlen(chain) + 1;
	char *text = is_offered ? memory_array(size, 1) : nullptr;
	if (text != nullptr)
		text_format(text, size, "%.*s%.*s%s", (int)(ca.begin - authorities), authorities, cursor_length(&new_ca),
		            new_ca.begin, ca.end);
	X509_free(ca.x);
	X509_free(new_ca.x);
	ERR_clear_error();
	return text;
}

// tls.crt comes last, so after a crash its old issuer makes all this happen again.
int ca_renewal_update_files(const char *dir, const char *offered, struct error *err)
{
	const uint64_t now_s = trusted_time_s();
	char *authorities = nullptr;
	char *chain = nullptr;
	int code = credentials_read_text(dir, "ca.crt", &authorities, err);
	if (code == 0)
		code = credentials_read_text(dir, "tls.crt", &chain, err);
	char *new_chain = code == 0 ? ca_renewal_update_chain(chain, authorities, offered, now_s) : nullptr;
	char *new_authorities =
		new_chain != nullptr ? ca_renewal_update_authorities(authorities, new_chain, now_s) : nullptr;
	if (new_authorities != nullptr)
		code = credentials_write_text(dir, "ca.crt", new_authorities, false, err);
	if (code == 0 && new_chain != nullptr)
		code = credentials_write_text(dir, "tls.crt", new_chain, false, err);
	memory_free(new_authorities);
	memory_free(new_chain);
	memory_free(chain);
	memory_free(authorities);
	return code;
}

// ---- making one ----

// The new dates include the old ones, so nothing is lost if this machine's clock turns out to be wrong. An issuer that
// has expired begins a second later than before, which is how a list of issuers (issuer_list.h) recognises a newer one.
static struct pki_validity widen_validity(const X509 *x, const struct pki_validity *wanted)
{
	struct certificate old;
	certificate_read(x, &old);
	return (struct pki_validity){ old.from_s < wanted->from_s ? old.from_s + 1 : wanted->from_s,
		                          old.until_s > wanted->until_s ? old.until_s : wanted->until_s };
}

int ca_renewal_sign(const struct pki_pair *ca, const char *issuer, uint64_t now_s, const struct pki_validity *wanted,
                    char **ret_chain, struct error *err)
{
	struct cursor old_issuer = { .end = issuer };
	struct cursor old_ca = { .end = ca->certificate };
	struct pki_pair signer = *ca;
	char *new_ca = nullptr;
	int code = 0;
	if (!find_issuer(&old_issuer) || !cursor_next(&old_ca) || !has_signed(old_ca.x, old_issuer.x))
		code = error_set(err, ERR_INVALID, "this CA has not signed the site's issuer");
	else if (!has_signed(old_ca.x, old_ca.x))
		code = error_set(err, ERR_INVALID, "this is an intermediate CA, which only the CA above it can renew");
	if (code == 0 && !is_valid_at(old_ca.x, now_s)) {
		const struct pki_validity validity = widen_validity(old_ca.x, wanted);
		code = pki_sign_again(ca, old_ca.x, &validity, &new_ca, err);
		signer.certificate = new_ca;
	}
	if (code == 0) {
		const struct pki_validity validity = widen_validity(old_issuer.x, wanted);
		code = pki_sign_again(&signer, old_issuer.x, &validity, ret_chain, err);
	}
	memory_free(new_ca);
	X509_free(old_issuer.x);
	X509_free(old_ca.x);
	ERR_clear_error();
	return code;
}
