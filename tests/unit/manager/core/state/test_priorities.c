// Priorities and instances at the leader: which backends get new connections as their health changes.
#include "common/base/memory.h"
#include "common/model/priorities.h"
#include "manager/core/edits/vip_edits.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define VIP "vip 203.0.113.10 shop "
#define WEB "web tcp 80 probe=80 "
#define ORDERED "10.1.1.1:80 10.1.1.2:80! 10.1.1.3:80!3"
#define ATTACH(n) "dip 10.1.1." #n " host" #n " vm" #n " if" #n " 02:00:00:00:00:0" #n
#define HEALTH(n) "unhealthy 10.1.1." #n " 203.0.113.10 tcp 80"
#define RUN(...) run((const struct step[]){ __VA_ARGS__, {} })

static struct cluster_state state;

static void begin(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "schema 17 ; cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22 ; host host3 10.0.0.23");
	must_apply(&state, ATTACH(1) " ; " ATTACH(2) " ; " ATTACH(3));
}

static const struct vip_history *the_history(void)
{
	return store_lookup_history(&state.store, &store_vip(&state.store, 0)->vip);
}

// Returns the backends that get new connections, such as "1:80 2:81".
static const char *describe(const struct endpoint *e, const struct endpoint_history *h)
{
	static char text[64];
	text[0] = '\0';
	for (const struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++)
		if (endpoint_history_serves(h, d))
			text_format(strchr(text, '\0'), 16, "%s%u:%u", text[0] != '\0' ? " " : "", d->dip.bytes[15], d->port);
	return text;
}

struct step {
	const char *command;
	const char *serving;
};

static void run(const struct step *steps)
{
	begin();
	for (; steps->command != nullptr; steps++) {
		must_apply(&state, steps->command);
		replace_by_snapshot(&state);
		const char *got = describe(store_vip(&state.store, 0)->endpoints, vip_history_lookup(the_history(), 6, 80));
		ck_assert_msg(strcmp(got, steps->serving) == 0, "%s: %s", steps->command, got);
	}
	cluster_state_fini(&state);
}

START_TEST(the_best_priority_with_enough_backends_serves)
{
	RUN({ VIP WEB ORDERED, "1:80" }, { HEALTH(1), "2:80" }, { "drain 10.1.1.2", "3:80" }, { "-" HEALTH(1), "1:80" },
	    { "-drain 10.1.1.2 ; " VIP WEB "min=2 " ORDERED, "1:80 2:80" }, { HEALTH(2), "1:80 3:80" });
}
END_TEST

START_TEST(backends_that_are_not_eligible_serve_one_priority_at_a_time)
{
	RUN({ VIP WEB ORDERED " ; " HEALTH(1) " ; " HEALTH(2) " ; " HEALTH(3), "1:80" }, { "gone host1", "2:80" });
}
END_TEST

START_TEST(with_manual_failback_a_priority_serves_for_as_long_as_it_can)
{
	RUN({ VIP "manual=1 " WEB ORDERED, "1:80" }, { HEALTH(1), "2:80" }, { "-" HEALTH(1), "2:80" },
	    { HEALTH(1) " ; " HEALTH(2) " ; " HEALTH(3), "2:80" }, { "-" HEALTH(1) " ; -" HEALTH(2), "2:80" },
	    { VIP "manual=1 " WEB ORDERED " 10.1.1.2:81", "2:80" }, { "-" HEALTH(2) " to=81", "2:80" },
	    { VIP "manual=1 " WEB ORDERED, "2:80" }, { HEALTH(2), "1:80" }, { "-" HEALTH(2), "1:80" },
	    { "drain 10.1.1.1", "2:80" }, { "-drain 10.1.1.1", "2:80" }, { VIP WEB ORDERED, "1:80" });
}
END_TEST

START_TEST(each_instance_has_its_own_health_and_priority)
{
	RUN({ VIP WEB "10.1.1.1:80 10.1.1.2:80 10.1.1.2:81 10.1.1.2:82!", "1:80 2:80 2:81" },
	    { HEALTH(2) " to=80", "1:80 2:81" }, { HEALTH(2) " to=81", "1:80" }, { HEALTH(1), "2:82" },
	    { "gone host1 ; gone host2", "2:82" }, { "-gone host2 ; -" HEALTH(2) " to=80", "2:80" });
}
END_TEST

START_TEST(an_instance_keeps_its_health_when_a_sibling_comes_or_goes)
{
	RUN({ VIP WEB "10.1.1.1:80 10.1.1.2:80 ; " HEALTH(2), "1:80" },
	    { VIP WEB "10.1.1.1:80 10.1.1.2:80 10.1.1.2:81", "1:80" }, { "-" HEALTH(2) " to=81", "1:80 2:81" },
	    { VIP WEB "10.1.1.1:80 10.1.1.2:80", "1:80" }, { "-" HEALTH(2), "1:80 2:80" });
}
END_TEST

START_TEST(an_address_has_the_weight_of_its_serving_instances)
{
	begin();
	must_apply(&state, VIP WEB "10.1.1.1:80*2 10.1.1.1:81*3 10.1.1.1:82!");
	const struct generation *g = endpoint_history_present(the_history()->endpoints);
	ck_assert(g->n_members == 1 && g->members[0].weight == 5);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(affinity_keeps_no_client_outside_the_serving_priority)
{
	const struct ip_addr backup = addr_of("10.1.1.2");
	begin();
	must_apply(&state, VIP "web tcp 80 affinity=1 probe=80 " ORDERED);
	must_apply(&state, HEALTH(1));
	ck_assert(vip_history_is_keeper(the_history(), &backup));
	must_apply(&state, "-" HEALTH(1));
	ck_assert(vip_history_has_dip(the_history(), &backup) && !vip_history_is_keeper(the_history(), &backup));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_edit_never_changes_another_instance)
{
	static const struct {
		enum vip_edit_kind kind;
		uint16_t port;
		const char *listed; // NULL: it is refused
	} rows[] = {
		{ VIP_EDIT_ADD_BACKEND, 82, "1:80 2:80 2:81 2:82" },
		{ VIP_EDIT_ADD_BACKEND, 81, "1:80 2:80 2:81" },
		{ VIP_EDIT_ADD_BACKEND, 0, nullptr },
		{ VIP_EDIT_REMOVE_BACKEND, 80, "1:80 2:81" },
		{ VIP_EDIT_REMOVE_BACKEND, 82, "1:80 2:80 2:81" },
		{ VIP_EDIT_REMOVE_BACKEND, 0, "1:80" },
	};
	begin();
	must_apply(&state, VIP WEB "10.1.1.1:80 10.1.1.2:80 10.1.1.2:81");
	const struct vip_config *vip = store_vip(&state.store, 0);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const struct vip_edit edit = { vip->vip, rows[i].kind, .dip = addr_of("10.1.1.2"), .port = rows[i].port };
		struct change c = {};
		const int code = vip_edits_resolve(&edit, vip, nullptr, &c, &(struct error){});
		ck_assert_pstr_eq(code == 0 ? describe(c.vip->endpoints, nullptr) : nullptr, rows[i].listed);
		change_fini(&c);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(the_instances_of_an_address_and_the_own_probes_have_limits)
{
	struct endpoint_dip dips[LIMIT_INSTANCES + 1];
	struct endpoint e = { "web", 6, .port = 80, .n_dips = LIMIT_INSTANCES, .dips = dips };
	struct vip_config vip = { .vip = addr_of("203.0.113.10"), .tenant = "shop", .n_endpoints = 1, .endpoints = &e };
	struct error err = {};
	for (uint16_t i = 0; i <= LIMIT_INSTANCES; i++)
		dips[i] = (struct endpoint_dip){ .dip = addr_of("10.1.1.1"), .port = (uint16_t)(1 + i), .weight = 1 };
	ck_assert_msg(vip_config_validate(&vip, &err) == 0, "%s", err.text);
	e.n_dips++;
	ck_assert(vip_config_validate(&vip, &err) != 0 && strstr(err.text, "more than 64 ports") != nullptr);
	e.n_dips = 2;
	dips[0].weight = LIMIT_WEIGHT;
	ck_assert(vip_config_validate(&vip, &err) != 0 && strstr(err.text, "add up") != nullptr);
	for (uint16_t i = 0; i <= LIMIT_OWN_PROBES; i++)
		ck_assert_int_eq(endpoint_set_own_probe(&e, dips, &(struct probe){ .type = PROBE_TCP, .port = i }, &err),
		                 i < LIMIT_OWN_PROBES ? 0 : ERR_LIMIT);
	memory_free(e.own_probes);
}
END_TEST

SUITE_MAIN("priorities", the_best_priority_with_enough_backends_serves,
           backends_that_are_not_eligible_serve_one_priority_at_a_time,
           with_manual_failback_a_priority_serves_for_as_long_as_it_can, each_instance_has_its_own_health_and_priority,
           an_instance_keeps_its_health_when_a_sibling_comes_or_goes,
           an_address_has_the_weight_of_its_serving_instances, affinity_keeps_no_client_outside_the_serving_priority,
           an_edit_never_changes_another_instance, the_instances_of_an_address_and_the_own_probes_have_limits)
