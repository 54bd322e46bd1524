#include "manager/core/state/group_rules.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"

// Checks the limit on the rules of a DIP, whose groups are about to gain `n_more` rules.
static int check_rule_count(const struct store *s, const struct dip_policy *p, uint32_t n_more, struct error *err)
{
	uint32_t n = n_more;
	for (uint32_t i = 0; i < p->n_groups; i++) {
		const struct security_group *g = store_lookup_group(s, &p->groups[i]);
		n += g != nullptr ? g->n_rules : 0;
	}
	if (n <= LIMIT_RULES_PER_DIP)
		return 0;
	return error_set(err, ERR_LIMIT,
	                 "rules: the security groups of DIP %s would have %u rules together; the limit is %u",
	                 IP_ADDR_TEXT(&p->dip), n, LIMIT_RULES_PER_DIP);
}

static int check_room(const struct cluster_state *s, const char *tenant, struct error *err)
{
	const uint32_t n = (uint32_t)state_index_usage(&s->index, tenant)->counts.n[QUOTA_GROUPS];
	if (s->store.groups.n >= LIMIT_GROUPS)
		return error_set(err, ERR_LIMIT, "the site holds %u security groups already, which is the limit", LIMIT_GROUPS);
	if (n >= LIMIT_GROUPS_PER_TENANT)
		return error_set(err, ERR_LIMIT, "tenant \"%s\" has %u security groups already, which is the limit", tenant, n);
	return 0;
}

static int check_group_put(const struct cluster_state *s, struct security_group *g, struct error *err)
{
	TRY(security_group_validate(g, err));
	const struct security_group *old = store_lookup_group(&s->store, &g->id);
	if (old == nullptr)
		return check_room(s, g->tenant, err);
	if (strcmp(old->name, g->name) != 0 || strcmp(old->tenant, g->tenant) != 0)
		return error_set(err, ERR_CONFLICT, "group: \"%s\" has the same hash as another group; choose another name",
		                 g->name);
	// No member has more rules than its tenant, so a large group is rarely walked.
	const uint32_t n_more = g->n_rules > old->n_rules ? g->n_rules - old->n_rules : 0;
	if (n_more == 0 || state_index_usage(&s->index, g->tenant)->n_rules + n_more <= LIMIT_RULES_PER_DIP)
		return 0;
	uint32_t i = 0;
	for (const struct dip_policy *member; (member = cluster_state_next_member(s, &g->id, &i)) != nullptr;)
		TRY(check_rule_count(&s->store, member, n_more, err));
	return 0;
}

static int check_group_delete(const struct cluster_state *s, const struct ip_addr *id, struct error *err)
{
	char name[GROUP_TEXT_BYTES];
	const struct security_group *g = store_lookup_group(&s->store, id);
	if (g == nullptr)
		return error_set(err, ERR_NOT_FOUND,
		                 "group: there is no such security group; `anantactl group list` shows them");
	uint32_t i = 0;
	const struct dip_policy *member = cluster_state_next_member(s, id, &i);
	if (member != nullptr)
		return error_set(err, ERR_CONFLICT,
		                 "group: %s has members, such as %s; take them out with `anantactl dip set` first",
		                 security_group_format(g, name), IP_ADDR_TEXT(&member->dip));
	return 0;
}

static int check_policy_put(const struct store *s, struct dip_policy *p, struct error *err)
{
	TRY(dip_policy_validate(p, err));
	if (store_lookup_address(s, &p->dip) == nullptr)
		return error_set(err, ERR_NOT_FOUND, "dip: %s is not attached", IP_ADDR_TEXT(&p->dip));
	for (uint32_t i = 0; i < p->n_groups; i++) {
		const struct security_group *g = store_lookup_group(s, &p->groups[i]);
		if (g == nullptr || strcmp(g->tenant, p->tenant) != 0)
			return error_set(err, ERR_NOT_FOUND,
			                 "groups: one of them is not a security group of tenant \"%s\"; see `anantactl group list`",
			                 p->tenant);
	}
	return check_rule_count(s, p, 0, err);
}

int group_rules_check(const struct cluster_state *s, struct change *c, struct error *err)
{
	if (c->is_delete)
		return c->key.kind == OBJECT_GROUP ? check_group_delete(s, &c->key.addr, err) : 0;
	return c->key.kind == OBJECT_GROUP ? check_group_put(s, c->group, err)
	                                   : check_policy_put(&s->store, c->policy, err);
}
