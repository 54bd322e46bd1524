// The objects of events and troubles, between their released texts and their values.
#include "common/model/conditions/conditions.h"
#include "common/model/event_object.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/trouble.h"
#include "tests/support/suite.h"

#define NAME_61 "a123456789b123456789c123456789d123456789e123456789f123456789g"

// Its kind, and the fields that are not zero.
static const char *describe(struct event_object o)
{
	static const char *const kinds[] = { "none", "address", "node", "qualified", "entry", "vip", "gateway" };
	static char text[256];
	char addr[IP_ADDR_TEXT_BYTES];
#define ADD(...) (void)text_format(text + strlen(text), sizeof text - strlen(text), __VA_ARGS__)
	(void)text_copy(text, sizeof text, kinds[o.kind]);
	if (!ip_addr_is_unspecified(&o.addr))
		ADD(" addr=%s", ip_addr_format(&o.addr, addr));
	if (o.protocol != 0 || o.port != 0)
		ADD(" protocol=%u port=%u", o.protocol, o.port);
	if (o.entry_idx != 0)
		ADD(" index=%llu", (unsigned long long)o.entry_idx);
	if (o.tenant[0] != '\0')
		ADD(" tenant=%s", o.tenant);
	if (o.name[0] != '\0')
		ADD(" name=%s", o.name);
	return text;
}

struct row {
	const char *what;
	const char *object;
	const char *want;
};

static struct cluster_event make_event(const struct row *row)
{
	struct cluster_event e = { 0 };
	ck_assert(text_copy(e.what, sizeof e.what, row->what) && text_copy(e.object, sizeof e.object, row->object));
	return e;
}

static void check_row(const struct row *row, struct event_object o)
{
	const char *got = describe(o);
	ck_assert_msg(strcmp(got, row->want) == 0, "%s \"%s\": %s", row->what, row->object, got);
}

static void check_events(const struct row *rows, size_t n)
{
	char text[NAME_BYTES];
	for (const struct row *row = rows; row < rows + n; row++) {
		const struct cluster_event e = make_event(row);
		const struct event_object o = event_object_of(&e);
		check_row(row, o);
		ck_assert_str_eq(event_object_format(&o, text), o.kind != EVENT_OBJECT_NONE ? row->object : "");
	}
}

START_TEST(released_objects_are_decoded_and_formatted_as_they_were)
{
	static const struct row rows[] = {
		{ "vip-applied", "203.0.113.10", "address addr=203.0.113.10" },
		{ "dip-unhealthy", "2001:db8::1", "address addr=2001:db8::1" },
		{ "all-down", "203.0.113.10 tcp 80", "address addr=203.0.113.10 protocol=6 port=80" },
		{ "clients-failing", "2001:db8::1 udp 53", "address addr=2001:db8::1 protocol=17 port=53" },
		{ "clients-failing", "203.0.113.10", "address addr=203.0.113.10" },
		{ "protection-removed", "203.0.113.10", "address addr=203.0.113.10" },
		{ "group-applied", "shop/db", "qualified tenant=shop name=db" },
		{ "network-deleted", "shop/prod", "qualified tenant=shop name=prod" },
		{ "group-applied", NAME_61 "/d", "qualified tenant=" NAME_61 " name=d" },
		{ "group-applied", NAME_61 "x/", "qualified tenant=" NAME_61 "x" },
		{ "group-applied", NAME_61 "xy", "qualified tenant=" NAME_61 "xy" },
		{ "host-gone", "host1", "node name=host1" },
		{ "bgp-down", "mux1", "node name=mux1" },
		{ "bgp-down-over", "mux1", "node name=mux1" },
		{ "entry-passed-over", "entry 214", "entry index=214" },
	};
	check_events(rows, sizeof rows / sizeof *rows);
}
END_TEST

START_TEST(a_name_is_never_taken_for_an_address)
{
	static const struct row rows[] = {
		{ "host-joined", "203.0.113.10", "node name=203.0.113.10" },
		{ "mux-down", "203.0.113.10", "node name=203.0.113.10" },
		{ "snat-exhausted", "203.0.113.10", "node name=203.0.113.10" },
		{ "group-deleted", "203.0.113.10/24", "qualified tenant=203.0.113.10 name=24" },
		{ "protection-removed", "203.0.113.10/db", "none" },
		{ "certificate-ends", "203.0.113.10", "none" },
	};
	check_events(rows, sizeof rows / sizeof *rows);
}
END_TEST

START_TEST(an_object_that_does_not_fit_its_event_is_not_decoded)
{
	static const struct row rows[] = {
		{ "of-a-newer-program", "203.0.113.10", "none" },
		{ "vip-applied", "", "none" },
		{ "vip-applied", "shop/db", "none" },
		{ "vip-applied", "203.0.113.10/32", "none" },
		{ "dip-detached", "10.0.0.5%prod@shop", "none" },
		{ "all-down", "203.0.113.10 tcp", "none" },
		{ "all-down", "203.0.113.10 tcp 65536", "none" },
		{ "all-down", "203.0.113.10 tcp 80 81", "none" },
		{ "group-applied", "shop", "none" },
		{ "group-applied", "shop/", "none" },
		{ "group-applied", "/db", "none" },
		{ "group-applied", "shop/db/x", "none" },
		{ "group-applied", "shop x/db", "none" },
		{ "host-gone", "shop/db", "none" },
		{ "entry-passed-over", "214", "none" },
		{ "entry-passed-over", "entry -1", "none" },
	};
	check_events(rows, sizeof rows / sizeof *rows);
}
END_TEST

START_TEST(the_word_of_a_trouble_decides_how_its_object_is_read)
{
	static const struct row rows[] = {
		{ "vip-conflict", "vip 203.0.113.10", "vip addr=203.0.113.10" },
		{ "vip-overlap", "vip 2001:db8::1", "vip addr=2001:db8::1" },
		{ "no-gateway", "gateway fe80::9", "gateway addr=fe80::9" },
		{ "snat-exhausted", "10.1.1.11", "address addr=10.1.1.11" },
		{ "vip-conflict", "gateway 203.0.113.10", "none" },
		{ "vip-conflict", "203.0.113.10", "none" },
		{ "path-lossy", "203.0.113.10", "none" }, // the name of a host
	};
	char text[NAME_BYTES];
	for (const struct row *row = rows; row < rows + sizeof rows / sizeof *rows; row++) {
		struct trouble t = { 0 };
		ck_assert(text_copy(t.what, sizeof t.what, row->what) && text_copy(t.object, sizeof t.object, row->object));
		const struct event_object o = event_object_of_trouble(&t);
		check_row(row, o);
		ck_assert_str_eq(event_object_format_addr(o.kind, &o.addr, text), o.kind != EVENT_OBJECT_NONE ? t.object : "");
	}
}
END_TEST

START_TEST(the_state_reads_objects_as_released_managers_do_until_it_is_finalized)
{
	static const struct {
		uint32_t schema;
		struct row row;
	} rows[] = {
		{ SCHEMA_EVENT_NAMES - 1, { "mux-down", "203.0.113.10", "address addr=203.0.113.10" } },
		{ SCHEMA_EVENT_NAMES, { "mux-down", "203.0.113.10", "node name=203.0.113.10" } },
		{ SCHEMA_EVENT_NAMES - 1, { "group-applied", "shop/db", "none" } },
		{ SCHEMA_EVENT_NAMES, { "group-applied", "shop/db", "qualified tenant=shop name=db" } },
		{ SCHEMA_EVENT_NAMES, { "all-down", "203.0.113.10 tcp 80", "address addr=203.0.113.10" } },
		{ SCHEMA_EVENT_NAMES, { "of-a-newer-leader", "203.0.113.10", "address addr=203.0.113.10" } },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const struct cluster_event e = make_event(&rows[i].row);
		check_row(&rows[i].row, event_object_of_replicated(&e, rows[i].schema));
	}
}
END_TEST

SUITE_MAIN("event-object", released_objects_are_decoded_and_formatted_as_they_were,
           a_name_is_never_taken_for_an_address, an_object_that_does_not_fit_its_event_is_not_decoded,
           the_word_of_a_trouble_decides_how_its_object_is_read,
           the_state_reads_objects_as_released_managers_do_until_it_is_finalized)
