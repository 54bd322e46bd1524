#include "common/tls/hello.h"

#include <string.h>

#define RECORD_HEADER_BYTES 5
#define RECORD_HANDSHAKE 22

// A length, and the name.
struct name {
	size_t n;
	const char *text;
};

static const struct name leader_name = { 14, "\15ananta/leader" };
static const struct name patient_name = { 13, "\14ananta/agent" };
static const struct name urgent_name = { 14, "\15ananta/urgent" };
static const struct name joining_name = { 12, "\13" HELLO_NEWCOMER_NAME };

const uint8_t hello_wait[HELLO_WAIT_BYTES] = { 20, 3, 3, 0, 1, 1 };

static bool has_name(const uint8_t *bytes, size_t n, const struct name *name)
{
	return memmem(bytes, n, name->text, name->n) != nullptr;
}

static bool is_whole(const uint8_t *bytes, size_t n)
{
	if (n > 0 && bytes[0] != RECORD_HANDSHAKE)
		return true;
	return n >= RECORD_HEADER_BYTES && n - RECORD_HEADER_BYTES >= (size_t)(bytes[3] << 8 | bytes[4]);
}

struct hello hello_read(const uint8_t *bytes, size_t n)
{
	return (struct hello){ .is_whole = is_whole(bytes, n),
		                   .seeks_leader = has_name(bytes, n, &leader_name),
		                   .is_patient = has_name(bytes, n, &patient_name),
		                   .is_urgent = has_name(bytes, n, &urgent_name),
		                   .is_newcomer = has_name(bytes, n, &joining_name) };
}

static size_t append_name(uint8_t *names, size_t n, const struct name *name)
{
	memcpy(names + n, name->text, name->n);
	return n + name->n;
}

size_t hello_write_names(const struct hello *hello, uint8_t *ret_names)
{
	size_t n = 0;
	if (hello->seeks_leader)
		n = append_name(ret_names, n, &leader_name);
	if (hello->is_patient)
		n = append_name(ret_names, n, &patient_name);
	if (hello->is_urgent)
		n = append_name(ret_names, n, &urgent_name);
	if (hello->is_newcomer)
		n = append_name(ret_names, n, &joining_name);
	return n;
}

size_t hello_count_waits(const uint8_t *bytes, size_t n)
{
	size_t at = 0;
	while (n - at >= HELLO_WAIT_BYTES && memcmp(bytes + at, hello_wait, HELLO_WAIT_BYTES) == 0)
		at += HELLO_WAIT_BYTES;
	return at;
}
