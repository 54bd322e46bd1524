// What an agent takes for the site, whose traffic a port has, and how its counts become rows.
#include <stdcountof.h>

#include "hostagent/core/traffic/site_table.h"
#include "hostagent/core/traffic/usage_ledger.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/members.h"

constexpr uint64_t NOON_MS = 20000 * USAGE_DAY_MS + USAGE_DAY_MS / 2;

static struct agent_fixture f;
static struct site_table site;

static enum usage_zone zone_of(const char *text)
{
	struct ip_addr addr;
	uint64_t words[2];
	ck_assert_int_eq(ip_addr_parse(text, &addr, nullptr), 0);
	memcpy(words, addr.bytes, sizeof words);
	return site_table_zone_of(&site, words, !ip_addr_is_v4(&addr));
}

static struct ip_prefix prefix_of(const char *text)
{
	struct ip_prefix prefix;
	ck_assert_int_eq(ip_prefix_parse(text, &prefix, nullptr), 0);
	return prefix;
}

START_TEST(the_site_has_the_unrouted_addresses_its_prefixes_and_its_own_addresses)
{
	static const char *const of_site[] = { "10.200.0.1", "172.31.255.255", "100.127.0.1",        "fd12::1",
		                                   "198.18.7.7", "203.0.113.127",  "2001:db8::10:1:1:11" };
	static const char *const of_internet[] = { "8.8.8.8",       "172.32.0.0",          "100.128.0.0", "198.51.100.7",
		                                       "203.0.113.128", "2001:db8::10:1:1:99", "2a00::1" };
	members_init(&f, 64);
	struct cluster_settings *s = &f.store.settings;
	s->fastpath[s->n_fastpath++] = prefix_of("203.0.113.0/25");
	s->no_snat[s->n_no_snat++] = prefix_of("0.0.0.0/0");
	s->no_snat[s->n_no_snat++] = prefix_of("2000::/3");
	ck_assert_uint_eq(site_table_build(&site, &f.store), 0);
	for (size_t i = 0; i < countof(of_site); i++)
		ck_assert_msg(zone_of(of_site[i]) == USAGE_SITE, "%s", of_site[i]);
	for (size_t i = 0; i < countof(of_internet); i++)
		ck_assert_msg(zone_of(of_internet[i]) == USAGE_INTERNET, "%s", of_internet[i]);
	fixture_fini(&f);
}
END_TEST

static const char *format_public_dip(uint32_t i, char buf[IP_ADDR_TEXT_BYTES])
{
	text_format(buf, IP_ADDR_TEXT_BYTES, "2a00::%x", i + 1);
	return buf;
}

START_TEST(four_thousand_public_dips_fit_and_those_beyond_the_table_are_counted)
{
	char text[IP_ADDR_TEXT_BYTES];
	uint32_t n_found = 0;
	fixture_init(&f, 64);
	for (uint32_t i = 0; i < 2 * SITE_SLOTS; i++) {
		struct change c = test_put_dip(format_public_dip(i, text), "host2", "vm");
		ck_assert_int_eq(store_apply(&f.store, &c), 0);
		change_fini(&c);
		if (i + 1 == 4000)
			ck_assert_uint_eq(site_table_build(&site, &f.store), 0);
	}
	const uint32_t n_omitted = site_table_build(&site, &f.store);
	for (uint32_t i = 0; i < 2 * SITE_SLOTS; i++)
		n_found += zone_of(format_public_dip(i, text)) == USAGE_SITE;
	ck_assert_uint_eq(n_found + n_omitted, 2 * SITE_SLOTS);
	fixture_fini(&f);
}
END_TEST

static struct usage_subject subject_at(uint16_t port)
{
	struct usage_subject subject;
	ck_assert(usage_find_subject(f.config, &f.store, port, &subject));
	return subject;
}

static void put_service(const char *vip, const char *tenant)
{
	struct vip_config *v = fixture_service(vip, "10.1.1.77");
	text_copy(v->tenant, sizeof v->tenant, tenant);
	fixture_change(&f, test_put_valid_vip(v));
}

START_TEST(a_port_counts_for_its_owner_or_else_for_the_only_tenant_of_its_vips)
{
	members_init(&f, 64);
	const struct usage_subject member = subject_at(TELLER);
	ck_assert_str_eq(member.tenant, "bank");
	ck_assert_ptr_eq(strstr(member.address, "10.0.0.5%"), member.address);
	fixture_fini(&f);
	fixture_init(&f, 64);
	fixture_change(&f, test_put_dip("10.1.1.77", "host1", "vm77"));
	const uint16_t port = (uint16_t)agent_config_lookup_dip(f.config, test_ref4("10.1.1.77"));
	ck_assert(subject_at(port).tenant[0] == '\0');
	put_service("203.0.113.91", "blog");
	ck_assert(strcmp(subject_at(port).tenant, "blog") == 0);
	put_service("203.0.113.92", "mail");
	ck_assert(subject_at(port).tenant[0] == '\0');
	fixture_change(&f, test_put_policy("10.1.1.77", "shop", ""));
	ck_assert(strcmp(subject_at(port).tenant, "shop") == 0);
	fixture_fini(&f);
}
END_TEST

// ---- Rows ----

static const struct usage_subject shop = { "shop", "web", "10.1.1.11" };
static const struct usage_subject blog = { "blog", "web", "10.1.1.11" };

static void send_bytes(struct usage_ledger *l, uint16_t port, uint64_t n_bytes)
{
	struct usage_meter *m = &l->meters[port];
	struct usage_counts counters = m->of_workers;
	counters.of[USAGE_INTERNET][USAGE_OUT].packets++;
	counters.of[USAGE_INTERNET][USAGE_OUT].bytes += n_bytes;
	usage_meter_read(m, &m->of_workers, &counters);
}

static uint32_t count_closed_at(struct usage_ledger *l, struct usage_step *step, uint64_t now_ms)
{
	step->now_ms = now_ms;
	usage_ledger_close_due(l, step);
	return l->closed.n;
}

START_TEST(a_row_closes_with_its_subject_at_midnight_and_after_a_busy_hour)
{
	struct usage_ledger l = {};
	struct usage_step step = { .now_ms = NOON_MS };
	ck_assert_int_eq(usage_ledger_assign(&l, 3, &shop, &step), 0);
	send_bytes(&l, 3, USAGE_BUSY_BYTES - 1);
	ck_assert_uint_eq(count_closed_at(&l, &step, NOON_MS + 2 * USAGE_BUSY_MS), 0);
	send_bytes(&l, 3, 1);
	ck_assert_uint_eq(count_closed_at(&l, &step, step.now_ms), 1);
	send_bytes(&l, 3, USAGE_BUSY_BYTES);
	ck_assert_uint_eq(count_closed_at(&l, &step, step.now_ms + USAGE_BUSY_MS - 1), 1);
	ck_assert_int_eq(usage_ledger_assign(&l, 3, &blog, &step), 0);
	send_bytes(&l, 3, 7);
	ck_assert_uint_eq(count_closed_at(&l, &step, NOON_MS + USAGE_DAY_MS / 2 - 1), 2);
	ck_assert_uint_eq(count_closed_at(&l, &step, NOON_MS + USAGE_DAY_MS / 2), 3);
	ck_assert_uint_eq(count_closed_at(&l, &step, NOON_MS + 9 * USAGE_DAY_MS), 3); // an idle VM has no rows
	ck_assert_str_eq(l.closed.items[1].subject.tenant, "shop");
	ck_assert_str_eq(l.closed.items[2].subject.tenant, "blog");
	ck_assert_uint_eq(usage_counts_bytes(&l.closed.items[2].counts), 7);
	ck_assert_uint_eq(usage_counts_bytes(&l.meters[3].row.totals), 7);
	ck_assert_uint_ne(l.closed.items[0].id, l.closed.items[1].id);
	usage_ledger_fini(&l);
}
END_TEST

START_TEST(totals_follow_a_subject_to_another_port)
{
	struct usage_ledger l = {};
	struct usage_step step = { .now_ms = NOON_MS };
	ck_assert_int_eq(usage_ledger_assign(&l, 0, &shop, &step), 0);
	send_bytes(&l, 0, 100);
	usage_ledger_close_all(&l, &step);
	usage_ledger_renumber(&l, 5, &shop);
	ck_assert_int_eq(usage_ledger_assign(&l, 0, &blog, &step), 0);
	ck_assert_int_eq(usage_ledger_assign(&l, 5, &shop, &step), 0);
	send_bytes(&l, 5, 1);
	ck_assert_uint_eq(usage_counts_bytes(&l.meters[5].row.totals), 101);
	ck_assert_uint_eq(usage_counts_bytes(&l.meters[0].row.totals), 0);
	usage_ledger_fini(&l);
}
END_TEST

static uint64_t sum_pages(const struct usage_ledger *l)
{
	uint64_t n_bytes = 0;
	struct traffic_page page = { .has_more = true };
	for (uint32_t number = 1; page.has_more; number++) {
		ck_assert_uint_le(number, TRAFFIC_PAGES_MAX);
		page = (struct traffic_page){};
		ck_assert_int_eq(usage_ledger_fill_page(l, number, &page), 0);
		for (uint32_t i = 0; i < page.n_usage; i++)
			n_bytes += usage_counts_bytes(&page.usage[i].counts);
		free(page.usage);
	}
	return n_bytes;
}

// No manager stores a row for a month, and then all VMs leave.
START_TEST(a_full_host_loses_nothing_without_managers)
{
	struct usage_ledger l = {};
	struct usage_step step = { .now_ms = NOON_MS };
	uint64_t n_sent = 0;
	for (uint16_t port = 0; port < AGENT_PORTS_MAX; port++)
		ck_assert_int_eq(usage_ledger_assign(&l, port, &shop, &step), 0);
	for (uint32_t hour = 0; hour < 30 * 24; hour++) {
		for (uint16_t port = 0; port < AGENT_PORTS_MAX; port++, n_sent += USAGE_BUSY_BYTES)
			send_bytes(&l, port, USAGE_BUSY_BYTES);
		count_closed_at(&l, &step, step.now_ms + USAGE_BUSY_MS);
	}
	ck_assert_uint_eq(sum_pages(&l), n_sent);
	for (uint16_t port = 0; port < AGENT_PORTS_MAX; port++)
		ck_assert_int_eq(usage_ledger_assign(&l, port, &(struct usage_subject){}, &step), 0);
	ck_assert_uint_eq(sum_pages(&l), n_sent);
	ck_assert_uint_eq(step.n_lost, 0);
	usage_ledger_fini(&l);
}
END_TEST

SUITE_MAIN("agent usage", the_site_has_the_unrouted_addresses_its_prefixes_and_its_own_addresses,
           four_thousand_public_dips_fit_and_those_beyond_the_table_are_counted,
           a_port_counts_for_its_owner_or_else_for_the_only_tenant_of_its_vips,
           a_row_closes_with_its_subject_at_midnight_and_after_a_busy_hour, totals_follow_a_subject_to_another_port,
           a_full_host_loses_nothing_without_managers)
