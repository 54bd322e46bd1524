// The managers' side of changes: dry runs, terms and edits.
#include "tests/support/suite.h"

#include "common/wire/changes.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/api/plan/submit.h"
#include "manager/core/edits/vip_edits.h"
#include "tests/unit/manager/core/pools/pools.h"

#define SHOP "tenant/shop"

static unsigned seed;

static void begin_with_tenant(void)
{
	const struct quota quota = { .tenant = "shop", .most[QUOTA_VIPS] = 4 };
	begin_with_pool("203.0.113.1-203.0.113.5", "shop", 5);
	must_apply(&state, "schema 17 ; host h0 10.0.0.20 ; host h1 10.0.0.21");
	ck_assert_int_eq(
		submit(OPERATOR, grant_of(SHOP, "shop", "10.1.1.0/30", "203.0.113.0/29", GRANT_APPLY | GRANT_DELETE)), 0);
	ck_assert_int_eq(submit(OPERATOR, (struct change){ .key = object_key_of(OBJECT_QUOTA, &quota), .quota = quota }),
	                 0);
}

static void add_random_change(struct change_list *changes)
{
	char text[160];
	const int vip = 1 + rand_r(&seed) % 10;
	const int dip = 1 + rand_r(&seed) % 4;
	const char *tenant = rand_r(&seed) % 4 != 0 ? "shop" : "bank";
	switch (rand_r(&seed) % 12) {
	case 0: (void)text_format(text, sizeof text, "vip 203.0.113.%d %s snat 10.1.1.%d", vip, tenant, dip); break;
	case 1:
		(void)text_format(text, sizeof text, "vip 203.0.113.%d %s web tcp 80 10.1.1.%d:80", vip, tenant, dip);
		break;
	case 2:
		(void)text_format(text, sizeof text, "dip 10.1.1.%d h%d vm%d if%d 02:00:00:00:00:0%d", dip, vip % 2, dip, dip,
		                  dip);
		break;
	case 3: (void)text_format(text, sizeof text, "-dip 10.1.1.%d", dip); break;
	case 4: (void)text_format(text, sizeof text, "%sdrain 10.1.1.%d", vip % 2 != 0 ? "-" : "", dip); break;
	case 5: (void)text_format(text, sizeof text, "settings %d", 60 + dip); break;
	case 6:
		(void)text_format(text, sizeof text, vip % 3 != 0 ? "host h%d 10.0.0.2%d" : "-host h%d", dip % 2, dip % 2);
		break;
	case 7:
	case 8: (void)text_format(text, sizeof text, "-vip 203.0.113.%d", vip); break;
	default: {
		struct change c = vip == 1 ? pool_of("p", "203.0.113.1-203.0.113.5", "shop", (uint32_t)dip)
		                           : named(tenant, (uint32_t)vip, "0.0.0.0");
		ck_assert_int_eq(change_list_append(changes, &c), 0);
		return;
	}
	}
	struct change_list one = changes_of(text);
	ck_assert_int_eq(change_list_append_all(changes, &one), 0);
}

static struct state_command random_command(void)
{
	char text[96];
	(void)text_format(text, sizeof text, rand_r(&seed) % 6 == 0 ? "author %s ; expect 203.0.113.%d 0" : "author %s",
	                  rand_r(&seed) % 3 == 0 ? SHOP : OPERATOR, 1 + rand_r(&seed) % 10);
	struct state_command command = command_of(now_ms += 300, text);
	do
		add_random_change(&command.changes);
	while (rand_r(&seed) % 3 == 0);
	return command;
}

struct outcome {
	struct error err;
	bool is_changed;
};

static struct outcome run_copy(struct cluster_state *s, const struct state_command *command, bool is_dry)
{
	struct outcome o = { 0 };
	struct apply_result result = { 0 };
	struct state_command copy;
	uint8_t *bytes;
	size_t n;
	ck_assert(command_encode(command, &bytes, &n) == 0 && command_decode(bytes, n, &copy, NULL) == 0);
	const int code = is_dry ? cluster_state_try(s, &copy, &result.is_changed, &o.err)
	                        : cluster_state_apply(s, &copy, &result, &o.err);
	o.err.code = (enum error_code)code;
	o.is_changed = code == 0 && result.is_changed;
	apply_result_fini(&result);
	state_command_fini(&copy);
	memory_free(bytes);
	return o;
}

START_TEST(a_dry_run_answers_as_the_command_does_and_no_replica_diverges)
{
	static struct cluster_state follower;
	uint32_t codes = 0;
	seed = test_seed();
	begin_with_tenant();
	copy_by_snapshot(&state, &follower);
	for (int i = 0; i < 2000; i++) {
		struct state_command command = random_command();
		const struct outcome dry = run_copy(&state, &command, true);
		codes |= 1u << -dry.err.code;
		if (rand_r(&seed) % 2 == 0) {
			const struct outcome real = run_copy(&follower, &command, false);
			ck_assert_int_eq(run_copy(&state, &command, false).err.code, real.err.code);
			ck_assert_int_eq(dry.err.code, real.err.code);
			ck_assert_str_eq(dry.err.text, real.err.text);
			ck_assert_int_eq(dry.is_changed, real.is_changed);
		}
		ck_assert(i % 16 != 15 || snapshots_are_equal(&state, &follower));
		state_command_fini(&command);
	}
	const uint32_t wanted = 1u | 1u << -ERR_DENIED | 1u << -ERR_LIMIT | 1u << -ERR_CONFLICT | 1u << -ERR_NOT_FOUND;
	ck_assert_uint_eq(codes & wanted, wanted);
	cluster_state_fini(&follower);
	cluster_state_fini(&state);
}
END_TEST

static struct error try_text(const char *text)
{
	struct state_command command = command_of(now_ms, text);
	const struct outcome o = run_copy(&state, &command, true);
	state_command_fini(&command);
	return o.err;
}

#define GUARDED "expect 203.0.113.9 1 ; vip 203.0.113.7 shop snat 10.1.1.1"

START_TEST(terms_guard_untouched_objects)
{
	begin_with_pool("203.0.113.1", NULL, 5);
	err = try_text("schema 17 ; " GUARDED);
	ck_assert_msg(error_row(&err)->retry == RETRY_AFRESH, "%s", err.text);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(terms_tell_a_tenant_nothing_about_other_tenants)
{
	begin_with_tenant();
	const struct error absent = try_text("author " SHOP " ; " GUARDED);
	must_apply(&state, "vip 203.0.113.9 bank snat 10.1.9.1");
	const struct error foreign = try_text("author " SHOP " ; " GUARDED);
	ck_assert_int_eq(error_reason(&absent), REASON_OBJECT_CHANGED);
	ck_assert_str_eq(foreign.text, absent.text);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_older_leader_finds_no_command_in_a_dry_run)
{
	struct message m = { .type = MESSAGE_COMMAND_REQUEST,
		                 .changes = changes_of("-vip 203.0.113.1"),
		                 .terms.is_dry_run = true };
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(message_encode(&m, &bytes, &n), 0);
	message_fini(&m);
	ck_assert_mem_eq(bytes, "\xf2\x1a", 2); // field 430 of the envelope, and no other
	ck_assert_uint_eq(bytes[2], n - 3);
	ck_assert_int_eq(message_decode(bytes, n, &m, NULL), 0);
	ck_assert(m.type == MESSAGE_COMMAND_REQUEST && m.terms.is_dry_run && m.changes.n == 1);
	message_fini(&m);
	memory_free(bytes);
}
END_TEST

START_TEST(only_the_first_give_removes_endpoints_and_take_deletes_a_vip_without_them)
{
	struct vip_config *old = vip_of("203.0.113.1 shop drain_s=60 web tcp 80 10.1.1.1:80 , snat 10.1.1.1");
	struct vip_config *mixed = vip_of("203.0.113.1 shop web tcp 80 10.1.1.1:80");
	const struct vip_edit give = { .vip = old->vip, .kind = VIP_EDIT_GIVE, .dip = addr_of("10.1.1.2") };
	const struct vip_edit take = { .vip = old->vip, .kind = VIP_EDIT_TAKE };
	struct change c[4];
	mixed->vm.dip = addr_of("10.1.1.3");
	ck_assert_int_eq(vip_edits_resolve(&give, NULL, NULL, c, &err), ERR_INVALID);
	ck_assert_int_eq(vip_edits_resolve(&take, old, NULL, c, &err), ERR_NOT_FOUND);
	ck_assert_int_eq(vip_edits_resolve(&(struct vip_edit){ .kind = 99 }, old, NULL, c, &err), ERR_INVALID);
	ck_assert_int_eq(vip_edits_resolve(&give, old, NULL, &c[0], &err), 0);
	ck_assert(c[0].vip->n_endpoints == 0 && c[0].vip->n_snat_dips == 0 && c[0].vip->drain_s == 60);
	ck_assert(vip_edits_resolve(&take, c[0].vip, NULL, &c[1], &err) == 0 && c[1].is_delete);
	ck_assert_int_eq(vip_edits_resolve(&give, mixed, NULL, &c[2], &err), 0);
	ck_assert(c[2].vip->n_endpoints == 1 && ip_addr_equal(&c[2].vip->vm.dip, &give.dip));
	ck_assert(vip_edits_resolve(&take, mixed, NULL, &c[3], &err) == 0 && !c[3].is_delete &&
	          !vip_config_has_vm(c[3].vip));
	for (int i = 0; i < 4; i++)
		change_fini(&c[i]);
	vip_config_destroy(old);
	vip_config_destroy(mixed);
}
END_TEST

#define TWO_ENDPOINTS "vip 203.0.113.1 shop web tcp 80 10.1.1.1:8080 , dns udp 53 10.1.1.1:53 10.1.1.2:5353"

START_TEST(a_backend_gets_only_a_port_that_is_beyond_doubt)
{
	static const struct {
		struct vip_edit edit;
		const char *refused_field; // NULL: it is accepted
		uint16_t port;
	} rows[] = {
		{ { .endpoint = "web" }, NULL, 8080 }, { { .endpoint = "web", .port = 81 }, NULL, 81 },
		{ { .endpoint = "dns" }, "port", 0 },  { { .endpoint = "" }, "port", 0 },
		{ { .port = 81 }, "endpoint", 0 },     { { .endpoint = "ssh" }, "endpoint", 0 },
	};
	struct change_list now = changes_of(TWO_ENDPOINTS);
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct vip_edit edit = rows[i].edit;
		struct error why = { 0 };
		struct change c;
		edit.kind = VIP_EDIT_ADD_BACKEND;
		edit.vip = now.items[0].key.addr;
		edit.dip = addr_of("10.1.1.3");
		const int code = vip_edits_resolve(&edit, now.items[0].vip, NULL, &c, &why);
		ck_assert_str_eq(why.field, rows[i].refused_field != NULL ? rows[i].refused_field : "");
		if (code != 0)
			continue;
		ck_assert_uint_eq(endpoint_lookup_dip(&c.vip->endpoints[0], &edit.dip)->port, rows[i].port);
		ck_assert_uint_eq(c.vip->endpoints[1].n_dips, 2);
		change_fini(&c);
	}
	change_list_fini(&now);
}
END_TEST

START_TEST(edits_of_backends_act_like_those_of_a_set_and_can_be_repeated)
{
	enum { N_DIPS = 6 };
	uint16_t weights[N_DIPS] = { 1 }; // 0: it is no backend
	struct change_list first = changes_of("vip 203.0.113.1 shop web tcp 80 10.1.1.1:8080");
	struct change *now = &first.items[0];
	seed = test_seed();
	for (int step = 0; step < 500; step++) {
		const int i = rand_r(&seed) % N_DIPS;
		struct vip_edit edit = { .vip = now->key.addr, .dip = addr_of("10.1.1.1"), .port = 8080 };
		edit.kind = rand_r(&seed) % 2 == 0 ? VIP_EDIT_ADD_BACKEND : VIP_EDIT_REMOVE_BACKEND;
		edit.weight = (uint16_t)(rand_r(&seed) % 3);
		edit.dip.bytes[15] += (uint8_t)i;
		if (edit.kind == VIP_EDIT_REMOVE_BACKEND)
			weights[i] = 0;
		else if (edit.weight != 0 || weights[i] == 0)
			weights[i] = edit.weight != 0 ? edit.weight : 1;
		struct change once;
		struct change twice;
		ck_assert_int_eq(vip_edits_resolve(&edit, now->vip, NULL, &once, NULL), 0);
		ck_assert_int_eq(vip_edits_resolve(&edit, once.vip, NULL, &twice, NULL), 0);
		ck_assert(vip_config_equal(once.vip, twice.vip));
		change_fini(&twice);
		change_fini(now);
		*now = once;
		for (int k = 0; k < N_DIPS; k++) {
			edit.dip.bytes[15] = (uint8_t)(1 + k);
			const struct endpoint_dip *found = endpoint_lookup_dip(&now->vip->endpoints[0], &edit.dip);
			ck_assert_uint_eq(found != NULL ? found->weight : 0, weights[k]);
		}
	}
	change_list_fini(&first);
}
END_TEST

static struct change whole_vip(const char *addr)
{
	struct vip_config *vip = memory_array(1, sizeof *vip);
	*vip = (struct vip_config){ .vip = addr_of(addr), .tenant = "shop", .vm.dip = addr_of("10.1.1.1") };
	return (struct change){ .key = object_key_of(OBJECT_VIP, vip), .vip = vip };
}

// The change `later` is in the third part.
static int plan_long_list(struct change first, const char *later, struct store *ret_after)
{
	char text[96];
	struct change_list changes = { 0 };
	ck_assert_int_eq(change_list_append(&changes, &first), 0);
	for (uint32_t i = 0; i < 3 * PLAN_PART_CHANGES; i++) {
		(void)text_format(text, sizeof text, "vip 198.18.%u.%u bank web tcp 80 10.1.1.9:80", i / 200, 1 + i % 200);
		struct change_list one = changes_of(i + 1 == 2 * PLAN_PART_CHANGES ? later : text);
		ck_assert_int_eq(change_list_append_all(&changes, &one), 0);
	}
	const int code = plan_apply(&state.store, &changes, TEST_TIME_MS, ret_after, &err);
	change_list_fini(&changes);
	return code;
}

START_TEST(a_plan_in_parts_counts_and_decides_as_one_command_does)
{
	struct store after;
	begin_with_tenant();
	ck_assert_int_eq(submit(OPERATOR, whole_vip("203.0.113.20")), 0);
	ck_assert_msg(plan_long_list(whole_vip("203.0.113.21"), "-vip 203.0.113.20", &after) == 0, "%s", err.text);
	ck_assert_uint_eq(after.vips.n, 3 * PLAN_PART_CHANGES);
	store_fini(&after);
	ck_assert_int_eq(plan_long_list(deletion(addr_of("203.0.113.20")), "-vip 203.0.113.99", &after), ERR_NOT_FOUND);
	ck_assert(err.change_idx == 2 * PLAN_PART_CHANGES && err.n_changes == 3 * PLAN_PART_CHANGES + 1);
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("dry-runs", a_plan_in_parts_counts_and_decides_as_one_command_does,
           a_backend_gets_only_a_port_that_is_beyond_doubt,
           edits_of_backends_act_like_those_of_a_set_and_can_be_repeated,
           a_dry_run_answers_as_the_command_does_and_no_replica_diverges, terms_guard_untouched_objects,
           terms_tell_a_tenant_nothing_about_other_tenants, an_older_leader_finds_no_command_in_a_dry_run,
           only_the_first_give_removes_endpoints_and_take_deletes_a_vip_without_them)
