// Security groups and policies of DIPs for tests. Text that does not parse aborts.
#pragma once

#include "common/model/objects/object.h"

// As group_rule_format prints it: "in tcp 80-81 from 10.0.0.0/8", "out any to anywhere", "in icmp from group web".
struct group_rule test_rule(const char *text);

// `rules`: separated by commas.
struct change test_put_group(const char *tenant, const char *name, const char *rules);
void test_add_rule(struct security_group *g, struct group_rule rule);

// `groups`: names, separated by spaces.
struct change test_put_policy(const char *dip, const char *tenant, const char *groups);

// The policy of a tenant's VM that has the default firewall.
struct change test_put_closed(const char *dip, const char *tenant);

// Lets a floating IP open the connections of a rule, such as "in tcp 22 from anywhere".
void test_add_open(struct vip_config *vip, const char *rule);

// Returns the settings with one more entry in walls.blocked, such as "out tcp 25 to anywhere".
struct change test_put_blocked(const struct cluster_settings *settings, const char *rule);

// Adds an exemption of its tenant to the change of a policy, as the leader does for agents, and returns the change.
struct change test_with_exemption(struct change policy, struct traffic traffic);

// Returns the settings with one more entry in walls.exempt.
struct change test_put_exempt(const struct cluster_settings *settings, const char *rule);

// Appends to the endpoint's access lists.
void test_add_access(struct endpoint *e, const char *prefix, bool allows);
