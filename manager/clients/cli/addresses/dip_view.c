#include "manager/clients/cli/addresses/dip_view.h"

#include <string.h>

#include "common/model/networks/network.h"
#include "manager/clients/cli/shell/member_names.h"
#include "manager/clients/documents/json_values.h"

#define VIPS_CUT_BYTES 45 // no further VIP is added to a longer list
#define VIPS_TEXT_BYTES (VIPS_CUT_BYTES + MEMBER_TEXT_BYTES + sizeof ",,...")

// Appends to a list that is cut with "..." where it would be long.
static void append_text(char *buf, const char *text)
{
	size_t used = strlen(buf);
	if (used <= VIPS_CUT_BYTES)
		text_format(buf + used, VIPS_TEXT_BYTES - used, "%s%s", used == 0 ? "" : ",", member_name_of(text));
	else if (strstr(buf, ",...") == nullptr)
		text_format(buf + used, VIPS_TEXT_BYTES - used, ",...");
}

static json_t *format_vips(const json_t *vips)
{
	char text[VIPS_TEXT_BYTES] = "";
	for (size_t i = 0; i < json_array_size(vips); i++)
		append_text(text, json_string_value(json_array_get(vips, i)));
	return json_string(text);
}

// The VIPs that the DIP is drained of: "all", or their addresses.
static json_t *format_drains(const json_t *drains)
{
	char text[VIPS_TEXT_BYTES] = "";
	for (size_t i = 0; i < json_array_size(drains); i++) {
		const char *vip = json_string_value(json_object_get(json_array_get(drains, i), "vip"));
		if (vip == nullptr)
			return json_string("all");
		append_text(text, vip);
	}
	return json_string(text);
}

// "host1", "host1 -> host2" while it is expected there, or "host2 (by host1)" while its packets may come that way.
static json_t *format_host(const char *host, const json_t *move)
{
	if (json_given(move, "to") != nullptr)
		return json_sprintf("%s -> %s", host, json_get_text(move, "to"));
	return json_given(move, "by") != nullptr ? json_sprintf("%s (by %s)", host, json_get_text(move, "by"))
	                                         : json_string(host);
}

struct table *dip_view_create_table(void)
{
	return table_create("@DIP ?@VIA ?LOCATOR HOST ?VM INTERFACE MAC STATE <FLOWS VIPS DRAINED ~HEALTH=health_text");
}

bool dip_view_is_server(const json_t *row)
{
	return json_given(row, "vm") != nullptr && json_equal(json_object_get(row, "vm"), json_object_get(row, "host"));
}

void dip_view_add_row(struct table *t, json_t *address)
{
	if (dip_view_is_server(address))
		json_object_del(address, "vm");
	if (json_given(address, "between") != nullptr) {
		const char *note = json_given(address, "claimed_by") != nullptr ? "shared" : "unclaimed";
		json_object_set_new(address, "vm", json_sprintf("%s (%s)", json_get_text(address, "vm"), note));
	}
	json_object_set_new(address, "vips", format_vips(json_object_get(address, "vips")));
	json_object_set_new(address, "drained", format_drains(json_object_get(address, "drains")));
	json_object_set_new(address, "host", format_host(json_get_text(address, "host"), json_object_get(address, "move")));
	table_add_row(t, address);
}

static const char *format_item(const char *field, const json_t *item)
{
	const bool is_address =
		strcmp(field, "dip") == 0 || strcmp(field, "between") == 0 || strcmp(field, "claimed_by") == 0;
	return is_address ? member_name_of(json_string_value(item)) : json_string_value(item);
}

static void print_line(const char *name, const json_t *value)
{
	printf("%-11s ", name);
	for (size_t i = 0; i < json_array_size(value); i++)
		printf("%s%s", i > 0 ? ", " : "", format_item(name, json_array_get(value, i)));
	if (json_is_integer(value))
		printf("%lld\n", json_integer_value(value));
	else
		puts(json_is_string(value) ? format_item(name, value) : json_array_size(value) > 0 ? "" : "-");
}

// Adds the meaning of a VM's default firewall, and the way to change it.
static void explain_firewall(json_t *details)
{
	const char *dip = member_name_of_field(details, "dip");
	if (strcmp(json_get_text(details, "firewall"), "closed") == 0)
		json_object_set_new(
			details, "firewall",
			json_sprintf("closed, as by default: it admits only its tenant and the ports that its VIPs publish. "
		                 "Open it with a security group, or with `anantactl dip set %s --firewall open`",
		                 dip));
	else if (json_given(details, "firewall") != nullptr)
		json_object_set_new(
			details, "firewall",
			json_sprintf("open: it admits everybody. `anantactl dip set %s --firewall closed` closes it", dip));
}

void dip_view_print(json_t *details)
{
	explain_firewall(details);
	json_t *refusals = json_object_get(details, "refused");
	if (dip_view_is_server(details))
		json_object_del(details, "vm");
	for (void *at = json_object_iter(details); at != nullptr; at = json_object_iter_next(details, at))
		if (strcmp(json_object_iter_key(at), "refused") != 0)
			print_line(json_object_iter_key(at), json_object_iter_value(at));
	if (json_array_size(refusals) > 0) {
		puts("\nrefused last:");
		table_print_rows("<AGE-S DIRECTION @REMOTE PROTOCOL <PORT <PACKETS REASON", json_incref(refusals));
	} else {
		printf("%-11s %s\n", "refused", json_is_null(refusals) ? "not known: the host does not answer" : "nothing");
	}
}
