#include "common/model/schema.h"
#include "tests/replay/recorder/changes.h"
#include "tests/replay/recorder/founding.h"
#include "tests/replay/recorder/scenarios.h"

static void found_with_host(struct site *s, uint32_t schema, uint32_t defaults)
{
	site_found(s, schema, defaults);
	site_draft(s, "mux s1 10.0.0.41 shared=1 ; host host1 10.0.0.21");
	site_last(s)->node.routes_follow = true;
	site_submit(s, OPERATOR);
}

static void equip(struct site *s)
{
	if (site_schema(s) >= 4)
		site_add(s, put_grant("agent/host1", "*", "10.1.0.0/16", "", 0));
	if (site_schema(s) >= 13) {
		struct change settings = current_settings(s);
		settings.settings.n_network_prefixes = parse_prefixes("198.18.0.0/24", settings.settings.network_prefixes);
		site_add(s, settings);
		site_add(s, put_network("shop", "prod", "10.5.0.0/26"));
	}
	site_submit(s, OPERATOR);
}

// Shows whether a VM keeps its address when it stops, when it is undefined, and when it is rebuilt with another MAC.
// A mux that registers shows whether the site spreads tunnels.
static void probe_behaviours(struct site *s, uint8_t round)
{
	struct change undefine = put_vm(MOVE_STOP, "10.1.1.12", "host1", "vm2", 2);
	undefine.dip.move.frees_address = true;
	site_add(s, put_vm(MOVE_START, "10.1.1.11", "host1", "vm1", 1));
	site_add(s, put_vm(MOVE_START, "10.1.1.12", "host1", "vm2", 2));
	if (site_schema(s) >= 13)
		site_add(s, put_member(MOVE_START, "host1", "member", 0x10 + round));
	site_say(s, OPERATOR, "mux s1 10.0.0.41 shared=1");
	site_add(s, put_vm(MOVE_STOP, "10.1.1.11", "host1", "vm1", 1));
	if (site_schema(s) >= 13)
		site_add(s, put_member(MOVE_STOP, "host1", "member", 0x10 + round));
	site_put(s, "agent/host1", undefine);
}

static void probe_each_value(struct site *s)
{
	for (uint32_t value = 1; value <= N_COMPATIBILITY_VALUES; value++) {
		struct change c = current_settings(s);
		settings_choose_release(&c.settings, value % N_COMPATIBILITY_VALUES);
		site_put(s, OPERATOR, c);
		probe_behaviours(s, (uint8_t)(1 + value));
	}
}

static void record_founding(uint32_t schema, uint32_t defaults)
{
	struct site *s = site_create("founding-%02u-defaults-%u", schema, defaults);
	found_with_host(s, schema, defaults);
	equip(s);
	probe_behaviours(s, 0);
	probe_behaviours(s, 1);
	if (schema >= 12 && (defaults == N_RELEASES || schema == SCHEMA_KNOWN))
		probe_each_value(s);
	site_raise(s, SCHEMA_KNOWN);
	equip(s);
	probe_behaviours(s, 20);
	probe_behaviours(s, 21);
	site_destroy(s);
}

static void record_jump(uint32_t from, uint32_t to)
{
	struct site *s = site_create("jump-%02u-%02u", from, to);
	found_with_host(s, from, 0);
	site_raise(s, to);
	equip(s);
	probe_behaviours(s, 0);
	probe_behaviours(s, 1);
	site_destroy(s);
}

// An older leader stores a value without knowing it. The value takes effect at a later schema.
static void record_early_value(uint32_t value)
{
	struct site *s = site_create("early-value-%u", value);
	found_with_host(s, 12, 0);
	for (uint32_t schema = 12; schema <= SCHEMA_KNOWN; schema++) {
		site_raise(s, schema);
		equip(s);
		probe_behaviours(s, (uint8_t)schema);
		struct change c = current_settings(s);
		settings_choose_release(&c.settings, value);
		site_put(s, OPERATOR, c);
	}
	site_destroy(s);
}

void record_behaviours()
{
	for (uint32_t schema = 1; schema <= SCHEMA_KNOWN; schema++) {
		for (uint32_t defaults = schema < 12 ? N_RELEASES : 1; defaults <= N_RELEASES; defaults++)
			record_founding(schema, defaults);
		for (uint32_t to = schema + 1; to <= SCHEMA_KNOWN; to++)
			record_jump(schema, to);
	}
	for (uint32_t value = 1; value < N_COMPATIBILITY_VALUES; value++)
		record_early_value(value);
}
