// Any text as the saved ranks of a host's routes.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/saved_ranks.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct mono_time now = mono_from_us(1);
	struct host_routes first = { .restart_s = 30 };
	struct host_routes second = first;
	char *text = strndup((const char *)data, size);
	saved_ranks_restore(&first, text, 7, now);
	char *again = saved_ranks_format(&first, 7, now);
	CHECK((again != NULL) == (first.n > 0));
	if (again != NULL) {
		REACHED("a route");
		saved_ranks_restore(&second, again, 7, now);
		CHECK(second.n == first.n);
	}
	memory_free(again);
	host_routes_fini(&first);
	host_routes_fini(&second);
	free(text);
	return 0;
}
