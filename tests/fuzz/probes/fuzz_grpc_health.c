// Any bytes as the body of a health response, whole and in two pieces, and as the value of its headers.
#include <string.h>

#include "hostagent/core/health/probes/grpc_health.h"
#include "tests/fuzz/probes/objection.h"
#include "tests/fuzz/reached.h"

static bool judge(const struct grpc_health *h)
{
	char objection[PROBE_OBJECTION_BYTES] = "";
	bool is_healthy = grpc_health_evaluate(h, objection);
	check_objection(is_healthy, objection);
	return is_healthy;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct grpc_health whole = { .http_status = 200, .has_grpc_status = true };
	struct grpc_health pieces = whole;
	grpc_health_on_body(&whole, data, size);
	grpc_health_on_body(&pieces, data, size / 2);
	grpc_health_on_body(&pieces, data + size / 2, size - size / 2);
	CHECK(judge(&whole) == judge(&pieces));
	if (judge(&whole)) {
		REACHED("SERVING");
		CHECK(size >= 7 && size <= GRPC_HEALTH_BODY_BYTES);
	}
	grpc_health_on_header(&whole, (const uint8_t *)"grpc-status", strlen("grpc-status"), data, size);
	grpc_health_on_header(&pieces, (const uint8_t *)":status", strlen(":status"), data, size);
	CHECK(!judge(&whole) && !judge(&pieces)); // no body is a number
	return 0;
}
