#include "hostagent/core/health/probes/grpc_health.h"

#include <stdcountof.h>

#include "common/base/bytes.h"
#include "common/base/text.h"

#define PREFIX_BYTES 5
#define NOT_A_NUMBER UINT16_MAX

enum { WIRE_VARINT = 0, WIRE_64 = 1, WIRE_BYTES = 2, WIRE_32 = 5, WIRE_MASK = 7, FIELD_ONE = 1 << 3 };
enum { GRPC_OK = 0, GRPC_NOT_FOUND = 5, GRPC_UNIMPLEMENTED = 12 };
enum { SERVING = 1 };

static_assert(PROBE_SERVICE_BYTES <= 128, "the name's length is a varint of one byte");

size_t grpc_health_write(const char *service, uint8_t body[GRPC_HEALTH_REQUEST_BYTES])
{
	size_t n = PREFIX_BYTES;
	if (service[0] != '\0') {
		body[n++] = FIELD_ONE | WIRE_BYTES;
		body[n++] = (uint8_t)strlen(service);
		for (const char *c = service; *c != '\0'; c++)
			body[n++] = (uint8_t)*c;
	}
	body[0] = 0;
	store32(body + 1, be32_from((uint32_t)(n - PREFIX_BYTES)));
	return n;
}

// Parses a number of one to three digits. Returns NOT_A_NUMBER for any other text.
static uint16_t read_number(const uint8_t *digits, size_t n)
{
	uint16_t number = 0;
	if (n == 0 || n > 3)
		return NOT_A_NUMBER;
	for (size_t i = 0; i < n; i++) {
		if (digits[i] < '0' || digits[i] > '9')
			return NOT_A_NUMBER;
		number = (uint16_t)(number * 10 + (digits[i] - '0'));
	}
	return number;
}

static bool is_named(const uint8_t *name, size_t n, const char *wanted)
{
	return n == strlen(wanted) && memcmp(name, wanted, n) == 0;
}

void grpc_health_on_header(struct grpc_health *h, const uint8_t *name, size_t n_name, const uint8_t *value,
                           size_t n_value)
{
	if (is_named(name, n_name, ":status")) {
		h->http_status = read_number(value, n_value);
	} else if (is_named(name, n_name, "grpc-status")) {
		h->grpc_status = read_number(value, n_value);
		h->has_grpc_status = h->grpc_status != NOT_A_NUMBER;
	}
}

void grpc_health_on_body(struct grpc_health *h, const uint8_t *bytes, size_t n)
{
	h->is_too_long |= n > sizeof h->body - h->n_body;
	if (h->is_too_long || n == 0)
		return;
	memcpy(h->body + h->n_body, bytes, n);
	h->n_body += n;
}

static bool read_varint(const struct grpc_health *h, size_t *at, uint64_t *ret_value)
{
	*ret_value = 0;
	for (unsigned shift = 0; shift < 64 && *at < h->n_body; shift += 7) {
		uint8_t byte = h->body[(*at)++];
		*ret_value |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80)
			return true;
	}
	return false;
}

// Reads the serving status. Returns false unless the body is one whole, uncompressed message. Fields that a later
// version of the protocol adds are skipped.
static bool read_status(const struct grpc_health *h, uint64_t *ret_status)
{
	*ret_status = 0;
	if (h->is_too_long || h->n_body < PREFIX_BYTES || h->body[0] != 0 ||
	    be32_to(load32(h->body + 1)) != h->n_body - PREFIX_BYTES)
		return false;
	for (size_t at = PREFIX_BYTES; at < h->n_body;) {
		uint64_t key;
		uint64_t value;
		uint64_t n_skipped = 0;
		if (!read_varint(h, &at, &key))
			return false;
		switch (key & WIRE_MASK) {
		case WIRE_VARINT:
			if (!read_varint(h, &at, key == FIELD_ONE ? ret_status : &value))
				return false;
			break;
		case WIRE_BYTES:
			if (!read_varint(h, &at, &n_skipped))
				return false;
			break;
		case WIRE_64: n_skipped = 8; break;
		case WIRE_32: n_skipped = 4; break;
		default: return false;
		}
		if (n_skipped > h->n_body - at)
			return false;
		at += n_skipped;
	}
	return true;
}

bool grpc_health_evaluate(const struct grpc_health *h, char ret_reason[PROBE_OBJECTION_BYTES])
{
	static const char *const statuses[] = { "UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN" };
	uint64_t status;
	if (h->http_status != 200)
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "HTTP status %u", h->http_status);
	else if (!h->has_grpc_status)
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "the answer is not gRPC");
	else if (h->grpc_status == GRPC_NOT_FOUND)
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "the server does not know this service");
	else if (h->grpc_status == GRPC_UNIMPLEMENTED)
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "the server has no health service");
	else if (h->grpc_status != GRPC_OK)
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "grpc-status %u", h->grpc_status);
	else if (!read_status(h, &status))
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "the health response is malformed");
	else if (status == SERVING)
		return true;
	else
		text_format(ret_reason, PROBE_OBJECTION_BYTES, "%s", statuses[status < countof(statuses) ? status : 0]);
	return false;
}
