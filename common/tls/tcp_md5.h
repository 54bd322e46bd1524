// The digest of a TCP MD5 signature (RFC 2385). It allocates nothing, so a worker may call it. Threads: any.
#pragma once

#include <stdint.h>

void tcp_md5_compute(const uint8_t *bytes, uint32_t n, const char *password, uint8_t ret_digest[16]);
