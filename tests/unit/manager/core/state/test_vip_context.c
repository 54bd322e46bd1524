// What a reader is told who asks about one VIP: all that its warnings need, and nothing that grows with the cluster.
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/schema.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/core/state/vip_context.h"
#include "tests/unit/manager/objects.h"

// DIPs 1 to 6 are attached, each on a host of its own; each but the first has something against it.
static void begin(struct cluster_state *s)
{
	ck_assert_int_eq(cluster_state_init(s), 0);
	must_apply(s, "cluster 7 ; manager 1 10.0.0.11:7400 10.0.0.11:7401 ; mux mux1 10.0.0.31 ; settings 60");
	for (int i = 1; i <= 6; i++) {
		char text[160];
		ck_assert(text_format(text, sizeof text,
		                      "host host%d 10.0.0.2%d ; dip 10.1.1.%d host%d vm%d if%d 02:00:00:00:00:0%d", i, i, i, i,
		                      i, i, i));
		must_apply(s, text);
	}
	must_apply(s, "schema 3");
	must_apply(
		s, "vip 203.0.113.10 shop web tcp 80 probe=80 10.1.1.1:80 10.1.1.2:80 10.1.1.3:80 , snat 10.1.1.1 10.1.1.5");
	must_apply(s, "vip 203.0.113.11 shop web tcp 80 probe=80 10.1.1.1:80 10.1.1.3:80 10.1.1.4:80 10.1.1.6:80");
	must_apply(s, "unhealthy 10.1.1.2 203.0.113.10 tcp 80 cause=refused");
	must_apply(s, "drain 10.1.1.3 203.0.113.10 ; drain 10.1.1.4");
	must_apply(s, "unhealthy 10.1.1.5 cause=missing ; gone host6 cause=silent");
}

static struct store get_context(const struct store *s, const struct vip_config *vip)
{
	struct ip_addr dips[16];
	struct change_list list;
	struct store context;
	uint32_t n = 0;
	for (uint32_t i = 0; vip->n_endpoints > 0 && i < vip->endpoints[0].n_dips; i++) // which are sorted
		dips[n++] = vip->endpoints[0].dips[i].dip;
	ck_assert_int_eq(vip_context_get(s, &vip->vip, dips, n, &list), 0);
	store_init(&context);
	ck_assert_int_eq(store_apply_update(&context, &list, true, s->version), 0);
	context.schema = s->schema;
	change_list_fini(&list);
	return context;
}

START_TEST(it_has_the_vip_and_what_is_said_of_the_dips_that_were_asked_for)
{
	struct cluster_state s;
	begin(&s);
	struct vip_config *vip = vip_of("203.0.113.10 shop web tcp 80 10.1.1.2:80 10.1.1.4:80 10.1.1.6:80 10.1.1.9:80");
	struct store context = get_context(&s.store, vip);
	ck_assert(context.has_cluster && context.has_settings && !context.has_keys);
	ck_assert_uint_eq(context.vips.n, 1);
	ck_assert(vip_config_equal(store_vip(&context, 0), store_lookup_vip(&s.store, &vip->vip)));
	ck_assert_uint_eq(context.histories.n, 1);
	ck_assert_uint_eq(context.dips.n, 3);
	ck_assert_uint_eq(context.unhealthy.n, 1);
	ck_assert_uint_eq(context.drains.n, 1);
	ck_assert_uint_eq(context.gone_hosts.n, 1);
	ck_assert_uint_eq(context.muxes.n + context.hosts.n + context.managers.n, 0);
	store_fini(&context);
	vip_config_destroy(vip);
	cluster_state_fini(&s);
}
END_TEST

static char *warnings_of(struct store *before, const char *text)
{
	struct change_list changes = changes_of(text);
	json_t *warnings = plan_warnings(before, &changes, 0, TEST_TIME_MS);
	ck_assert_msg(warnings != NULL, "%s", text);
	char *dump = json_dumps(warnings, 0);
	json_decref(warnings);
	change_list_fini(&changes);
	return dump;
}

// Every set of DIPs, attached or not, for a VIP that is there and one that comes.
START_TEST(a_change_has_the_same_warnings_by_it_as_by_the_whole_state)
{
	static const char *const vips[] = { "203.0.113.10", "203.0.113.12" };
	struct cluster_state s;
	uint32_t n_unhealthy = 0;
	begin(&s);
	for (unsigned set = 1; set < 1u << 8; set++)
		for (unsigned k = 0; k < 4; k++) {
			char text[256];
			ck_assert(text_format(text, sizeof text, "vip %s shop web tcp %d probe=80", vips[k / 2], 80 + (int)k % 2));
			for (int i = 1; i <= 8; i++)
				if ((set >> (i - 1) & 1) != 0)
					ck_assert(text_format(text + strlen(text), sizeof text - strlen(text), " 10.1.1.%d:80", i));
			struct vip_config *vip = vip_of(text + strlen("vip "));
			struct store context = get_context(&s.store, vip);
			char *want = warnings_of(&s.store, text);
			char *got = warnings_of(&context, text);
			ck_assert_msg(strcmp(got, want) == 0, "%s\n%s\n%s", text, got, want);
			n_unhealthy += strstr(got, "is eligible for new connections") != NULL;
			free(want);
			free(got);
			store_fini(&context);
			vip_config_destroy(vip);
		}
	ck_assert_uint_gt(n_unhealthy, 100);
	cluster_state_fini(&s);
}
END_TEST

START_TEST(a_failed_probe_does_not_count_against_a_change_of_what_is_probed)
{
	static const struct {
		const char *endpoint;
		bool warns;
	} rows[] = {
		{ "probe=80 10.1.1.2:80*2", true },
		{ "probe=80 10.1.1.2:81", true }, // the probe has a port of its own
		{ "probe=81 10.1.1.2:80", false },
		{ "probe=81 10.1.1.5:80", true }, // the port of this VM is closed
	};
	static struct cluster_state s;
	begin(&s);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char text[128];
		ck_assert(text_format(text, sizeof text, "vip 203.0.113.10 shop web tcp 80 %s", rows[i].endpoint));
		char *warnings = warnings_of(&s.store, text);
		ck_assert_msg((strstr(warnings, "is eligible") != NULL) == rows[i].warns, "%s: %s", text, warnings);
		free(warnings);
	}
	cluster_state_fini(&s);
}
END_TEST

SUITE_MAIN("vip context", a_failed_probe_does_not_count_against_a_change_of_what_is_probed,
           it_has_the_vip_and_what_is_said_of_the_dips_that_were_asked_for,
           a_change_has_the_same_warnings_by_it_as_by_the_whole_state)
