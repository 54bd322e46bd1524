// The part of program.h that needs OpenSSL. It lies apart, so that a program without TLS does not load that library.
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/io/os/log.h"
#include "common/io/os/program.h"
#include "common/tls/credentials_check.h"

int program_check_credentials(const char *name, const char *tls_dir, enum identity_role role, const char *owner)
{
	struct credentials_faults faults;
	struct identity identity = { .role = role };
	int status = EXIT_SUCCESS;
	text_copy(identity.name, sizeof identity.name, owner);
	credentials_check(tls_dir, &identity, (uint64_t)time(nullptr), &faults);
	for (uint32_t i = 0; i < faults.n; i++) {
		const struct credentials_fault *fault = &faults.items[i];
		fprintf(stderr, "%s%s: %s%s\n", log_priority(fault->is_warning ? LOG_WARN : LOG_ERROR), name,
		        fault->is_warning ? "warning: " : "", fault->text);
		status = fault->is_warning ? status : EXIT_FAILURE;
	}
	return status;
}
