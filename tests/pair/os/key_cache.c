// OpenSSL 3.0 takes longer to decode a certificate or a key than for a handshake, so each is decoded only once.
#include <openssl/pem.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "tests/pair/os/interpose.h"

enum { DECODED_MAX = 128 };

static void **find_decoded(const void *bytes, long n)
{
	static uint64_t hashes[DECODED_MAX];
	static void *objects[DECODED_MAX];
	const uint64_t hash = hash_bytes(bytes, (size_t)n, 1);
	int i = 0;
	while (objects[i] != NULL && hashes[i] != hash)
		CHECK(++i < DECODED_MAX);
	hashes[i] = hash;
	return &objects[i];
}

INTERPOSE(X509 *, d2i_X509, X509 **place, const unsigned char **bytes, long n)
{
	void **x = find_decoded(*bytes, n);
	if (*x == NULL)
		*x = REAL(d2i_X509)(NULL, &(const unsigned char *){ *bytes }, n);
	CHECK(*x != NULL && X509_up_ref(*x) == 1);
	*bytes += n;
	if (place != NULL) {
		X509_free(*place);
		*place = *x;
	}
	return *x;
}

INTERPOSE(X509 *, PEM_read_bio_X509, BIO *bio)
{
	return PEM_ASN1_read_bio((d2i_of_void *)os_d2i_X509, PEM_STRING_X509, bio, NULL, NULL, NULL);
}

INTERPOSE(EVP_PKEY *, PEM_read_bio_PrivateKey, BIO *bio)
{
	char *text;
	const long n = BIO_get_mem_data(bio, &text);
	void **key = find_decoded(text, n);
	if (*key == NULL)
		*key = REAL(PEM_read_bio_PrivateKey)(bio, NULL, NULL, NULL);
	CHECK(*key != NULL && EVP_PKEY_up_ref(*key) == 1);
	return *key;
}
