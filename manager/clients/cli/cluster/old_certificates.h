// Decides whether personal certificates from before a restore stay valid. The question arises only if the managers
// have no copy of the lost site's revocations, because then nobody knows who was revoked after the backup.
#pragma once

#include "manager/clients/cli/shell/command.h"

// clang-format off
#define OPTION_OLD_CERTIFICATES \
	OPTION("--old-certificates", "keep|refuse", VALUE_TEXT, \
	       "whether the certificates of other operators and viewers stay valid after a restore. By default they do " \
	       "if the managers still have the site's revocations")
// clang-format on

enum old_certificates { OLD_CERTIFICATES_UNDECIDED, OLD_CERTIFICATES_KEEP, OLD_CERTIFICATES_REFUSE };

// Reads --old-certificates. Returns ERR_INVALID for an unknown word.
NODISCARD int old_certificates_read(const struct options *o, enum old_certificates *ret_choice, struct error *err);

// Asks on a terminal. Without one, or with --yes, the old certificates are refused.
enum old_certificates old_certificates_ask(const struct options *o);

// Carries the choice out before a backup of the site `site` is restored, and asks first if it is undecided and the
// managers lack that site's revocations. The caller's own certificate stays valid.
NODISCARD int old_certificates_settle(struct cli *cli, enum old_certificates choice, uint64_t site, struct error *err);
