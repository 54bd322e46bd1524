// Tells one boot of the machine from the next.
#pragma once

#include <stdio.h>
#include <string.h>

#include "common/base/hash.h"

// Returns a hash of the kernel's boot ID. Saved files contain this hash, so it must not change between releases.
static inline uint64_t boot_id_hash(void)
{
	char boot_id[64] = "";
	FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
	if (file != nullptr) {
		if (fgets(boot_id, sizeof boot_id, file) == nullptr)
			boot_id[0] = '\0';
		(void)fclose(file);
	}
	return hash_bytes(boot_id, strlen(boot_id), 1);
}
