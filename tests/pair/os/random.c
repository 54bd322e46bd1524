#include "tests/pair/os/random.h"

#define OPENSSL_SUPPRESS_DEPRECATED // the successor of RAND_METHOD needs a whole provider
#include <openssl/rand.h>

#include "common/base/hash.h"
#include "tests/pair/os/interpose.h"

static uint64_t state;

uint64_t os_random(void)
{
	return hash_mix64(++state);
}

static int fill_randomly(unsigned char *bytes, int n)
{
	for (int i = 0; i < n; i++)
		bytes[i] = (unsigned char)os_random();
	return 1;
}

INTERPOSE(ssize_t, getrandom, void *bytes, size_t n, unsigned flags)
{
	fill_randomly(bytes, (int)n);
	return (ssize_t)n;
}

void os_random_seed(uint64_t seed)
{
	static const RAND_METHOD method = { .bytes = fill_randomly, .pseudorand = fill_randomly };
	state = hash_mix64(seed);
	OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
	RAND_set_rand_method(&method);
}
