// Checks a program's certificate, key and CAs for --check-config, before the program is started with them. A connection
// would report only the first fault, and only to its other end.
//
// Threads: any.
#pragma once

#include "common/tls/credentials.h"

#define CREDENTIALS_FAULTS_MAX 8

struct credentials_fault {
	bool is_warning; // the program can start, and is let in
	char text[ERROR_TEXT_BYTES]; // a sentence that begins with the file
};

struct credentials_faults {
	uint32_t n;
	struct credentials_fault items[CREDENTIALS_FAULTS_MAX];
};

// Lists the faults of the credentials in `dir` for the program that `owner` names. A missing directory is only a
// warning, since configurations are checked on other machines, too.
void credentials_check(const char *dir, const struct identity *owner, uint64_t now_s,
                       struct credentials_faults *ret_faults);
