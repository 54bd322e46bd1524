// Any text as a ca.crt with a list of issuers. A list that is read must print a text that gives the same list.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/tls/issuer_list.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct issuer_list list;
	struct issuer_list again;
	char *text = strndup((const char *)data, size);
	if (issuer_list_parse(text, &list, NULL) == 0) {
		char *printed = issuer_list_format(&list, "");
		if (list.is_replacing)
			REACHED("a replacement");
		CHECK(issuer_list_parse(printed, &again, NULL) == 0);
		CHECK(issuer_list_generation(&list) == issuer_list_generation(&again));
		CHECK(strcmp(list.current.fingerprint, again.current.fingerprint) == 0);
		CHECK(strcmp(list.outgoing_ca, again.outgoing_ca) == 0);
		memory_free(printed);
	}
	free(text);
	return 0;
}
