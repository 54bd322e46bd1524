#include "hostagent/core/health/probes/ntp_probe.h"

#include "common/base/bytes.h"
#include "common/base/text.h"

enum { AT_STRATUM = 1, AT_REFERENCE_ID = 12, AT_ORIGIN = 24, AT_TRANSMIT = 40 };
enum { VERSION = 4, MODE_CLIENT = 3, MODE_SERVER = 4, MODE_MASK = 7, LEAP_UNKNOWN = 3, STRATUM_MAX = 15 };

size_t ntp_probe_write(uint64_t nonce, uint8_t request[NTP_PROBE_BYTES])
{
	memset(request, 0, NTP_PROBE_BYTES);
	request[0] = VERSION << 3 | MODE_CLIENT;
	store64(request + AT_TRANSMIT, nonce | 1); // 0 means "no timestamp"
	return NTP_PROBE_BYTES;
}

// RFC 5905 section 7.4. Only capital letters get into a cause.
static bool has_kiss_code(const uint8_t *answer)
{
	for (int i = AT_REFERENCE_ID; i < AT_REFERENCE_ID + 4; i++)
		if (answer[i] < 'A' || answer[i] > 'Z')
			return false;
	return answer[AT_STRATUM] == 0;
}

bool ntp_probe_evaluate(const uint8_t request[NTP_PROBE_BYTES], const uint8_t *answer, size_t n,
                        char ret_reason[PROBE_OBJECTION_BYTES])
{
	if (n < NTP_PROBE_BYTES || (answer[0] & MODE_MASK) != MODE_SERVER)
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "the answer is not NTP");
	else if (load64(answer + AT_ORIGIN) != load64(request + AT_TRANSMIT))
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "the answer is for another request");
	else if (has_kiss_code(answer))
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "kiss code %.4s", (const char *)answer + AT_REFERENCE_ID);
	else if (answer[0] >> 6 == LEAP_UNKNOWN || answer[AT_STRATUM] == 0 || answer[AT_STRATUM] > STRATUM_MAX)
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "the server is not synchronized");
	else
		return true;
	return false;
}
