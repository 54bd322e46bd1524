// Any bytes as the answer of a BIRD: every session that is read has a router, texts end, and there is an explanation for each that is down.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/model/routes/bird_sessions.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const struct bgp_session *s)
{
	char why[64];
	CHECK(!ip_addr_is_unspecified(&s->router));
	CHECK(memchr(s->state, '\0', sizeof s->state) != NULL && memchr(s->error, '\0', sizeof s->error) != NULL);
	for (const char *c = s->notification; *c != '\0'; c++)
		CHECK(*c >= ' ' && *c <= '~' && *c != '"');
	CHECK(s->is_up || bgp_session_explain(s, why, sizeof why)[0] != '\0');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bird_sessions b;
	bird_sessions_begin(&b);
	while (size > 0) {
		const uint8_t *end = memchr(data, '\n', size);
		const size_t n = end != NULL ? (size_t)(end - data) : size;
		char *line = malloc(n + 1); // exactly as large, so that ASan sees any byte beyond
		memcpy(line, data, n);
		line[n] = '\0';
		bird_sessions_take(&b, line);
		free(line);
		data += n + (end != NULL);
		size -= n + (end != NULL);
	}
	CHECK(b.n <= BGP_SESSIONS_MAX);
	for (uint32_t i = 0; i < b.n && bird_sessions_are_whole(&b); i++)
		check(&b.items[i]);
	return 0;
}
