#include "hostagent/core/health/probes/dns_probe.h"

#include <stdcountof.h>

#include "common/base/bytes.h"
#include "common/base/text.h"

enum { AT_FLAGS = 2, AT_QDCOUNT = 4, HEADER_BYTES = 12 };
enum { FLAG_RESPONSE = 0x8000, FLAG_OPCODE = 0x7800, FLAG_RECURSE = 0x0100, FLAG_RCODE = 0x000f };
enum { TYPE_A = 1, TYPE_NS = 2, CLASS_IN = 1 };

size_t dns_probe_write(const char *name, uint16_t id, uint8_t query[DNS_PROBE_BYTES])
{
	memset(query, 0, HEADER_BYTES);
	store16(query, be16_from(id));
	store16(query + AT_FLAGS, be16_from(FLAG_RECURSE));
	store16(query + AT_QDCOUNT, be16_from(1));
	size_t n = HEADER_BYTES;
	for (const char *label = name; *label != '\0';) {
		size_t length = strcspn(label, ".");
		query[n++] = (uint8_t)length;
		memcpy(query + n, label, length);
		n += length;
		label += length + (label[length] == '.');
	}
	query[n++] = 0;
	store16(query + n, be16_from(name[0] != '\0' ? TYPE_A : TYPE_NS));
	store16(query + n + 2, be16_from(CLASS_IN));
	return n + 4;
}

static uint8_t lower_case(uint8_t c)
{
	return c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
}

// No length of a label, and no byte of our types and class, is a capital letter's code.
static bool repeats_query(const uint8_t *query, size_t n_query, const uint8_t *answer, size_t n)
{
	if (n < n_query || be16_to(load16(answer + AT_QDCOUNT)) != 1)
		return false;
	for (size_t i = HEADER_BYTES; i < n_query; i++)
		if (lower_case(answer[i]) != lower_case(query[i]))
			return false;
	return true;
}

bool dns_probe_evaluate(const uint8_t *query, size_t n_query, const uint8_t *answer, size_t n,
                        char ret_reason[PROBE_OBJECTION_BYTES])
{
	static const char *const rcodes[] = { "NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED" };
	const uint16_t flags = n >= HEADER_BYTES ? be16_to(load16(answer + AT_FLAGS)) : 0;
	const unsigned rcode = flags & FLAG_RCODE;
	const bool has_name = query[HEADER_BYTES] != 0;
	// A server may leave the question out of an error.
	if ((flags & (FLAG_RESPONSE | FLAG_OPCODE)) != FLAG_RESPONSE)
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "the answer is not DNS");
	else if (load16(answer) != load16(query) || (rcode == 0 && !repeats_query(query, n_query, answer, n)))
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "the answer is for another query");
	else if (rcode == 0 || !has_name)
		return true;
	else if (rcode < countof(rcodes))
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "%s", rcodes[rcode]);
	else
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "response code %u", rcode);
	return false;
}
