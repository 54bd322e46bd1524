#include "manager/clients/cli/explain/explain_view.h"

#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/documents/json_values.h"

static const char *format_end(const json_t *result, const char *addr_field, const char *port_field)
{
	const struct ip_addr addr = json_get_addr(result, addr_field);
	return member_name_of_addr(&addr, (uint16_t)json_get_number(result, port_field));
}

void explain_view_print(const json_t *result)
{
	const json_t *steps = json_object_get(result, "steps");
	printf("%s -> %s, %s\n\n", format_end(result, "source", "source_port"),
	       format_end(result, "destination", "destination_port"), json_get_text(result, "protocol"));
	for (size_t i = 0; i < json_array_size(steps); i++) {
		const json_t *lines = json_object_get(json_array_get(steps, i), "lines");
		for (size_t k = 0; k < json_array_size(lines); k++) {
			const json_t *line = json_array_get(lines, k);
			printf("%-9s %s\n", json_get_text(line, "topic"), member_names_in_field(line, "text"));
		}
	}
}
