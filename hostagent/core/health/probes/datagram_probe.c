#include "hostagent/core/health/probes/datagram_probe.h"

#include <string.h>

#include "common/base/text.h"
#include "hostagent/core/health/probes/dns_probe.h"
#include "hostagent/core/health/probes/ntp_probe.h"

static_assert(PROBE_SEND_BYTES >= DNS_PROBE_BYTES, "room for a query");
static_assert(PROBE_SEND_BYTES >= NTP_PROBE_BYTES, "room for a request");

// Managers have validated the text.
static size_t decode(const char *text, uint8_t *bytes)
{
	int n = probe_data_decode(text, bytes);
	return n > 0 ? (size_t)n : 0;
}

void datagram_probe_init(struct datagram_probe *d, const struct probe_what *what, uint64_t nonce)
{
	if (what->type == PROBE_DNS)
		d->n = dns_probe_write(what->name, (uint16_t)nonce, d->request);
	else if (what->type == PROBE_NTP)
		d->n = ntp_probe_write(nonce, d->request);
	else
		d->n = decode(what->send, d->request);
}

bool datagram_probe_judge(const struct datagram_probe *d, const struct probe_what *what, const uint8_t *answer,
                          size_t n, char ret_reason[PROBE_OBJECTION_BYTES])
{
	if (what->type == PROBE_DNS)
		return dns_probe_evaluate(d->request, d->n, answer, n, ret_reason);
	if (what->type == PROBE_NTP)
		return ntp_probe_evaluate(d->request, answer, n, ret_reason);
	uint8_t expected[PROBE_EXPECT_BYTES];
	size_t n_expected = decode(what->expect_data, expected);
	if (n_expected == 0 || memmem(answer, n, expected, n_expected) != nullptr)
		return true;
	text_format(ret_reason, PROBE_OBJECTION_BYTES, "the answer (%zu bytes) lacks expect_data", n);
	return false;
}
