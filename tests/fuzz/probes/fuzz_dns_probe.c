// Any bytes as the answer to a query with a name, and to one without.
#include <string.h>

#include "hostagent/core/health/probes/dns_probe.h"
#include "tests/fuzz/probes/objection.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	for (int has_name = 0; has_name < 2; has_name++) {
		uint8_t query[DNS_PROBE_BYTES];
		char objection[PROBE_OBJECTION_BYTES] = "";
		size_t n = dns_probe_write(has_name ? "www.example" : "", 0x7788, query);
		bool is_healthy = dns_probe_evaluate(query, n, data, size, objection);
		check_objection(is_healthy, objection);
		if (!is_healthy)
			continue;
		CHECK(size >= 12 && memcmp(data, query, 2) == 0 && data[2] >= 0x80);
		if (has_name) {
			REACHED("an answer for the name");
			CHECK(size >= n && (data[3] & 0x0f) == 0);
		} else {
			REACHED("an answer without a name");
		}
	}
	return 0;
}
