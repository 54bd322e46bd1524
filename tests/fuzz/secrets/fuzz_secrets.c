// Any bytes as a configuration and as a log: a known password never gets through.
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "manager/clients/cli/bundle/secrets.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = size > 0 ? strndup((const char *)data, size) : strdup("");
	char *clean;
	size_t n;
	json_t *known = json_pack("{s:b}", "sesame", 1);
	FILE *out = open_memstream(&clean, &n);
	secrets_learn(known, text);
	secrets_write_redacted(known, text, out);
	fclose(out);
	CHECK(strstr(clean, "sesame") == NULL);
	json_decref(known);
	free(clean);
	free(text);
	return 0;
}
