#include "manager/cli/site/keys.h"

#include <time.h>

#include "common/base/memory.h"
#include "manager/cli/site/site.h"

static struct pki_validity valid_for(uint64_t days)
{
	const uint64_t now_s = (uint64_t)time(NULL);
	return (struct pki_validity){ now_s - PKI_SKEW_S, now_s + days * 24 * 3600 };
}

static const char *name_of_today(const char *what, char *buf)
{
	char day[CERTIFICATE_TIME_BYTES];
	(void)text_format(buf, NAME_BYTES, "Ananta %s of %s", what, certificate_format_day((uint64_t)time(NULL), day));
	return buf;
}

int keys_write_authority(const char *dir, const struct pki_pair *pair, struct error *err)
{
	const int code = credentials_write_text(dir, "ca.key", pair->key, true, err);
	return code != 0 ? code : credentials_write_text(dir, "ca.crt", pair->certificate, false, err);
}

int keys_write(const char *dir, const struct credentials_pem *pem, struct error *err)
{
	int code = credentials_write_text(dir, "ca.crt", pem->authorities, false, err);
	if (code == 0)
		code = credentials_write_text(dir, "tls.key", pem->key, true, err);
	return code != 0 ? code : credentials_write_text(dir, "tls.crt", pem->certificate, false, err);
}

bool keys_read_certificate(const char *dir, const char *name, struct certificate *ret_certificate)
{
	char *text;
	struct error err = { 0 };
	if (credentials_read_text(dir, name, &text, &err) != 0)
		return false;
	const int code = certificate_parse(text, ret_certificate, &err);
	memory_free(text);
	return code == 0;
}

int keys_create_authority(struct error *err)
{
	char name[NAME_BYTES];
	const struct pki_validity validity = valid_for(KEYS_LASTING_DAYS);
	struct pki_pair authority = { 0 };
	int code = pki_create_authority(name_of_today("authority", name), &validity, &authority, err);
	if (code == 0)
		code = keys_write_authority(SITE_AUTHORITY_DIR, &authority, err);
	pki_pair_fini(&authority);
	return code;
}

int keys_create_issuer(struct error *err)
{
	char name[NAME_BYTES];
	const struct pki_validity validity = valid_for(KEYS_LASTING_DAYS);
	struct pki_pair authority;
	struct pki_pair issuer = { 0 };
	int code = pki_read_authority(SITE_AUTHORITY_DIR, &authority, err);
	if (code == 0)
		code = pki_create_intermediate(&authority, name_of_today("issuer", name), &validity, &issuer, err);
	if (code == 0)
		code = keys_write_authority(SITE_ISSUER_DIR, &issuer, err);
	pki_pair_fini(&issuer);
	pki_pair_fini(&authority);
	return code;
}

// The manager's list comes first: it follows a change of the authority, and only the first machine has the other.
static int read_authorities(char **ret_text, struct error *err)
{
	struct error ignored = { 0 };
	if (credentials_read_text(site_roles[JOIN_MANAGER].tls_dir, "ca.crt", ret_text, &ignored) == 0)
		return 0;
	return credentials_read_text(SITE_AUTHORITY_DIR, "ca.crt", ret_text, err);
}

int keys_issue(const struct identity *who, const char *names, uint64_t days, struct issued_keys *ret_keys,
               struct error *err)
{
	const struct pki_validity validity = valid_for(days);
	struct pki_pair issuer;
	char *chain = NULL;
	*ret_keys = (struct issued_keys){ 0 };
	int code = pki_read_authority(SITE_ISSUER_DIR, &issuer, err);
	if (code == 0)
		code = pki_make_request(&ret_keys->pair, err);
	if (code == 0)
		code = pki_sign_server_request(&issuer, who, names, ret_keys->pair.certificate, &validity, &chain, err);
	memory_free(ret_keys->pair.certificate);
	ret_keys->pair.certificate = chain;
	pki_pair_fini(&issuer);
	return code != 0 ? code : read_authorities(&ret_keys->authorities, err);
}

void keys_fini(struct issued_keys *keys)
{
	memory_free(keys->authorities);
	pki_pair_fini(&keys->pair);
}

int keys_issue_into(const char *dir, const struct identity *who, const char *names, uint64_t days, struct error *err)
{
	struct issued_keys keys;
	int code = keys_issue(who, names, days, &keys, err);
	if (code == 0)
		code =
			keys_write(dir, &(struct credentials_pem){ keys.authorities, keys.pair.certificate, keys.pair.key }, err);
	keys_fini(&keys);
	return code;
}
