#include "common/tls/issuer.h"

#include "common/base/scope.h"
#include "common/tls/ca_renewal.h"
#include "common/tls/pki.h"

int issuer_read_certificate(const struct issuer *issuer, struct certificate *ret_certificate, struct error *err)
{
	SCOPED_MEMORY char *pem = nullptr;
	TRY(credentials_read_text(issuer->dir, "ca.crt", &pem, err));
	if (certificate_parse(pem, ret_certificate, err) != 0)
		return error_prefix(err, "%s/ca.crt: ", issuer->dir);
	return 0;
}

bool issuer_finds_due(const struct issuer *issuer, const struct certificate *c, uint64_t now_s)
{
	if (issuer->dir[0] == '\0')
		return false;
	return now_s < c->from_s || c->until_s < now_s + issuer->life_s / 2 ||
	       c->until_s > now_s + issuer->life_s + PKI_SKEW_S;
}

uint64_t issuer_renewal_days(const struct issuer *issuer)
{
	const struct certificate due = { .until_s = issuer->life_s / 2 };
	return issuer->dir[0] != '\0' ? certificate_days_left(&due, 0) : 0;
}

bool issuer_finds_tenant_due(const struct certificate *c, uint64_t now_s)
{
	return now_s >= c->from_s + (c->until_s - c->from_s) / 3;
}

int issuer_sign(const struct issuer *issuer, const struct identity *who, const char *request, uint64_t now_s,
                uint64_t not_before_s, char **ret_chain, struct error *err)
{
	return issuer_sign_server(issuer, who, nullptr, request, now_s, not_before_s, ret_chain, err);
}

int issuer_sign_server(const struct issuer *issuer, const struct identity *who, const char *names, const char *request,
                       uint64_t now_s, uint64_t not_before_s, char **ret_chain, struct error *err)
{
	SCOPED(pki_pair_fini) struct pki_pair authority = {};
	const uint64_t from_s = now_s - (issuer->life_s / 10 < PKI_SKEW_S ? issuer->life_s / 10 : PKI_SKEW_S);
	const struct pki_validity validity = { from_s > not_before_s ? from_s : not_before_s, now_s + issuer->life_s };
	TRY(pki_read_authority(issuer->dir, &authority, err));
	return pki_sign_server_request(&authority, who, names, request, &validity, ret_chain, err);
}

int issuer_reissue(const struct issuer *issuer, struct credentials *own, const char *authorities, uint64_t now_s,
                   struct error *err)
{
	SCOPED(pki_pair_fini) struct pki_pair request = {};
	SCOPED_MEMORY char *chain = nullptr;
	TRY(pki_make_request(&request, err));
	TRY(issuer_sign(issuer, &credentials_certificate(own)->identity, request.certificate, now_s, 0, &chain, err));
	return credentials_install(own, &(struct credentials_pem){ authorities, chain, request.key }, err);
}

// Copies the issuer's renewed certificate from the manager's own chain into the issuer's directory. The chain gets that
// certificate first, through a handshake.
static int follow_ca_renewal(const struct issuer *issuer, const struct credentials *own, uint64_t now_s,
                             struct error *err)
{
	struct error unread = {}; // signing reports unreadable files
	SCOPED_MEMORY char *present = nullptr;
	SCOPED_MEMORY char *authorities = nullptr;
	SCOPED_MEMORY char *offered = nullptr;
	if (credentials_read_text(issuer->dir, "ca.crt", &present, &unread) != 0)
		return 0;
	if (credentials_read_text(credentials_dir(own), "ca.crt", &authorities, &unread) != 0)
		return 0;
	if (credentials_read_text(credentials_dir(own), "tls.crt", &offered, &unread) != 0)
		return 0;
	SCOPED_MEMORY char *renewed = ca_renewal_update_chain(present, authorities, offered, now_s);
	return renewed != nullptr ? credentials_write_text(issuer->dir, "ca.crt", renewed, false, err) : 0;
}

int issuer_renew_own(const struct issuer *issuer, struct credentials *own, uint64_t now_s, bool *ret_is_renewed,
                     struct error *err)
{
	*ret_is_renewed = false;
	if (!issuer_finds_due(issuer, credentials_certificate(own), now_s))
		return 0;
	TRY(follow_ca_renewal(issuer, own, now_s, err));
	TRY(issuer_reissue(issuer, own, nullptr, now_s, err));
	*ret_is_renewed = true;
	return 0;
}
