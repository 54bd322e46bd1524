// Protections that changes remove, and the history of the settings.
#include "manager/clients/documents/settings_edit.h"
#include "manager/core/state/protections.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

static struct cluster_settings settings_of(const char *assignment)
{
	struct cluster_settings s = cluster_settings_default();
	struct error err = { 0 };
	ck_assert_msg(settings_edit_apply(&s, assignment, NULL, &err) == 0, "%s", err.text);
	return s;
}

#define SERVICE(ports) "walls.open={\"prefix\":\"10.0.0.1/32\",\"protocol\":\"tcp\",\"ports\":\"" ports "\"}"

#define BLOCKED(ports) "walls.blocked={\"protocol\":\"tcp\",\"ports\":\"" ports "\"}"

START_TEST(each_protective_setting_is_named_when_it_weakens_and_only_then)
{
	static const char *const rows[][2] = {
		{ "walls.infrastructure=default", "walls.infrastructure=open" },
		{ "walls.dips=default", "walls.dips=open" },
		{ "walls.link_local=default", "walls.link_local=open" },
		{ "walls.other_addresses=default", "walls.other_addresses=open" },
		{ BLOCKED("25-26"), BLOCKED("25") },
		{ BLOCKED("25"), "walls.blocked=default" },
		{ "walls.prefixes=10.0.0.0/8", "walls.prefixes=10.0.0.0/9" },
		{ SERVICE("53"), SERVICE("53-54") },
		{ "walls.egress_pps=10", "walls.egress_pps=default" },
		{ "walls.egress_bps=1000000", "walls.egress_bps=default" },
		{ "security.ownership=enforced", "security.ownership=default" },
		{ "security.ip6_hash=keyed", "security.ip6_hash=default" },
		{ "keys.rotate_s=60", "keys.rotate_s=0" },
		{ "snat.quarantine_s=1", "snat.quarantine_s=0" },
		{ "snat.log_s=1", "snat.log_s=0" },
		{ "health.fail_static_percent=99", "health.fail_static_percent=100" },
		{ "mux.withdraw_percent=99", "mux.withdraw_percent=100" },
	};
	const struct store store = { .cluster = { .began_closed = true, .began_fully_closed = true } };
	struct lost_protections lost;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const struct cluster_settings strong = settings_of(rows[i][0]);
		const struct cluster_settings weak = settings_of(rows[i][1]);
		protections_compare_settings(&store, &strong, &weak, &lost);
		ck_assert_msg(lost.n == 1 && strncmp(lost.items[0], rows[i][1], strcspn(rows[i][1], "=")) == 0, "%s",
		              rows[i][1]);
		protections_compare_settings(&store, &weak, &strong, &lost);
		ck_assert_msg(lost.n == 0, "%s", rows[i][0]);
	}
}
END_TEST

START_TEST(a_new_exemption_is_a_lost_protection)
{
	const struct store store = {};
	const struct cluster_settings before = settings_of(BLOCKED("25"));
	struct cluster_settings after = before;
	struct lost_protections lost;
	struct error err = {};
	ck_assert_int_eq(settings_edit_apply(&after, "walls.exempt+={\"prefix\":\"192.0.2.25/32\"}", nullptr, &err), 0);
	protections_compare_settings(&store, &before, &after, &lost);
	ck_assert_uint_eq(lost.n, 1);
	ck_assert_str_eq(lost.items[0], "walls.exempt: VMs can reach 192.0.2.25/32 (any)");
	protections_compare_settings(&store, &after, &before, &lost);
	ck_assert_uint_eq(lost.n, 0);
	ck_assert_int_eq(settings_edit_apply(&after, "walls.exempt+={}", nullptr, &err), ERR_INVALID);
	ck_assert_int_eq(settings_edit_apply(&after, "walls.blocked+={}", nullptr, &err), ERR_INVALID);
}
END_TEST

// The digits of `number` in base 3 omit, deny or allow each prefix. Returns a bit for each prefix whose own sources are admitted.
static unsigned make_list(unsigned number, struct vip_vm *vm)
{
	static const char *const prefixes[] = { "0.0.0.0/0", "10.0.0.0/8", "10.0.0.0/16", "10.2.0.0/16", "11.0.0.0/8" };
	static const int parents[] = { -1, 0, 1, 1, 0 };
	unsigned digits[5];
	unsigned admitted = 0;
	bool has_allow = false;
	vm->n_access = 0;
	for (int i = 0; i < 5; i++, number /= 3) {
		digits[i] = number % 3 != 0 || i == 0 ? number % 3 : digits[parents[i]];
		has_allow = has_allow || number % 3 == 2;
		vm->access[vm->n_access].allows = number % 3 == 2;
		if (number % 3 != 0 && ip_prefix_parse(prefixes[i], &vm->access[vm->n_access++].prefix, NULL) != 0)
			ck_abort();
	}
	for (int i = 0; i < 5; i++)
		admitted |= (unsigned)(digits[i] == 2 || (digits[i] == 0 && !has_allow)) << i;
	return admitted;
}

START_TEST(an_access_list_opens_exactly_when_it_admits_a_new_source)
{
	struct access_rule rules[2][5];
	struct vip_config before = { .vm = { .dip = addr_of("10.1.1.11"), .access = rules[0] } };
	struct vip_config after = { .vm = { .dip = addr_of("10.1.1.11"), .access = rules[1] } };
	struct lost_protections lost;
	unsigned n_opened = 0;
	for (unsigned i = 0; i < 243 * 243; i++) {
		const bool opens = (~make_list(i / 243, &before.vm) & make_list(i % 243, &after.vm)) != 0;
		protections_compare_vips(&before, &after, &lost);
		if (lost.n != opens)
			ck_abort_msg("lists %u and %u", i / 243, i % 243);
		n_opened += opens;
	}
	ck_assert_uint_gt(n_opened, 0);
}
END_TEST

START_TEST(earlier_schemas_have_neither_the_history_nor_the_event)
{
	struct cluster_state s;
	ck_assert_int_eq(cluster_state_init(&s), 0);
	must_apply(&s, "schema 7 ; cluster 7 ; settings 0");
	ck_assert(s.versions.trails.n == 0 && s.events.last_seq == 1);
	must_apply(&s, "schema 8 ; settings 0 log=0");
	ck_assert_str_eq(event_ring_after(&s.events, 2)->what, "protection-removed");
	ck_assert_uint_eq(
		vip_versions_find(&s.versions, &vip_version_settings_id, VERSION_UNKNOWN)->settings->snat_quarantine_s, 0);
	cluster_state_fini(&s);
}
END_TEST

START_TEST(the_history_is_bounded_and_only_other_settings_conflict)
{
	struct cluster_state s;
	struct apply_result result;
	struct error err = { 0 };
	char command[64];
	ck_assert_int_eq(cluster_state_init(&s), 0);
	s.versions.limit_bytes = 1;
	must_apply(&s, "schema 8 ; cluster 7");
	for (unsigned i = 1; i <= 20; i++) {
		(void)text_format(command, sizeof command, "vip 203.0.113.10 shop web tcp %u 10.1.1.11:80", i);
		must_apply(&s, command);
		(void)text_format(command, sizeof command, "expect ::1 %u ; settings %u", 2 * i - 1, i);
		must_apply(&s, command);
	}
	replace_by_snapshot(&s);
	ck_assert_int_eq(apply_text(&s, "expect ::1 40 ; settings 99", &result, &err), ERR_CONFLICT);
	const struct vip_trail *t = vip_versions_lookup(&s.versions, &vip_version_settings_id);
	ck_assert_uint_eq(t->n, VERSIONS_KEPT + 1);
	ck_assert_uint_eq(t->nodes[0]->v.settings->snat_quarantine_s, 20 - VERSIONS_KEPT);
	cluster_state_fini(&s);
}
END_TEST

SUITE_MAIN("protections", a_new_exemption_is_a_lost_protection,
           each_protective_setting_is_named_when_it_weakens_and_only_then,
           an_access_list_opens_exactly_when_it_admits_a_new_source,
           earlier_schemas_have_neither_the_history_nor_the_event,
           the_history_is_bounded_and_only_other_settings_conflict)
