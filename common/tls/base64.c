#include "common/tls/base64.h"

#include <openssl/evp.h>
#include <string.h>

void base64_encode(const char *text, char *to)
{
	(void)EVP_EncodeBlock((unsigned char *)to, (const unsigned char *)text, (int)strlen(text));
}

bool base64_decode(char *text)
{
	if (strchr(text, '-') != nullptr) // OpenSSL would take it for the end of a PEM block, and ignore the rest
		return false;
	EVP_ENCODE_CTX *context = EVP_ENCODE_CTX_new();
	if (context == nullptr)
		return false;
	unsigned char *bytes = (unsigned char *)text;
	int n = 0;
	int n_last = 0;
	EVP_DecodeInit(context);
	const bool is_valid = EVP_DecodeUpdate(context, bytes, &n, bytes, (int)strlen(text)) >= 0 &&
	                      EVP_DecodeFinal(context, bytes + n, &n_last) == 1;
	EVP_ENCODE_CTX_free(context);
	if (is_valid)
		text[n + n_last] = '\0';
	return is_valid;
}
