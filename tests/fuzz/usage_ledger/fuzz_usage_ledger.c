// Any bytes as an agent's saved ledger of usage.
#include "common/base/check.h"
#include "common/base/scope.h"
#include "common/wire/usage.h"
#include "hostagent/core/traffic/usage_ledger.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	SCOPED(usage_ledger_fini) struct usage_ledger first = {};
	SCOPED(usage_ledger_fini) struct usage_ledger second = {};
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	struct error err = {};
	size_t n;
	if (usage_ledger_decode(data, size, &first, &err) != 0)
		return 0;
	usage_ledger_close_all(&first, &(struct usage_step){ .now_ms = 1 });
	if (first.closed.n > 0)
		REACHED("a closed row");
	CHECK(usage_ledger_encode(&first, &bytes, &n) == 0);
	CHECK(usage_ledger_decode(bytes, n, &second, &err) == 0);
	CHECK(second.n_meters == first.n_meters && second.closed.n == first.closed.n);
	return 0;
}
