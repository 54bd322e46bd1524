// A command is refused for changes of what it has read, and for no others.
#include "tests/support/suite.h"

#include "common/base/memory.h"
#include "common/base/reason.h"
#include "common/wire/changes.h"
#include "manager/clients/documents/config_diff.h"
#include "tests/unit/manager/core/pools/pools.h"

#define SHOP "tenant/shop"
#define VIP(n, tenant, port) "vip 203.0.113." #n " " tenant " web tcp " #port " 10.1.1.1:80"
#define MINE VIP(1, "shop", 81) // the change of each command

static void begin_site(void)
{
	char text[32];
	begin_with_pool("203.0.113.64-203.0.113.70", "shop", 5);
	(void)text_format(text, sizeof text, "schema %u", SCHEMA_KNOWN);
	must_apply(&state, text);
	ck_assert_int_eq(submit(OPERATOR, grant_of(SHOP, "shop", "10.1.1.0/30", "203.0.113.0/29", GRANT_APPLY)), 0);
	must_apply(&state, VIP(1, "shop", 80) " ; " VIP(2, "shop", 80) " ; " VIP(9, "bank", 80));
}

// The command takes the way of Raft's log.
static int apply_reading(const char *author, uint64_t since, struct read_set reads)
{
	struct state_command sent = command_of(TEST_TIME_MS, MINE);
	struct state_command logged;
	struct apply_result result;
	uint8_t *bytes;
	size_t n;
	(void)text_copy(sent.author, sizeof sent.author, author);
	sent.terms = (struct command_terms){ .since_version = since, .reads = reads };
	ck_assert_int_eq(command_encode(&sent, &bytes, &n), 0);
	ck_assert_int_eq(command_decode(bytes, n, &logged, &err), 0);
	const int code = cluster_state_apply(&state, &logged, &result, &err);
	ck_assert_msg(code == 0 || error_reason(&err) == REASON_CONFIG_CHANGED, "%s", err.text);
	if (code == 0)
		apply_result_fini(&result);
	change_list_fini(&sent.changes);
	state_command_fini(&logged);
	memory_free(bytes);
	return code;
}

START_TEST(only_changes_of_what_was_read_refuse_a_command)
{
	struct ip_addr ids[] = { addr_of("203.0.113.2"), addr_of("203.0.113.9"), vip_version_settings_id };
	struct selector_term labelled = { .label.key = "app" };
	const struct read_set listed = { .extent = READ_LISTED, .n_ids = 1, .ids = ids };
	const struct read_set of_shop = { .extent = READ_VIPS, .tenant = "shop" };
	const struct {
		const char *author;
		struct read_set reads;
		const char *meanwhile;
		bool is_refused;
	} cases[] = {
		{ OPERATOR, { .extent = READ_EVERYTHING }, VIP(9, "bank", 81), true },
		{ OPERATOR, { .extent = READ_LISTED }, VIP(2, "shop", 81), false },
		{ OPERATOR, { .extent = READ_LISTED }, VIP(1, "shop", 82), true },
		{ OPERATOR, { .extent = READ_LISTED }, "-vip 203.0.113.1", true },
		{ OPERATOR, listed, VIP(2, "shop", 81), true },
		{ OPERATOR, listed, "-vip 203.0.113.2", true },
		{ OPERATOR, listed, VIP(3, "shop", 80) " ; settings 77", false },
		{ OPERATOR, { .extent = READ_LISTED, .n_ids = 1, .ids = ids + 2 }, "settings 77", true },
		{ OPERATOR, of_shop, VIP(9, "bank", 81) " ; " VIP(10, "bank", 80) " ; settings 77", false },
		{ OPERATOR, of_shop, "-vip 203.0.113.9", false },
		{ OPERATOR, of_shop, VIP(3, "shop", 80), true },
		{ OPERATOR, of_shop, VIP(2, "shop", 81), true },
		{ OPERATOR, of_shop, "-vip 203.0.113.2", true },
		{ OPERATOR, { .extent = READ_VIPS }, VIP(9, "bank", 81), true },
		{ OPERATOR, { .extent = READ_VIPS, .owner = "ansible" }, VIP(3, "shop", 80), false },
		{ OPERATOR, { .extent = READ_VIPS, .n_selector = 1, .selector = &labelled }, VIP(3, "shop", 80), false },
		{ OPERATOR, { .extent = READ_VISIBLE }, "settings 77", true },
		{ SHOP, { .extent = READ_VIPS }, VIP(9, "bank", 81), false },
		{ SHOP, { .extent = READ_VIPS, .tenant = "bank" }, VIP(9, "bank", 81), false },
		{ SHOP, { .extent = READ_VISIBLE }, VIP(9, "bank", 81) " ; settings 77", false },
		{ SHOP, { .extent = READ_VISIBLE }, "-vip 203.0.113.2", true },
		// A tenant does not learn whether a foreign VIP has changed.
		{ SHOP, { .extent = READ_LISTED, .n_ids = 1, .ids = ids + 1 }, VIP(10, "bank", 80), true },
	};
	for (size_t k = 0; k < 2 * sizeof cases / sizeof *cases; k++) {
		const size_t i = k / 2;
		begin_site();
		const uint64_t since = state.store.version;
		must_apply(&state, cases[i].meanwhile);
		if (k % 2 == 1) // a replica that was restored decides alike
			replace_by_snapshot(&state);
		ck_assert_msg((apply_reading(cases[i].author, since, cases[i].reads) != 0) == cases[i].is_refused, "case %zu",
		              i);
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_tenant_is_denied_a_foreign_vip_whenever_that_has_changed)
{
	begin_site();
	must_apply(&state, VIP(9, "bank", 81));
	for (uint64_t since = 1; since <= state.store.version; since++) {
		struct state_command command = command_of(TEST_TIME_MS, "author " SHOP " ; " VIP(9, "shop", 80));
		command.terms = (struct command_terms){ .since_version = since, .reads.extent = READ_LISTED };
		ck_assert_int_eq(cluster_state_apply(&state, &command, &(struct apply_result){ 0 }, &err), ERR_DENIED);
		state_command_fini(&command);
	}
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_name_must_still_be_free)
{
	begin_site();
	const uint64_t since = state.store.version;
	struct change other = named("shop", 7, "0.0.0.0");
	struct ip_addr names[] = { vip_name_id("", other.vip->name), vip_name_id("bank", other.vip->name) };
	ck_assert_int_eq(submit(OPERATOR, other), 0);
	struct read_set reads = { .extent = READ_LISTED, .n_free_names = 1, .free_names = names };
	ck_assert_int_eq(apply_reading(OPERATOR, since, reads), ERR_CONFLICT);
	reads.free_names++;
	ck_assert_int_eq(apply_reading(OPERATOR, since, reads), 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_read_set_ends_before_a_set_of_values_which_the_wire_cannot_carry)
{
	struct config_scope scope = { .prunes = true };
	struct read_set reads;
	ck_assert_int_eq(config_scope_complete(&scope, "app=web,tier in (a,b),zone", &err), 0);
	ck_assert_int_eq(config_diff_list_reads(&(struct config_diff){ 0 }, &(struct config_set){ 0 }, &scope, &reads), 0);
	ck_assert_uint_eq(reads.n_selector, 1);
	memory_free(reads.selector);
	memory_free(reads.ids);
}
END_TEST

SUITE_MAIN("read-sets", a_read_set_ends_before_a_set_of_values_which_the_wire_cannot_carry,
           only_changes_of_what_was_read_refuse_a_command, a_tenant_is_denied_a_foreign_vip_whenever_that_has_changed,
           a_name_must_still_be_free)
