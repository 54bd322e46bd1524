// The longest names fit, and a list that is shortened for people says that it is.
#include "common/packet/guest_routes.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/api/status/findings.h"
#include "manager/audit/object_json.h"
#include "manager/clients/documents/network_json.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

// Takes the value over.
static bool has_words(json_t *value, const char *words)
{
	char *text = json_dumps(value, 0);
	const bool has = strstr(text, words) != NULL;
	free(text);
	json_decref(value);
	return has;
}

START_TEST(a_finding_holds_the_longest_name_of_a_network)
{
	char object[256];
	char command[256];
	struct findings f = { 0 };
	(void)text_format(object, sizeof object, "network %063d@%063d", 1, 2);
	(void)text_format(command, sizeof command, "network show %063d@%063d", 1, 2);
	ck_assert_int_eq(findings_add(&f, FAULT_NEXT_HOP_DOWN, 0, object, command, "%01000d", 3), 0);
	ck_assert_str_eq(f.items[0].object, object);
	ck_assert_str_eq(f.items[0].command, command);
	ck_assert_ptr_nonnull(strstr(f.items[0].text, "0..."));
	findings_fini(&f);
}
END_TEST

START_TEST(a_plan_counts_the_lost_protections_that_it_does_not_name)
{
	static struct endpoint closed[LOST_PROTECTIONS_MAX + 1];
	static struct endpoint open[LOST_PROTECTIONS_MAX + 1];
	struct access_rule rule = { .prefix = { addr_of("192.0.2.0"), 24 } };
	struct lost_protections lost;
	for (uint16_t n = 1; n <= LOST_PROTECTIONS_MAX + 1; n++) {
		open[n - 1] = (struct endpoint){ .protocol = 6, .port = n };
		closed[n - 1] = (struct endpoint){ .protocol = 6, .port = n, .n_access = 1, .access = &rule };
		const struct vip_config before = { .n_endpoints = n, .endpoints = closed };
		const struct vip_config after = { .n_endpoints = n, .endpoints = open };
		protections_compare_vips(&before, &after, &lost);
		ck_assert_int_eq(has_words(plan_add_lost(json_array(), &lost), "and 1 more like"), n > LOST_PROTECTIONS_MAX);
	}
}
END_TEST

START_TEST(a_plan_warns_of_routes_that_a_guest_cannot_learn)
{
	const struct cluster_settings settings = cluster_settings_default();
	struct network_route routes[GUEST_ROUTES_MAX + 1];
	struct network n = { .n_subnets = 1, .subnets = { { addr_of("10.0.0.0"), 24 } }, .routes = routes };
	while (n.n_routes <= GUEST_ROUTES_MAX) {
		const struct ip_prefix to = { ip_addr_from_v4(be32_from(0x0a010000 + n.n_routes)), 32 };
		routes[n.n_routes++] = (struct network_route){ { to, true }, addr_of("10.0.0.9") };
		ck_assert_int_eq(has_words(network_json_warnings(&settings, &n), "learns only"), n.n_routes > GUEST_ROUTES_MAX);
	}
}
END_TEST

START_TEST(the_audit_record_holds_the_longest_name_of_a_vip)
{
	char name[OBJECT_NAME_BYTES];
	struct vip_config vip = { .pool = "default" };
	memset(vip.name, 'x', sizeof vip.name - 1);
	const struct change put = { .key.kind = OBJECT_VIP, .vip = &vip };
	ck_assert_str_eq(object_format_name(&put, name), vip.name);
}
END_TEST

SUITE_MAIN("long lists", a_finding_holds_the_longest_name_of_a_network,
           a_plan_counts_the_lost_protections_that_it_does_not_name, a_plan_warns_of_routes_that_a_guest_cannot_learn,
           the_audit_record_holds_the_longest_name_of_a_vip)
