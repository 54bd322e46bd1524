#include "manager/clients/cli/site/keys.h"

#include <limits.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "common/tls/ca_renewal.h"
#include "common/tls/certificate_text.h"

static struct pki_validity valid_for(uint64_t days)
{
	const uint64_t now_s = (uint64_t)time(nullptr);
	return (struct pki_validity){ now_s - PKI_SKEW_S, now_s + days * 24 * 3600 };
}

static const char *name_of_today(const char *what, char *buf)
{
	text_format(buf, NAME_BYTES, "Ananta %s of %s", what, CERTIFICATE_DAY_TEXT((uint64_t)time(nullptr)));
	return buf;
}

int keys_write(const char *dir, const struct credentials_pem *pem, struct error *err)
{
	TRY(credentials_write_text(dir, "ca.crt", pem->authorities, false, err));
	TRY(credentials_write_text(dir, "tls.key", pem->key, true, err));
	return credentials_write_text(dir, "tls.crt", pem->certificate, false, err);
}

bool keys_read_certificate(const char *dir, const char *name, struct certificate *ret_certificate)
{
	SCOPED_MEMORY char *text = nullptr;
	struct error err = {};
	if (credentials_read_text(dir, name, &text, &err) != 0)
		return false;
	return certificate_parse(text, ret_certificate, &err) == 0;
}

// Reads the CA in `dir`. A key without a certificate gets a new certificate. The caller must release the pair with
// pki_pair_fini, also on failure.
static int read_kept_authority(const char *dir, const char *constraints, struct pki_pair *ret_authority,
                               struct error *err)
{
	char name[NAME_BYTES];
	const struct pki_validity validity = valid_for(KEYS_LASTING_DAYS);
	SCOPED(pki_pair_fini) struct pki_pair kept = {};
	if (keys_has_file(dir, "ca.crt"))
		return pki_read_authority(dir, ret_authority, err);
	*ret_authority = kept;
	TRY(credentials_read_text(dir, "ca.key", &kept.key, err));
	return pki_recreate_authority(kept.key, name_of_today("authority", name), constraints, &validity, ret_authority,
	                              err);
}

static int create_issuer(const struct pki_pair *authority, struct pki_pair *ret_issuer, struct error *err)
{
	char name[NAME_BYTES];
	const struct pki_validity validity = valid_for(KEYS_LASTING_DAYS);
	return pki_create_intermediate(authority, name_of_today("issuer", name), &validity, ret_issuer, err);
}

bool keys_has_file(const char *dir, const char *name)
{
	char path[PATH_MAX];
	return text_format(path, sizeof path, "%s/%s", dir, name) && access(path, F_OK) == 0;
}

int keys_check_authority(const char *dir, struct error *err)
{
	SCOPED(pki_pair_fini) struct pki_pair authority = {};
	SCOPED(pki_pair_fini) struct pki_pair issuer = {};
	if (!keys_has_file(dir, "ca.key"))
		return error_set(err, ERR_INVALID, "%s is not a directory with the CA's key in ca.key", dir);
	if (read_kept_authority(dir, "", &authority, err) != 0)
		return error_prefix(err, "%s: ", dir);
	if (create_issuer(&authority, &issuer, err) != 0)
		return error_prefix(err, "%s: ", dir);
	return 0;
}

int keys_create_authority(const char *kept_dir, const char *constraints, struct error *err)
{
	char name[NAME_BYTES];
	const struct pki_validity validity = valid_for(KEYS_LASTING_DAYS);
	SCOPED(pki_pair_fini) struct pki_pair authority = {};
	if (kept_dir != nullptr) {
		TRY(read_kept_authority(kept_dir, constraints, &authority, err));
		return credentials_write_text(SITE_AUTHORITY_DIR, "ca.crt", authority.certificate, false, err);
	}
	TRY(pki_create_authority(name_of_today("authority", name), constraints, &validity, &authority, err));
	return pki_write_authority(SITE_AUTHORITY_DIR, &authority, err);
}

int keys_allow_subnets(const struct site *s, char *constraints, struct error *err)
{
	for (const struct optional_prefix *own = s->addresses; own < s->addresses + 2; own++)
		if (own->is_set)
			TRY(name_constraints_extend(constraints, IP_PREFIX_TEXT(&own->prefix), err));
	return 0;
}

int keys_create_issuer(const char *kept_dir, struct error *err)
{
	SCOPED(pki_pair_fini) struct pki_pair authority = {};
	SCOPED(pki_pair_fini) struct pki_pair issuer = {};
	TRY(credentials_read_text(SITE_AUTHORITY_DIR, "ca.crt", &authority.certificate, err));
	TRY(credentials_read_text(kept_dir != nullptr ? kept_dir : SITE_AUTHORITY_DIR, "ca.key", &authority.key, err));
	TRY(create_issuer(&authority, &issuer, err));
	return pki_write_authority(SITE_ISSUER_DIR, &issuer, err);
}

// Reads the list of CAs. The manager's ca.crt comes first: it follows a change of the CA, and only the first machine
// has SITE_AUTHORITY_DIR/ca.crt.
static int read_authorities(char **ret_text, struct error *err)
{
	struct error ignored = {};
	if (credentials_read_text(site_roles[JOIN_MANAGER].tls_dir, "ca.crt", ret_text, &ignored) == 0)
		return 0;
	return credentials_read_text(SITE_AUTHORITY_DIR, "ca.crt", ret_text, err);
}

// The machines of a site that has replaced its issuer refuse any issuer with an earlier date.
static int check_not_backdated(const char *issuer_text, struct error *err)
{
	struct certificate issuer;
	struct issuer_list list = {};
	SCOPED_MEMORY char *authorities = nullptr;
	TRY(certificate_parse(issuer_text, &issuer, err));
	TRY(read_authorities(&authorities, err));
	TRY(issuer_list_parse(authorities, &list, err));
	if (list.current.from_s == 0 || issuer.from_s <= (uint64_t)time(nullptr))
		return 0;
	return error_set(err, ERR_CONFLICT, "`pki rotate` made it on %s, so this machine's clock is probably behind",
	                 CERTIFICATE_DAY_TEXT(issuer.from_s));
}

static int sign_renewal(const char *kept_dir, char **ret_chain, struct error *err)
{
	const char *dir = kept_dir != nullptr ? kept_dir : SITE_AUTHORITY_DIR;
	const struct pki_validity validity = valid_for(KEYS_LASTING_DAYS);
	SCOPED(pki_pair_fini) struct pki_pair authority = {};
	SCOPED_MEMORY char *issuer = nullptr;
	if (!keys_has_file(dir, "ca.key"))
		return error_set(err, ERR_NOT_FOUND,
		                 "its renewal needs the CA's key, which is not in %s. Run this on the server that has the key, "
		                 "or name a copy with --authority DIR. The other machines then follow by themselves",
		                 dir);
	TRY(credentials_read_text(SITE_ISSUER_DIR, "ca.crt", &issuer, err));
	TRY(check_not_backdated(issuer, err));
	TRY(pki_read_authority(dir, &authority, err));
	if (ca_renewal_sign(&authority, issuer, (uint64_t)time(nullptr), &validity, ret_chain, err) != 0)
		return error_prefix(err, "%s: ", dir);
	return 0;
}

int keys_check_renewal(const char *kept_dir, struct error *err)
{
	SCOPED_MEMORY char *chain = nullptr;
	return sign_renewal(kept_dir, &chain, err);
}

static int update_authorities(const char *dir, const char *chain, struct error *err)
{
	SCOPED_MEMORY char *present = nullptr;
	if (dir == nullptr || !keys_has_file(dir, "ca.crt"))
		return 0;
	TRY(credentials_read_text(dir, "ca.crt", &present, err));
	SCOPED_MEMORY char *renewed = ca_renewal_update_authorities(present, chain, (uint64_t)time(nullptr));
	return renewed != nullptr ? credentials_write_text(dir, "ca.crt", renewed, false, err) : 0;
}

// The CA's own directory comes first and the issuer last, so a repetition goes on with the same certificate of the CA.
int keys_renew_authority(const char *kept_dir, struct error *warning, struct error *err)
{
	SCOPED_MEMORY char *chain = nullptr;
	TRY(sign_renewal(kept_dir, &chain, err));
	if (update_authorities(kept_dir, chain, warning) != 0)
		error_prefix(warning, "copy the renewed %s/ca.crt beside the CA's key: ", site_roles[JOIN_MANAGER].tls_dir);
	TRY(update_authorities(SITE_AUTHORITY_DIR, chain, err));
	TRY(update_authorities(site_roles[JOIN_MANAGER].tls_dir, chain, err));
	return credentials_write_text(SITE_ISSUER_DIR, "ca.crt", chain, false, err);
}

int keys_issue(const struct identity *who, const char *names, uint64_t days, struct issued_keys *ret_keys,
               struct error *err)
{
	const struct pki_validity validity = valid_for(days);
	SCOPED(pki_pair_fini) struct pki_pair issuer = {};
	*ret_keys = (struct issued_keys){};
	TRY(pki_read_authority(SITE_ISSUER_DIR, &issuer, err));
	TRY(pki_make_request(&ret_keys->pair, err));
	SCOPED_MEMORY char *request = TAKE(ret_keys->pair.certificate);
	TRY(pki_sign_server_request(&issuer, who, names, request, &validity, &ret_keys->pair.certificate, err));
	return read_authorities(&ret_keys->authorities, err);
}

void keys_fini(struct issued_keys *keys)
{
	memory_free(keys->authorities);
	pki_pair_fini(&keys->pair);
}

int keys_issue_into(const char *dir, const struct identity *who, const char *names, uint64_t days, struct error *err)
{
	SCOPED(keys_fini) struct issued_keys keys = {};
	TRY(keys_issue(who, names, days, &keys, err));
	return keys_write(dir, &(struct credentials_pem){ keys.authorities, keys.pair.certificate, keys.pair.key }, err);
}
