#include "manager/clients/cli/shell/root_certificate.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/tls/issuer.h"
#include "manager/clients/cli/shell/context.h"

#define OPERATOR_DIR CONTEXT_MACHINE_DIR "/operator-tls"
#define MANAGER_DIR CONTEXT_MACHINE_DIR "/manager-tls"

// 0: the text is missing or damaged.
static uint64_t generation_of(const char *authorities)
{
	struct issuer_list list;
	if (authorities == nullptr || issuer_list_parse(authorities, &list, nullptr) != 0)
		return 0;
	return issuer_list_generation(&list);
}

// After the renewal of an expired CA, the issuer is valid again, and root's certificate is not.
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
static int reissue(const char *authorities, struct error *err)
{
	static const struct issuer issuer = { .dir = CONTEXT_MACHINE_DIR "/issuer", .life_s = 3650 * 86400u };
	struct credentials *own = nullptr;
	const int lock = open(OPERATOR_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (lock >= 0)
		(void)flock(lock, LOCK_EX);
	int code = credentials_load(OPERATOR_DIR, &own, err);
	if (code == 0 && is_due(&issuer, own, authorities))
		code = issuer_reissue(&issuer, own, authorities, (uint64_t)time(nullptr), err);
	credentials_unref(own);
	if (lock >= 0)
		close(lock);
	return code;
}

bool root_certificate_refresh(const char *tls_dir, struct error *warning)
{
	struct error err = {};
	char *present = nullptr;
	char *managers = nullptr;
	const bool may_be_behind =
		strcmp(tls_dir, OPERATOR_DIR) == 0 && credentials_read_text(OPERATOR_DIR, "ca.crt", &present, &err) == 0 &&
		credentials_read_text(MANAGER_DIR, "ca.crt", &managers, &err) == 0 && strcmp(present, managers) != 0;
	if (may_be_behind && reissue(managers, warning) != 0)
		error_prefix(warning, "root's certificate cannot be renewed with the new issuer: ");
	memory_free(present);
	memory_free(managers);
	return may_be_behind;
}
