// A VM gets its tenant and groups back when it starts again after its host has freed its address.
#include "tests/unit/manager/core/trust/owners.h"

#define DAY_MS 86400000ull

// `tenant`: what the VM's definition names, or NULL.
static int start(const char *agent, const char *dip, const char *vm, const char *tenant)
{
	struct state_command command = { 0 };
	struct dip_info info = { .dip = addr_of(dip) };
	(void)text_copy(info.vm, sizeof info.vm, vm);
	struct change c = change_of_step(&info, strchr(agent, '/') + 1, MOVE_START);
	(void)text_copy(c.dip.interface, sizeof c.dip.interface, "if1");
	c.dip.move.clears_omitted = true;
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	if (tenant != NULL) {
		c = test_put_policy(dip, tenant, "");
		ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	}
	return apply(agent, &command);
}

static void free_address(const char *author, const char *dip)
{
	const struct dip_info *info = store_lookup_address(&state.store, ADDR(dip));
	struct change stop = change_of_step(info, info->host, MOVE_STOP);
	stop.dip.move.frees_address = true;
	ALLOWED(put(author, stop));
	ck_assert(store_lookup_address(&state.store, ADDR(dip)) == NULL);
	ck_assert(store_lookup_policy(&state.store, ADDR(dip)) == NULL);
}

// "tenant groups"
static const char *policy_of(const char *dip)
{
	static char text[2 * NAME_BYTES];
	const struct dip_policy *p = store_lookup_policy(&state.store, ADDR(dip));
	return p != NULL && text_format(text, sizeof text, "%s %u", p->tenant, p->n_groups) ? text : "none";
}

START_TEST(only_the_same_vm_at_the_same_address_gets_its_policy_back)
{
	static const struct {
		const char *agent, *dip, *vm, *tenant;
		uint64_t days;
		const char *want;
	} rows[] = {
		{ HOST1, DIP, "web", NULL, 0, "shop 1" },
		{ HOST1, DIP, "web", "shop", 0, "shop 1" },
		{ HOST2, DIP, "web", NULL, 0, "shop 1" },
		{ HOST1, DIP, "web", NULL, FREED_POLICY_DAYS - 1, "shop 1" },
		{ HOST1, DIP, "web", NULL, FREED_POLICY_DAYS + 1, "none" },
		{ HOST1, DIP, "web", "bank", 0, "bank 0" },
		{ HOST1, DIP, "other", NULL, 0, "none" },
		{ HOST1, "10.1.1.12", "web", NULL, 0, "none" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		begin("schema 14");
		free_address(HOST1, DIP);
		replace_by_snapshot(&state);
		now_ms += rows[i].days * DAY_MS;
		ALLOWED(start(rows[i].agent, rows[i].dip, rows[i].vm, rows[i].tenant));
		ck_assert_msg(strcmp(policy_of(rows[i].dip), rows[i].want) == 0, "row %zu: %s", i, policy_of(rows[i].dip));
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(an_operator_who_frees_an_address_ends_its_policy)
{
	begin("schema 14");
	free_address(OPERATOR, DIP);
	ALLOWED(start(HOST1, DIP, "web", NULL));
	ck_assert_str_eq(policy_of(DIP), "none");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_group_that_was_deleted_meanwhile_is_left_out)
{
	const struct ip_addr id = security_group_id("shop", "web");
	begin("schema 14");
	free_address(HOST1, DIP);
	ALLOWED(put(OPERATOR, (struct change){ .key = object_key_of_addr(OBJECT_GROUP, &id), .is_delete = true }));
	ALLOWED(start(HOST1, DIP, "web", NULL));
	ck_assert_str_eq(policy_of(DIP), "shop 0");
	cluster_state_fini(&state);
}
END_TEST

START_TEST(a_host_without_the_tenant_in_its_grant_is_refused_and_the_policy_stays)
{
	begin("schema 14");
	free_address(HOST1, DIP);
	ALLOWED(put(OPERATOR, grant_of(HOST2, "bank", "10.1.0.0/16", NULL, 0)));
	DENIED(start(HOST2, DIP, "web", NULL), "--tenants");
	ALLOWED(start(HOST1, DIP, "web", NULL));
	ck_assert(strcmp(policy_of(DIP), "shop 1") == 0 && state.store.freed_policies.n == 0);
	cluster_state_fini(&state);
}
END_TEST

START_TEST(one_policy_beyond_the_limit_displaces_the_oldest)
{
	char vm[NAME_BYTES];
	begin("schema 14");
	free_address(HOST1, DIP);
	for (uint32_t i = 0; i < FREED_POLICIES_MAX; i++) {
		now_ms++;
		(void)text_format(vm, sizeof vm, "vm%u", i);
		ALLOWED(start(HOST1, DIP, vm, NULL));
		ALLOWED(put(OPERATOR, test_put_policy(DIP, "shop", "web")));
		free_address(HOST1, DIP);
	}
	ck_assert_uint_eq(state.store.freed_policies.n, FREED_POLICIES_MAX);
	ALLOWED(start(HOST1, DIP, "web", NULL));
	ck_assert_str_eq(policy_of(DIP), "none");
	free_address(HOST1, DIP);
	ALLOWED(start(HOST1, DIP, "vm0", NULL));
	ck_assert_str_eq(policy_of(DIP), "shop 1");
	cluster_state_fini(&state);
}
END_TEST

SUITE_MAIN("freed policies", only_the_same_vm_at_the_same_address_gets_its_policy_back,
           an_operator_who_frees_an_address_ends_its_policy, a_group_that_was_deleted_meanwhile_is_left_out,
           a_host_without_the_tenant_in_its_grant_is_refused_and_the_policy_stays,
           one_policy_beyond_the_limit_displaces_the_oldest)
