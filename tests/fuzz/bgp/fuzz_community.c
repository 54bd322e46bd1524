// Any text: a community has only digits and colons, and a standard one fits into 32 bits.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/model/routes/community.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct community c;
	char *text = strndup((const char *)data, size);
	if (community_parse(text, &c)) {
		REACHED("a community");
		CHECK(text[strspn(text, "0123456789:")] == '\0');
		CHECK(c.is_large || (c.parts[0] | c.parts[1]) <= UINT16_MAX);
	}
	free(text);
	return 0;
}
