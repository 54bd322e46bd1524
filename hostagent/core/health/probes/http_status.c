#include "hostagent/core/health/probes/http_status.h"

#include <stdbool.h>
#include <string.h>

#include "common/base/text.h"

size_t http_request_write(const struct probe_what *what, char request[HTTP_REQUEST_BYTES])
{
	char host[PROBE_AUTHORITY_BYTES];
	probe_what_authority(what, host);
	text_format(request, HTTP_REQUEST_BYTES,
	            "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: ananta-probe\r\nConnection: close\r\n\r\n", what->path,
	            host);
	return strlen(request);
}

// '#' is any digit, 'S' the first one of a status, '?' what may follow it.
static const char form[] = "HTTP/1.# S##?";

_Static_assert(sizeof form - 1 == HTTP_STATUS_BYTES, "the form of a status line");

static bool fits(char wanted, uint8_t byte)
{
	switch (wanted) {
	case '#': return byte >= '0' && byte <= '9';
	case 'S': return byte >= '1' && byte <= '5';
	case '?': return byte == ' ' || byte == '\r' || byte == '\n';
	default: return byte == (uint8_t)wanted;
	}
}

enum http_status_outcome http_status_parse(const uint8_t *bytes, size_t n, uint16_t *ret_status)
{
	for (size_t i = 0; i < n && i < HTTP_STATUS_BYTES; i++)
		if (!fits(form[i], bytes[i]))
			return HTTP_STATUS_NONE;
	if (n < HTTP_STATUS_BYTES)
		return HTTP_STATUS_MORE;
	const uint8_t *status = bytes + 9;
	*ret_status = (uint16_t)((status[0] - '0') * 100 + (status[1] - '0') * 10 + (status[2] - '0'));
	return HTTP_STATUS_FOUND;
}

enum http_status_outcome http_response_read(struct http_response *r, const struct probe_what *what,
                                            const uint8_t *bytes, size_t n, uint16_t *ret_status)
{
	for (size_t i = 0; i < n; i++) {
		if (!r->is_interim) {
			uint16_t status = 0;
			if (r->n_line < HTTP_STATUS_BYTES)
				r->line[r->n_line++] = bytes[i];
			const enum http_status_outcome outcome = http_status_parse(r->line, r->n_line, &status);
			if (outcome == HTTP_STATUS_NONE)
				return outcome;
			if (outcome == HTTP_STATUS_MORE)
				continue;
			if (status >= 200 || status == 101 || (status >= what->expect_min && status <= what->expect_max)) {
				*ret_status = status;
				return outcome;
			}
			r->is_interim = true;
		}
		if (bytes[i] == '\n' && r->is_line_empty)
			*r = (struct http_response){ 0 };
		else if (bytes[i] != '\r')
			r->is_line_empty = bytes[i] == '\n';
	}
	return HTTP_STATUS_MORE;
}

void http_status_append_check(const uint8_t *bytes, size_t n, char text[PROBE_OBJECTION_BYTES])
{
	static const char mark[] = "Check: ";
	const size_t start = HTTP_STATUS_BYTES + sizeof mark - 1;
	if (n <= start || memcmp(bytes + HTTP_STATUS_BYTES, mark, sizeof mark - 1) != 0)
		return;
	size_t end = start;
	while (end < n && bytes[end] >= ' ' && bytes[end] <= '~')
		end++;
	const size_t used = strlen(text);
	text_format(text + used, PROBE_OBJECTION_BYTES - used, ": %.*s", (int)(end - start), (const char *)bytes + start);
}
