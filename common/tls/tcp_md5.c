#include "common/tls/tcp_md5.h"

#define OPENSSL_SUPPRESS_DEPRECATED // the EVP interface would allocate memory and load a provider
#include <openssl/md5.h>
#include <string.h>

void tcp_md5_compute(const uint8_t *bytes, uint32_t n, const char *password, uint8_t ret_digest[16])
{
	MD5_CTX md;
	MD5_Init(&md);
	MD5_Update(&md, bytes, n);
	MD5_Update(&md, password, strlen(password));
	MD5_Final(ret_digest, &md);
}
