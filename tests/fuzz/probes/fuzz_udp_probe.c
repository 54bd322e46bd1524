// Any text as `send` and `expect_data`, up to the first line break, and the rest as the answer: an echo satisfies such a probe.
#include <string.h>

#include "hostagent/core/health/probes/datagram_probe.h"
#include "tests/fuzz/probes/objection.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct probe_what what = { .type = PROBE_UDP };
	struct datagram_probe probe;
	char objection[PROBE_OBJECTION_BYTES] = "";
	size_t n = 0;
	for (; n < size && n < sizeof what.expect_data - 1 && data[n] != '\n'; n++)
		what.send[n] = what.expect_data[n] = (char)data[n];
	datagram_probe_init(&probe, &what, 0);
	CHECK(probe.n <= n && datagram_probe_judge(&probe, &what, probe.request, probe.n, objection));
	bool is_healthy = datagram_probe_judge(&probe, &what, data + n, size - n, objection);
	check_objection(is_healthy, objection);
	if (is_healthy && probe.n > 0) {
		REACHED("the expected bytes");
		CHECK(size - n >= probe.n);
	}
	return 0;
}
