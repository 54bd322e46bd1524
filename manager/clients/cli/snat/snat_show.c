#include "manager/clients/cli/snat/snat_show.h"

#include <inttypes.h>

#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/documents/json_values.h"

#define BUSIEST_SHOWN 20

// Keeps the rows in descending order.
static void insert_destination(json_t *rows, const json_t *dip, json_t *destination)
{
	const struct ip_addr addr = json_get_addr(destination, "address");
	const uint16_t port = (uint16_t)json_get_number(destination, "port"); // 0 of ICMP
	const uint64_t n_ports = json_get_number(destination, "ports");
	const uint64_t n_leased = json_get_number(json_object_get(dip, "agent"), "leased");
	size_t at = json_array_size(rows);
	while (at > 0 && json_get_number(json_array_get(rows, at - 1), "ports") < n_ports)
		at--;
	json_t *row = json_pack("{s:s, s:s, s:I, s:I}", "dip", json_get_text(dip, "dip"), "destination",
	                        member_name_of_addr(&addr, port), "of", (json_int_t)n_leased, "percent",
	                        (json_int_t)(n_leased == 0 ? 100 : n_ports * 100 / n_leased));
	json_object_update(row, destination);
	json_array_insert_new(rows, at, row);
	json_array_remove(rows, BUSIEST_SHOWN);
}

static void print_busiest(const json_t *dips)
{
	json_t *rows = json_array();
	for (size_t i = 0; i < json_array_size(dips); i++) {
		const json_t *busiest = json_object_get(json_object_get(json_array_get(dips, i), "agent"), "busiest");
		for (size_t k = 0; k < json_array_size(busiest); k++)
			insert_destination(rows, json_array_get(dips, i), json_array_get(busiest, k));
	}
	if (json_array_size(rows) > 0) {
		putchar('\n');
		table_print_rows("@DIP DESTINATION PROTOCOL <PORTS <OF <PERCENT", json_incref(rows));
	}
	json_decref(rows);
}

void snat_show_print(const json_t *usage)
{
	printf("vip          %s\n", member_name_of_field(usage, "vip"));
	printf("ports        %" PRIu64 "\n", json_get_number(usage, "ports"));
	printf("leased       %" PRIu64 " (%" PRIu64 " %%)\n", json_get_number(usage, "leased"),
	       json_get_number(usage, "leased_percent"));
	printf("quarantined  %" PRIu64 "\n", json_get_number(usage, "quarantined"));
	printf("free         %" PRIu64 "\n", json_get_number(usage, "free"));
	if (json_given(usage, "note") != NULL)
		printf("note         %s\n", member_names_in_field(usage, "note"));
	putchar('\n');
	table_print_rows(
		"@DIP HOST VM <LEASED <LIMIT <USED=agent.used <FLOWS=agent.flows <WAITING=agent.waiting <REFUSED=agent.refused",
		json_incref(json_object_get(usage, "dips")));
	print_busiest(json_object_get(usage, "dips"));
}
