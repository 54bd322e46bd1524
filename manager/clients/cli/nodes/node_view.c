#include "manager/clients/cli/nodes/node_view.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <string.h>

#include "common/model/conditions/conditions.h"
#include "manager/clients/cli/shell/kernel_view.h"
#include "manager/clients/documents/json_values.h"

#define ADDRESSES_BYTES (2 * IP_ADDR_TEXT_BYTES + 1)
#define HELD_SHOWN 16

static bool is_mux(const json_t *node)
{
	return json_object_get(node, "hosts_not_reached") != nullptr;
}

static bool has_answered(const json_t *node)
{
	return json_given(node, "packets") != nullptr;
}

// Formats the values of two fields as "first" or "first,second". `buf` must have ADDRESSES_BYTES.
static const char *join_fields(const json_t *node, const char *first, const char *second, char *buf)
{
	text_format(buf, ADDRESSES_BYTES, "%s%s%s", json_given(node, first) != nullptr ? json_get_text(node, first) : "-",
	            json_given(node, second) != nullptr ? "," : "", json_get_text(node, second));
	return buf;
}

// ---- lists ----

static bool is_behind(const json_t *node)
{
	const json_t *troubles = json_object_get(node, "troubles");
	for (size_t i = 0; i < json_array_size(troubles); i++)
		if (strcmp(json_get_text(json_array_get(troubles, i), "what"), fault_rows[TROUBLE_MUX_BEHIND].word) == 0)
			return true;
	return false;
}

void node_view_add_row(struct table *t, json_t *node)
{
	char text[ADDRESSES_BYTES];
	const json_t *sessions = json_object_get(node, "bgp");
	size_t n_up = 0;
	for (size_t i = 0; i < json_array_size(sessions); i++)
		n_up += json_get_flag(json_array_get(sessions, i), "up");
	if (json_array_size(sessions) > 0)
		json_object_set_new(node, "bgp", json_sprintf("%zu/%zu", n_up, json_array_size(sessions)));
	json_object_set_new(node, "address", json_string(join_fields(node, "address", "address6", text)));
	json_object_set_new(
		node, "state",
		json_sprintf("%s%s", join_fields(node, "state", "drain", text), is_behind(node) ? ",behind" : ""));
	if (!has_answered(node))
		json_object_del(node, "version");
	table_add_row(t, node);
}

// ---- one node ----

static void print_each(const json_t *list, const char *before, const char *after)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		printf("%s%s%s", before, json_string_value(json_array_get(list, i)), after);
}

static void print_outside(const json_t *outside)
{
	if (outside == nullptr)
		return;
	fputs("outside  ", stdout);
	print_each(json_object_get(outside, "addresses"), "", ", ");
	printf("%" PRIu64 " blocks of %" PRIu64 " ports each; %" PRIu64 " DIPs have one, %" PRIu64 " none\n",
	       json_get_number(outside, "blocks"), json_get_number(outside, "ports_per_dip"),
	       json_get_number(outside, "dips_with_block"), json_get_number(outside, "dips_without_block"));
}

static void print_segment(const json_t *segment)
{
	const json_t *held = json_object_get(segment, "held");
	const uint64_t n_vips = json_get_number(segment, "vips");
	const uint64_t n_held = json_get_number(segment, "vips_held");
	if (n_vips == 0)
		return;
	printf("segment  holds %" PRIu64 " of %" PRIu64 " VIP%s", n_held, n_vips, n_vips == 1 ? "" : "s");
	for (size_t i = 0; i < json_array_size(held) && i < HELD_SHOWN; i++)
		printf("%s %s", i == 0 ? ":" : ",", json_string_value(json_array_get(held, i)));
	puts(n_held > HELD_SHOWN ? ", ..." : "");
	print_each(json_object_get(segment, "unheard"), "         exchanges no hellos with ", "\n");
	if (json_array_size(json_object_get(segment, "unheard")) == ANNOUNCE_UNHEARD_MAX)
		puts("         (any further such muxes are not listed)");
}

static void print_mux_facts(const json_t *mux)
{
	const json_t *sources = json_object_get(mux, "encap_sources");
	printf("lag      %" PRIu64 "\n", json_get_number(mux, "lag"));
	if (json_array_size(sources) > 0) {
		fputs("sources ", stdout);
		print_each(sources, " ", "");
		puts(json_get_number(json_object_get(mux, "counters"), "encap_sources") > 0 ? "" : " (not in use)");
	}
	if (json_given(mux, "spreading") != nullptr)
		printf("spreads  %s\n", json_get_text(json_given(mux, "spreading"), "text"));
	if (json_get_number(json_object_get(mux, "counters"), "xdp") > 0)
		puts("xdp      in use");
	print_segment(json_object_get(mux, "segment"));
}

static void print_section(const char *titles, json_t *rows)
{
	if (json_array_size(rows) == 0)
		return;
	table_print_rows(titles, json_incref(rows));
	putchar('\n');
}

// Prints the counters of a mux's workers as a table. A mux with a single worker has no such counters.
static void print_workers(const json_t *counters)
{
	static const char *const columns[] = {
		"worker_rx_packets", "worker_forwarded_packets", "worker_handed_over_packets", "worker_dropped_packets",
		"worker_pins",       "worker_overloaded"
	};
	struct table *t = table_create("WORKER <RX <FORWARDED <HANDED-OVER <DROPPED <PINS <OVERLOADED");
	uint32_t n = 0;
	for (;; n++) {
		struct counter c = { .name = "worker_rx_packets" };
		text_format(c.label, sizeof c.label, "%u", n);
		if (json_object_get(counters, COUNTER_TEXT(&c)) == nullptr)
			break;
		table_add_u64(t, n);
		for (size_t i = 0; i < countof(columns); i++) {
			text_copy(c.name, sizeof c.name, columns[i]);
			table_add_u64(t, json_get_number(counters, COUNTER_TEXT(&c)));
		}
	}
	if (n > 0) {
		table_print(t, stdout);
		putchar('\n');
	}
	table_destroy(t);
}

static void print_counters(json_t *counters)
{
	struct table *t = table_create("~COUNTER <VALUE");
	for (void *at = json_object_iter(counters); at != nullptr; at = json_object_iter_next(counters, at)) {
		struct counter c = {};
		counter_parse(json_object_iter_key(at), &c);
		const char *label = counter_label_name(&c);
		if (label != nullptr && (strcmp(label, "worker") == 0 || strcmp(c.name, "interface_on_worker") == 0))
			continue;
		table_add(t, json_object_iter_key(at));
		table_add_u64(t, (uint64_t)json_integer_value(json_object_iter_value(at)));
	}
	table_print(t, stdout);
	table_destroy(t);
}

static void print_prefix_usage(const json_t *list)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *usage = json_array_get(list, i);
		const uint64_t n_free = json_get_number(usage, "free");
		printf("vms      %s: %" PRIu64 " addresses used, ", json_get_text(usage, "prefix"),
		       json_get_number(usage, "used"));
		if (n_free > UINT32_MAX)
			puts("billions free");
		else
			printf("%" PRIu64 " free\n", n_free);
	}
}

void node_view_print(const json_t *node)
{
	char text[ADDRESSES_BYTES];
	const char *name = json_get_text(node, "name");
	const char *since = json_get_text(node, "drained_since");
	printf("name     %s\naddress  %s\nstate    %s\n", name, join_fields(node, "address", "address6", text),
	       json_get_text(node, "state"));
	if (json_get_flag(node, "shared"))
		printf("uplink   shared with the machine%s\n", is_mux(node) ? "" : ", whose own addresses are DIPs");
	if (since[0] != '\0' && is_mux(node))
		printf("drained  since %s\n", since);
	else if (since[0] != '\0')
		printf("drain    %s since %s; `anantactl host undrain %s` ends it\n", json_get_text(node, "drain"), since,
		       name);
	if (json_get_text(node, "reach_text")[0] != '\0')
		printf("reach    %s\n", json_get_text(node, "reach_text"));
	print_outside(json_given(node, "outside"));
	print_each(json_object_get(node, "added_prefixes"), "prefix   ", " (added)\n");
	print_prefix_usage(json_object_get(node, "prefix_usage"));
	if (!has_answered(node))
		return;
	printf("version  %" PRIu64 "\n", json_get_number(node, "version"));
	if (is_mux(node))
		print_mux_facts(node);
	kernel_view_print(stdout, json_object_get(node, "kernel"), nullptr);
	printf("program  %s\n\n", json_get_text(node, "program_version"));
	print_section("TROUBLE=what SINCE ~ABOUT=object ~CAUSE", json_object_get(node, "troubles"));
	print_section(
		"UPLINK=name DRIVER MODE LINK <MBIT/S=speed_mbps <MTU IPV4 IPV6 <MISSED=rx_missed <DROPPED=rx_dropped "
		"<DAMAGED=rx_errors <UNSENT=tx_errors",
		json_object_get(node, "uplinks"));
	print_section("GATEWAY=address FAMILY ~LINK USED STATE ~CAUSE", json_object_get(node, "gateways"));
	print_section("BGP-ROUTER=router STATE SINCE BFD LAST-ERROR", json_object_get(node, "bgp"));
	if (is_mux(node))
		print_workers(json_object_get(node, "counters"));
	print_section("WORKER <BUSY%=busy_percent <FLOWS <UPLINK-RX=rx_packets <DIP-PACKETS=vm_packets "
	              "<HANDED-OVER=handed_over_packets INTERFACES",
	              json_object_get(node, "workers"));
	print_section("HOST-NOT-REACHED=host IPV4 IPV6", json_object_get(node, "hosts_not_reached"));
	print_counters(json_object_get(node, "counters"));
}
