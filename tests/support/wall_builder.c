#include "tests/support/wall_builder.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "tests/support/vip_builder.h"

static const char *next_word(const char **text, char word[NAME_BYTES])
{
	*text += strspn(*text, " ");
	const size_t n = strcspn(*text, " ,");
	CHECK(text_format(word, NAME_BYTES, "%.*s", (int)n, *text));
	*text += n;
	return word;
}

static uint8_t value_of(const struct field_word *words, const char *text)
{
	const struct field_word *word = field_word_parse(words, text);
	CHECK(word != NULL);
	return (uint8_t)word->value;
}

struct group_rule test_rule(const char *text)
{
	char word[NAME_BYTES];
	char *end;
	struct group_rule r = { .direction = value_of(rule_directions, next_word(&text, word)) };
	r.traffic.protocol = value_of(traffic_protocols, next_word(&text, word));
	r.traffic.first_port = (uint16_t)strtoul(next_word(&text, word), &end, 10);
	r.traffic.last_port = *end == '-' ? (uint16_t)strtoul(end + 1, NULL, 10) : r.traffic.first_port;
	if (r.traffic.first_port != 0)
		next_word(&text, word);
	CHECK(strcmp(word, r.direction == RULE_IN ? "from" : "to") == 0);
	if (strcmp(next_word(&text, word), "group") == 0) {
		next_word(&text, r.group);
	} else if (strcmp(word, "anywhere") != 0) {
		CHECK(ip_prefix_parse(word, &r.traffic.peers.prefix, NULL) == 0);
		r.traffic.peers.is_set = true;
	}
	return r;
}

void test_add_rule(struct security_group *g, struct group_rule rule)
{
	g->rules = memory_resize(g->rules, g->n_rules + 1, sizeof *g->rules);
	CHECK(g->rules != NULL);
	g->rules[g->n_rules++] = rule;
}

struct change test_put_group(const char *tenant, const char *name, const char *rules)
{
	struct security_group *g = memory_array(1, sizeof *g);
	CHECK(g != NULL && text_copy(g->tenant, sizeof g->tenant, tenant) && text_copy(g->name, sizeof g->name, name));
	for (; *rules != '\0'; rules += *rules == ',') {
		test_add_rule(g, test_rule(rules));
		rules += strcspn(rules, ",");
	}
	CHECK(security_group_validate(g, NULL) == 0);
	return (struct change){ .key = object_key_of(OBJECT_GROUP, g), .group = g };
}

struct change test_put_policy(const char *dip, const char *tenant, const char *groups)
{
	char name[NAME_BYTES];
	struct dip_policy *p = memory_array(1, sizeof *p);
	CHECK(p != NULL && text_copy(p->tenant, sizeof p->tenant, tenant));
	p->dip = test_addr(dip);
	p->groups = memory_array(strlen(groups), sizeof *p->groups);
	while (next_word(&groups, name)[0] != '\0')
		p->groups[p->n_groups++] = security_group_id(tenant, name);
	CHECK(dip_policy_validate(p, NULL) == 0);
	return (struct change){ .key = object_key_of(OBJECT_DIP_POLICY, p), .policy = p };
}

struct change test_put_closed(const char *dip, const char *tenant)
{
	const struct change c = test_put_policy(dip, tenant, "");
	c.policy->firewall = FIREWALL_CLOSED;
	return c;
}

void test_add_open(struct vip_config *vip, const char *rule)
{
	vip->vm.open = memory_resize(vip->vm.open, vip->vm.n_open + 1, sizeof *vip->vm.open);
	CHECK(vip->vm.open != nullptr);
	vip->vm.open[vip->vm.n_open++].traffic = test_rule(rule).traffic;
}

struct change test_put_blocked(const struct cluster_settings *settings, const char *rule)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = *settings };
	c.settings.blocked[c.settings.n_blocked++].traffic = test_rule(rule).traffic;
	return c;
}

struct change test_put_exempt(const struct cluster_settings *settings, const char *rule)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = *settings };
	c.settings.exempt[c.settings.n_exempt++].traffic = test_rule(rule).traffic;
	return c;
}

struct change test_with_exemption(struct change policy, struct traffic traffic)
{
	struct dip_policy *p = policy.policy;
	p->exempt = memory_resize(p->exempt, p->n_exempt + 1, sizeof *p->exempt);
	CHECK(p->exempt != nullptr);
	p->exempt[p->n_exempt++].traffic = traffic;
	return policy;
}

void test_add_access(struct endpoint *e, const char *prefix, bool allows)
{
	struct access_rule rule = { .allows = allows };
	e->access = memory_resize(e->access, e->n_access + 1, sizeof *e->access);
	CHECK(e->access != NULL && ip_prefix_parse(prefix, &rule.prefix, NULL) == 0);
	e->access[e->n_access++] = rule;
	CHECK(access_rules_validate(e->access, e->n_access, &rule.prefix.addr, NULL) == 0);
}
