#include "manager/cli/views/explain_view.h"

#include "manager/api/explain/explain_packet.h"

static const char *format_end(const json_t *result, const char *addr_field, const char *port_field, char *buf)
{
	const struct ip_addr addr = json_get_addr(result, addr_field);
	return explain_place_format(&addr, (uint16_t)json_get_number(result, port_field), buf);
}

void explain_view_print(const json_t *result)
{
	char src[IP_ENDPOINT_TEXT_BYTES];
	char dst[IP_ENDPOINT_TEXT_BYTES];
	const json_t *steps = json_object_get(result, "steps");
	printf("%s -> %s, %s\n\n", format_end(result, "source", "source_port", src),
	       format_end(result, "destination", "destination_port", dst), json_get_text(result, "protocol"));
	for (size_t i = 0; i < json_array_size(steps); i++) {
		const json_t *lines = json_object_get(json_array_get(steps, i), "lines");
		for (size_t k = 0; k < json_array_size(lines); k++) {
			const json_t *line = json_array_get(lines, k);
			printf("%-9s %s\n", json_get_text(line, "topic"), json_get_text(line, "text"));
		}
	}
}
