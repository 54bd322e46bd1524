// Any bytes as the answer to a request for the time.
#include <string.h>

#include "hostagent/core/health/probes/ntp_probe.h"
#include "tests/fuzz/probes/objection.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t request[NTP_PROBE_BYTES];
	char objection[PROBE_OBJECTION_BYTES] = "";
	(void)ntp_probe_write(0x0101010101010101, request);
	bool is_healthy = ntp_probe_evaluate(request, data, size, objection);
	check_objection(is_healthy, objection);
	if (is_healthy) {
		REACHED("a synchronized server");
		CHECK(size >= NTP_PROBE_BYTES && memcmp(data + 24, request + 40, 8) == 0 && data[1] >= 1 && data[1] <= 15);
	}
	if (strstr(objection, "kiss") != NULL)
		REACHED("a kiss code");
	return 0;
}
