#include "common/model/schema.h"
#include "tests/replay/recorder/changes.h"
#include "tests/replay/recorder/founding.h"
#include "tests/replay/recorder/scenarios.h"

#define NTH_ADDR(first_byte, i) TEXT("%u.%u.%u.%u", first_byte, 64 + (i) / 62500, (i) / 250 % 250, 1 + (i) % 250)

enum { ENDPOINTS = 256 };

static struct site *create_large_site(const char *name, uint32_t schema)
{
	struct site *s = site_create("limit-%s", name);
	site_found(s, schema, 0);
	site_say(s, OPERATOR,
	         "host host1 10.0.0.21 ; dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; "
	         "dip 10.1.1.12 host1 vm2 if2 02:00:00:00:00:02");
	s->skips_digests = true;
	return s;
}

static void submit_if_full(struct site *s, uint32_t n_changes)
{
	if (s->draft.changes.n >= n_changes)
		site_submit(s, OPERATOR);
}

// Tries one more object before and after the raise that lifts their limit.
static void cross_limit(struct site *s, const char *one_more)
{
	site_say(s, OPERATOR, "%s", one_more);
	site_raise(s, site_schema(s) + 1);
	site_say(s, OPERATOR, "%s", one_more);
	site_abandon(s);
}

static void record_counts()
{
	struct site *s = create_large_site("muxes", 14);
	for (uint32_t i = 0; i < 256; i++)
		site_draft(s, "mux m%u %s", i, NTH_ADDR(10, i));
	site_submit(s, OPERATOR);
	cross_limit(s, "mux last 10.0.0.31");

	s = create_large_site("hosts", 15);
	for (uint32_t i = 1; i < 10000; i++) {
		site_draft(s, "host h%u %s", i, NTH_ADDR(10, i));
		submit_if_full(s, 1111);
	}
	cross_limit(s, "host last 10.0.0.22");

	s = create_large_site("vips", 5);
	for (uint32_t i = 0; i < 20000; i++) {
		site_draft(s, "vip %s shop web tcp 80 10.1.1.11:80", NTH_ADDR(100, i));
		submit_if_full(s, 2000);
	}
	cross_limit(s, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
}

// More histories expire at once than a command may handle from schema 6 on.
static void record_expiries(uint32_t schema)
{
	struct site *s = create_large_site(TEXT("expiries-%02u", schema), schema);
	for (uint32_t dip = 11; dip <= 12; dip++) {
		for (uint32_t i = 0; i < 510; i++)
			site_draft(s, "vip %s shop drain_s=10 web tcp 80 10.1.1.%u:80", NTH_ADDR(100, i), dip);
		site_submit(s, OPERATOR);
	}
	s->now_ms += 60000;
	site_submit(s, LEADER);
	site_submit(s, LEADER);
	site_destroy(s);
}

static void record_generations(uint32_t schema)
{
	struct site *s = create_large_site(TEXT("generations-%02u", schema), schema);
	for (uint32_t weight = 1; weight <= 70; weight++)
		site_say(s, OPERATOR, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80*%u 10.1.1.12:80", weight);
	site_destroy(s);
}

// Each endpoint lets in `n_allowed` addresses.
static struct change put_wide_vip(uint32_t number, uint32_t n_allowed)
{
	struct vip_config *vip = vip_of(TEXT("%s shop", NTH_ADDR(100, number)));
	vip->n_endpoints = ENDPOINTS;
	vip->endpoints = memory_array(ENDPOINTS, sizeof *vip->endpoints);
	for (uint32_t i = 0; i < ENDPOINTS; i++) {
		struct endpoint *e = &vip->endpoints[i];
		*e = (struct endpoint){ .protocol = 6, .port = (uint16_t)(1 + i) };
		SET_TEXT(e->name, "e%u", i);
		for (uint32_t k = 0; k < n_allowed; k++)
			test_add_access(e, TEXT("192.0.2.%u/32", k), true);
	}
	return test_put_vip(vip);
}

static void put_wide_vips(struct site *s, uint32_t n_vips, uint32_t n_allowed)
{
	for (uint32_t i = 0; i < n_vips; i++) {
		site_add(s, put_wide_vip(i, n_allowed));
		submit_if_full(s, n_allowed > 0 ? 5 : 95);
	}
}

static void grow_as_tenant(struct site *s)
{
	site_say(s, "tenant/shop", "vip 203.0.113.%u shop web tcp 80 10.1.1.11:80", (unsigned)s->index);
}

// The tenant has more than the default quota of 32 MiB.
static void record_byte_quota()
{
	struct site *s = create_large_site("tenant-bytes", 4);
	site_put(s, OPERATOR, put_grant("tenant/shop", "shop", "10.1.0.0/16", "203.0.113.0/24", GRANT_ALL_VERBS));
	put_wide_vips(s, 190, 0);
	site_put(s, OPERATOR, put_quota("shop", (struct quota){ .max_mb = 1 }));
	grow_as_tenant(s);
	site_raise(s, 5);
	grow_as_tenant(s);
	site_put(s, OPERATOR, put_quota("shop", (struct quota){}));
	grow_as_tenant(s);
	site_raise(s, 12);
	grow_as_tenant(s);
	site_raise(s, SCHEMA_KNOWN);
	for (uint32_t value = 0; value < N_COMPATIBILITY_VALUES; value++) {
		struct change c = current_settings(s);
		settings_choose_release(&c.settings, value);
		site_put(s, OPERATOR, c);
		grow_as_tenant(s);
	}
	site_abandon(s);
}

// The past versions fit into their room as schema 4 counts them, but not as schema 5 does.
static void record_version_bytes(uint32_t schema)
{
	struct site *s = create_large_site(TEXT("version-bytes-%02u", schema), schema);
	put_wide_vips(s, 190, 0);
	if (schema == 4)
		site_restart(s, STEP_RESTART);
	for (uint32_t i = 0; i < 190; i++)
		site_draft(s, "-vip %s", NTH_ADDR(100, i));
	site_submit(s, OPERATOR);
	site_destroy(s);
}

// Schema 6 limits the site to 2,000,000 entries of access lists.
static void record_access_entries()
{
	struct site *s = create_large_site("access-entries", 5);
	put_wide_vips(s, 125, 64);
	site_raise(s, 6);
	site_put(s, OPERATOR, put_wide_vip(125, 1));
	site_abandon(s);
}

// Fills the 64 MiB of staged transactions up to 100 KiB. A change counts 512 bytes, and from schema 6 on access lists count.
static void record_staged_bytes()
{
	struct site *s = create_large_site("staged-bytes", 5);
	uint32_t part = 0;
	for (; part < 4; part++) {
		for (uint32_t i = 0; i < 32718; i++)
			site_add(s, deletion_of(object_key_of_name(OBJECT_HOST_GONE, "h")));
		site_say(s, OPERATOR, "part 1 %u", part);
	}
	site_add(s, put_wide_vip(0, 64));
	site_say(s, OPERATOR, "part 1 %u", part);
	site_add(s, put_wide_vip(1, 0));
	site_say(s, OPERATOR, "part 2 0");
	site_raise(s, 6);
	site_add(s, put_wide_vip(1, 0));
	site_say(s, OPERATOR, "part 2 0");
	s->now_ms += 60000;
	site_submit(s, LEADER);
	site_destroy(s);
}

// Before schema 6 each range is a run, and nothing keeps a site from having more than 2,000,000.
static void record_lease_runs()
{
	struct site *s = create_large_site("lease-runs", 5);
	for (uint32_t i = 0; i < 249; i++)
		site_draft(s, "vip %s shop snat size=8 max=65536 prealloc=64512 grows=0 10.1.1.11", NTH_ADDR(100, i));
	site_submit(s, OPERATOR);
	site_say(s, OPERATOR, "vip 203.0.113.10 shop snat 10.1.1.12");
	site_raise(s, 6);
	site_say(s, OPERATOR, "vip 203.0.113.11 shop snat 10.1.1.12");
	site_abandon(s);
}

// A join removes the oldest of a tenant's hosts once more than 256 are dormant.
static void record_dormant_hosts()
{
	struct site *s = create_large_site("dormant-hosts", 10);
	site_put(s, OPERATOR, put_token(1, (struct token){ .roles = 1 << JOIN_AGENT, .tenant = "shop", .max_uses = 300 }));
	for (uint32_t i = 0; i < 257; i++)
		site_put(s, "token/00000001", put_join(1, TEXT("shop.n%u", i), NTH_ADDR(10, i), nullptr, 0));
	for (uint32_t i = 0; i < 257; i++) {
		site_draft(s, "gone shop.n%u silence=2", i);
		SET_TEXT(site_last(s)->mark.cause, HOST_DORMANT);
	}
	site_submit(s, LEADER);
	s->now_ms += 7200000;
	site_put(s, "token/00000001", put_join(1, "shop.last", "10.0.2.1", nullptr, 0));
	site_destroy(s);
}

static void report_for_tenant(struct site *s, uint32_t n_events)
{
	for (uint32_t i = 0; i < n_events; i++)
		site_draft(s, "event vip-applied 203.0.113.10");
	site_submit(s, LEADER);
}

// A full ring of events loses either its oldest event, or the oldest one of the busiest tenant.
static void record_full_ring()
{
	struct site *s = create_large_site("events", 4);
	s->skips_digests = false;
	site_say(s, OPERATOR, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
	for (uint32_t i = 0; i < EVENTS_KEPT; i++)
		site_draft(s, "event mux-up mux1");
	site_submit(s, LEADER);
	for (uint32_t schema = 4; schema <= SCHEMA_KNOWN; schema++) {
		site_raise(s, schema);
		report_for_tenant(s, schema <= 5 ? 2 * EVENTS_SHARE : 5);
	}
	for (uint32_t value = 0; value < N_COMPATIBILITY_VALUES; value++) {
		struct change c = current_settings(s);
		settings_choose_release(&c.settings, value);
		site_put(s, OPERATOR, c);
		report_for_tenant(s, 5);
	}
	site_destroy(s);
}

// A rack fails and returns, under each value of `health.event_summaries`.
static void record_storm(uint32_t schema, enum summaries_setting setting)
{
	struct site *s = create_large_site(TEXT("storm-%02u-%u", schema, setting), schema);
	s->skips_digests = false;
	site_draft(s, "settings 60 summaries=%u", setting);
	for (uint32_t i = 0; i < 40; i++)
		site_draft(s, "host h%u %s", i, NTH_ADDR(10, i));
	site_submit(s, OPERATOR);
	for (uint32_t i = 0; i < 80; i++) {
		site_draft(s, "%sgone h%u", i < 40 ? "" : "-", i % 40);
		if (i % 10 == 9)
			site_submit(s, LEADER);
	}
	site_destroy(s);
}

void record_limits()
{
	record_counts();
	for (uint32_t schema = 5; schema <= 6; schema++) {
		record_expiries(schema);
		record_generations(schema);
		record_version_bytes(schema - 1);
	}
	record_byte_quota();
	record_access_entries();
	record_staged_bytes();
	record_lease_runs();
	record_dormant_hosts();
	record_full_ring();
	record_storm(15, SUMMARIES_DEFAULT);
	for (enum summaries_setting setting = SUMMARIES_DEFAULT; setting <= SUMMARIES_OFF; setting++)
		record_storm(SCHEMA_KNOWN, setting);
}
