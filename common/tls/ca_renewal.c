#include "common/tls/ca_renewal.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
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

// Frees the cursor's certificate, and clears the errors that the walk has left in OpenSSL's queue.
static void cursor_fini(struct cursor *c)
{
	X509_free(c->x);
	ERR_clear_error();
}

// Moves to the next certificate. Returns false if no readable certificate follows.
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
	SCOPED(cursor_fini) struct cursor issuer = { .end = chain };
	SCOPED(cursor_fini) struct cursor ca = { .end = authorities };
	SCOPED(cursor_fini) struct cursor new_issuer = { .end = offered };
	SCOPED(cursor_fini) struct cursor new_ca = { .end = offered };
	if (!find_issuer(&issuer) || is_valid_at(issuer.x, now_s) || !find_signer(&ca, issuer.x))
		return nullptr;
	if (!find_renewal(&new_issuer, issuer.x, ca.x, now_s) || !find_renewal(&new_ca, ca.x, ca.x, now_s))
		return nullptr;
	const size_t size = strlen(chain) + 2 * strlen(offered) + sizeof "\n\n";
	char *text = memory_array(size, 1);
	if (text != nullptr)
		text_format(text, size, "%.*s%.*s\n%.*s\n", (int)(issuer.begin - chain), chain, cursor_length(&new_issuer),
		            new_issuer.begin, cursor_length(&new_ca), new_ca.begin);
	return text;
}

char *ca_renewal_update_authorities(const char *authorities, const char *chain, uint64_t now_s)
{
	SCOPED(cursor_fini) struct cursor ca = { .end = authorities };
	SCOPED(cursor_fini) struct cursor new_ca = {};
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
	return text;
}

// Writes tls.crt last. After a crash, the old issuer in that file makes the whole update run again.
int ca_renewal_update_files(const char *dir, const char *offered, struct error *err)
{
	const uint64_t now_s = trusted_time_s();
	SCOPED_MEMORY char *authorities = nullptr;
	SCOPED_MEMORY char *chain = nullptr;
	TRY(credentials_read_text(dir, "ca.crt", &authorities, err));
	TRY(credentials_read_text(dir, "tls.crt", &chain, err));
	SCOPED_MEMORY char *new_chain = ca_renewal_update_chain(chain, authorities, offered, now_s);
	if (new_chain == nullptr)
		return 0;
	SCOPED_MEMORY char *new_authorities = ca_renewal_update_authorities(authorities, new_chain, now_s);
	if (new_authorities != nullptr)
		TRY(credentials_write_text(dir, "ca.crt", new_authorities, false, err));
	return credentials_write_text(dir, "tls.crt", new_chain, false, err);
}

// ---- making a renewal ----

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
	SCOPED(cursor_fini) struct cursor old_issuer = { .end = issuer };
	SCOPED(cursor_fini) struct cursor old_ca = { .end = ca->certificate };
	if (!find_issuer(&old_issuer) || !cursor_next(&old_ca) || !has_signed(old_ca.x, old_issuer.x))
		return error_set(err, ERR_INVALID, "this CA has not signed the site's issuer");
	if (!has_signed(old_ca.x, old_ca.x))
		return error_set(err, ERR_INVALID, "this is an intermediate CA, which only the CA above it can renew");
	struct pki_pair signer = *ca;
	SCOPED_MEMORY char *new_ca = nullptr;
	if (!is_valid_at(old_ca.x, now_s)) {
		const struct pki_validity ca_validity = widen_validity(old_ca.x, wanted);
		TRY(pki_sign_again(ca, old_ca.x, &ca_validity, &new_ca, err));
		signer.certificate = new_ca;
	}
	const struct pki_validity validity = widen_validity(old_issuer.x, wanted);
	return pki_sign_again(&signer, old_issuer.x, &validity, ret_chain, err);
}
