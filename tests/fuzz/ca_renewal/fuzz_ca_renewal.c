// Any text as a chain, a ca.crt and an offer of their renewal at once. A renewed chain needs no second renewal.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/tls/ca_renewal.h"
#include "tests/fuzz/reached.h"

enum { NOW_S = 3000000 }; // between the two ends of the certificates in the corpus

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size);
	char *chain = ca_renewal_update_chain(text, text, text, NOW_S);
	if (chain != NULL) {
		REACHED("a renewal");
		CHECK(ca_renewal_update_chain(chain, text, text, NOW_S) == NULL);
		memory_free(ca_renewal_update_authorities(text, chain, NOW_S));
	}
	memory_free(chain);
	free(text);
	return 0;
}
