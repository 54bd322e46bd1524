// Any text as the shape of a result gives a schema or an error, and leaks nothing.
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "manager/clients/api/table/shape_schema.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct error err = { 0 };
	char *text = strndup((const char *)data, size);
	json_t *names = json_pack("{s:s, s:s}", "A", "{a: string}", "Loop", "{...Loop}");
	json_t *schema = shape_schema(text, names, &err);
	CHECK((schema != NULL) == (err.code == 0));
	if (schema != NULL)
		REACHED("a shape");
	json_decref(schema);
	json_decref(names);
	free(text);
	return 0;
}
