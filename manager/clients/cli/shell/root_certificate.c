#include "manager/clients/cli/shell/root_certificate.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "common/io/os/scoped.h"
#include "common/tls/issuer.h"
#include "manager/clients/cli/shell/context.h"

SCOPED_PTR_DEFINE(struct credentials *, credentials_unref)

#define OPERATOR_DIR CONTEXT_MACHINE_DIR "/operator-tls"
#define MANAGER_DIR CONTEXT_MACHINE_DIR "/manager-tls"

// Returns the generation of the issuer list in a ca.crt, or 0 if the text is missing or damaged.
static uint64_t generation_of(const char *authorities)
{
	struct issuer_list list;
	if (authorities == nullptr || issuer_list_parse(authorities, &list, nullptr) != 0)
		return 0;
	return issuer_list_generation(&list);
}

// Returns true if root's certificate needs a renewal: its issuer list is behind, or it has expired while the issuer is
// valid. The second case follows the renewal of an expired CA.
static bool is_due(const struct issuer *issuer, const struct credentials *own, const char *authorities)
{
	struct certificate signer;
	const uint64_t now_s = (uint64_t)time(nullptr);
	if (issuer_list_generation(credentials_issuers(own)) < generation_of(authorities))
		return true;
	if (now_s < credentials_certificate(own)->until_s)
		return false;
	return issuer_read_certificate(issuer, &signer, &(struct error){}) == 0 && certificate_is_valid(&signer, now_s);
}

// The lock keeps two commands from mixing their keys and certificates.
static int reissue_if_due(const char *authorities, struct error *err)
{
	static const struct issuer issuer = { .dir = CONTEXT_MACHINE_DIR "/issuer", .life_s = 3650 * 86400u };
	SCOPED_FD const int lock = open(OPERATOR_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	SCOPED_PTR(credentials_unref) struct credentials *own = nullptr;
	if (lock >= 0)
		(void)flock(lock, LOCK_EX);
	TRY(credentials_load(OPERATOR_DIR, &own, err));
	if (!is_due(&issuer, own, authorities))
		return 0;
	return issuer_reissue(&issuer, own, authorities, (uint64_t)time(nullptr), err);
}

bool root_certificate_refresh(const char *tls_dir, struct error *warning)
{
	struct error err = {};
	SCOPED_MEMORY char *present = nullptr;
	SCOPED_MEMORY char *managers = nullptr;
	if (strcmp(tls_dir, OPERATOR_DIR) != 0)
		return false;
	if (credentials_read_text(OPERATOR_DIR, "ca.crt", &present, &err) != 0)
		return false;
	if (credentials_read_text(MANAGER_DIR, "ca.crt", &managers, &err) != 0 || strcmp(present, managers) == 0)
		return false;
	if (reissue_if_due(managers, warning) != 0)
		error_prefix(warning, "root's certificate cannot be renewed with the new issuer: ");
	return true;
}
