#include "tests/unit/manager/clients/kubernetes/core/sync/managers.h"

#include "common/model/schema.h"
#include "manager/core/queries/query_answer.h"
#include "tests/unit/manager/core/pools/pools.h"

#define TENANT "tenant/prod"

static struct cluster_state backup;
static bool ignores_reserved;

void managers_begin(void)
{
	char command[32];
	(void)text_format(command, sizeof command, "schema %u ; cluster 7", SCHEMA_KNOWN);
	ignores_reserved = false;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	now_ms = TEST_TIME_MS;
	must_apply(&state, command);
	managers_set_pool("public", PUBLIC_RANGES, "prod");
	managers_set_pool("other", "198.19.0.1-198.19.3.254", "prod");
	managers_set_verbs(GRANT_ALL_VERBS);
	copy_by_snapshot(&state, &backup);
}

void managers_ignore_reserved(void)
{
	ignores_reserved = true;
}

void managers_end(void)
{
	cluster_state_fini(&state);
	cluster_state_fini(&backup);
}

const struct store *managers_store(void)
{
	return &state.store;
}

const struct vip_config *managers_vip(const char *addr)
{
	const struct ip_addr vip = addr_of(addr);
	return store_lookup_vip(&state.store, &vip);
}

const struct error *managers_command(const struct kube_sync_request *r)
{
	const struct change_list *changes = &r->changes;
	struct state_command command = { .terms = { .takes_over = r->takes_over } };
	if (r->n_reserved > 0 && !ignores_reserved) {
		command.terms.n_reserved = r->n_reserved;
		command.terms.reserved = memory_copy(r->reserved, r->n_reserved * sizeof *r->reserved);
	}
	struct change c;
	for (uint32_t i = 0; i < changes->n; i++)
		ck_assert(change_copy(&changes->items[i], &c) == 0 && change_list_append(&command.changes, &c) == 0);
	return apply(TENANT, &command) == 0 ? NULL : &err;
}

struct change_list managers_query(struct query q)
{
	const struct identity who = identity_of(TENANT);
	struct change_list all = { 0 };
	struct query_answer answer;
	do {
		ALLOWED(query_answer(&state, &who, &q, &answer, &err));
		ck_assert_int_eq(change_list_append_all(&all, &answer.objects), 0);
		change_list_fini(&answer.objects);
		q.from = answer.page.next;
	} while (answer.page.has_next);
	const struct pool_facts facts = state_index_pool_facts(&state.index, &state.store);
	for (uint32_t i = 0; i < all.n; i++)
		for (enum kube_family f = 0; all.items[i].key.kind == OBJECT_POOL && f < KUBE_FAMILIES; f++)
			all.items[i].pool->usage[f] = pool_usage_of(&facts, all.items[i].pool, f == KUBE_IPV4, now_ms);
	return all;
}

void managers_set_pool(const char *name, const char *ranges, const char *tenant)
{
	ALLOWED(put(OPERATOR, pool_of(name, ranges, tenant, 86400)));
}

void managers_advertise(const char *pool, const char *selector)
{
	struct advertisement a = { .by = ADVERTISE_BGP };
	struct pool next = *store_lookup_pool(&state.store, pool);
	struct state_command command = { 0 };
	ck_assert(text_copy(a.selector, sizeof a.selector, selector));
	next.advertisements = &a;
	next.n_advertisements = 1;
	next.revision = 0;
	ck_assert_int_eq(change_list_append_copy(&command.changes, OBJECT_POOL, &next), 0);
	ALLOWED(apply(OPERATOR, &command));
}

void managers_set_quota(enum quota_kind kind, uint32_t most)
{
	struct change c = { .key = object_key_of_name(OBJECT_QUOTA, "prod"), .quota.tenant = "prod" };
	c.quota.most[kind] = most;
	ALLOWED(put(OPERATOR, c));
}

void managers_set_verbs(uint32_t verbs)
{
	struct change c = grant_of(TENANT, "prod", "10.1.0.0/16", NULL, verbs);
	c.grant->dips = memory_resize(c.grant->dips, ++c.grant->n_dips, sizeof *c.grant->dips);
	ALLOWED(ip_prefix_parse("2001:db8:1::/64", &c.grant->dips[1], &err));
	ALLOWED(put(OPERATOR, c));
}

void managers_put(struct vip_config *vip)
{
	struct state_command command = { .terms.takes_over = true };
	struct change c = { .key = object_key_of(OBJECT_VIP, vip), .vip = vip };
	ck_assert_int_eq(change_list_append(&command.changes, &c), 0);
	ALLOWED(apply(OPERATOR, &command));
}

void managers_delete(struct ip_addr addr)
{
	ALLOWED(put(OPERATOR, deletion(addr)));
}

void managers_back_up(void)
{
	cluster_state_fini(&backup);
	copy_by_snapshot(&state, &backup);
}

void managers_restore(void)
{
	cluster_state_fini(&state);
	copy_by_snapshot(&backup, &state);
}
