#include "common/model/walls/security_group.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/scope.h"
#include "common/model/field_rows.h"

const struct field_word rule_directions[] = { { "in", RULE_IN }, { "out", RULE_OUT }, { nullptr, 0 } };

static const struct field rule_fields[] = {
	{ "direction", .type = FIELD_WORD, AT(group_rule, direction), .words = rule_directions, .is_required = true,
	  .is_shown = true, .example = "\"in\"",
	  .text = "`in`: connections to a member. `out`: connections from a member" },
	TRAFFIC_ROWS(group_rule, traffic,
	             "the remote addresses. A rule without `prefix` or `group` matches all addresses of both families",
	             false),
	{ "group", .type = FIELD_TEXT, AT(group_rule, group), .example = "\"web\"",
	  .text = "instead of `prefix`: the other end is a member of this group of the same tenant" },
};

// An empty name must not open the rule to everybody.
static int complete_rule(void *object, uint64_t given, struct error *err)
{
	const struct group_rule *r = object;
	if (r->group[0] == '\0' && field_was_given(&group_rule_record, given, "group"))
		return error_set(err, ERR_INVALID, "group: must not be empty");
	return 0;
}
const struct record group_rule_record = { "a rule", RECORD(rule_fields), complete_rule };

static const struct field group_fields[] = {
	{ "group", .type = FIELD_NAME, AT(security_group, name), .is_required = true, .example = "\"db\"",
	  .text = "unique among the tenant's security groups" },
	{ "tenant", .type = FIELD_NAME, AT(security_group, tenant), .is_required = true, .example = "\"shop\"",
	  .text = "only DIPs of this tenant can be members" },
	{ "rules", LIST(FIELD_LIST, security_group, rules), 0, LIMIT_RULES_PER_DIP, .unit = "rule",
	  .record = &group_rule_record, .is_required = true, .is_shown = true,
	  .text = "the allowed connections. `[]` allows none" },
	{ UNKNOWN(security_group) },
};
const struct record security_group_record = { "a security group", RECORD(group_fields) };

struct ip_addr security_group_id(const char *tenant, const char *name)
{
	struct ip_addr id;
	for (uint64_t half = 0; half < 2; half++)
		store64(id.bytes + 8 * half, hash_bytes(name, strlen(name), hash_bytes(tenant, strlen(tenant), half)));
	id.bytes[0] = 0xff;
	return id;
}

static int validate_rule(const struct group_rule *r, struct error *err)
{
	if (r->group[0] != '\0' && !text_is_name(r->group))
		return error_set(
			err, ERR_INVALID,
			"group: must be 1 to 63 characters from A-Z a-z 0-9 . _ -, the name of a group of the same tenant");
	if (r->group[0] != '\0' && r->traffic.peers.is_set)
		return error_set(err, ERR_INVALID, "group: cannot be combined with \"prefix\"; write two rules");
	return traffic_validate(&r->traffic, err);
}

int security_group_validate(struct security_group *g, struct error *err)
{
	g->id = security_group_id(g->tenant, g->name);
	TRY(fields_check(&security_group_record, g, err));
	for (uint32_t i = 0; i < g->n_rules; i++)
		if (validate_rule(&g->rules[i], err) != 0)
			return error_prefix(err, "rules[%u].", i);
	return 0;
}

struct security_group *security_group_clone(const struct security_group *g)
{
	return fields_clone(&security_group_record, g, sizeof *g);
}

void security_group_destroy(struct security_group *g)
{
	fields_destroy(&security_group_record, g);
}

bool security_group_equal(const struct security_group *a, const struct security_group *b)
{
	return a == nullptr || b == nullptr ? a == b : fields_equal(&security_group_record, a, b);
}

uint32_t security_group_weight(const struct security_group *g)
{
	return 256 + 96 * g->n_rules;
}

const char *security_group_format(const struct security_group *g, char buf[GROUP_TEXT_BYTES])
{
	text_format(buf, GROUP_TEXT_BYTES, "%s/%s", g->tenant, g->name);
	return buf;
}

const char *group_rule_format(const struct group_rule *r, char buf[RULE_TEXT_BYTES])
{
	char peers[NAME_BYTES + 8] = "anywhere";
	if (r->traffic.peers.is_set)
		ip_prefix_format(&r->traffic.peers.prefix, peers);
	else if (r->group[0] != '\0')
		text_format(peers, sizeof peers, "group %s", r->group);
	text_format(buf, RULE_TEXT_BYTES, "%s %s %s %s", rule_directions[r->direction].text,
	            TRAFFIC_SERVICE_TEXT(&r->traffic), r->direction == RULE_IN ? "from" : "to", peers);
	return buf;
}
