// Changes the rules of policy routing (ip-rule(8)).
#include <errno.h>
#include <linux/fib_rules.h>

#include "common/io/netlink/netlink.h"
#include "common/io/netlink/netlink_request.h"

// Just before the main table's rule, so that the machine's own rules go first. Equals apply in the order of creation.
enum { RULE_PRIORITY = 32765 };

static struct nlmsghdr *begin_rule(struct netlink *nl, void *buf, uint16_t type, bool is_ip6, uint8_t protocol)
{
	const uint16_t flags = type == RTM_NEWRULE ? NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL : NLM_F_ACK;
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, type, flags);
	struct fib_rule_hdr *rule = mnl_nlmsg_put_extra_header(nlh, sizeof *rule);
	rule->family = is_ip6 ? AF_INET6 : AF_INET;
	rule->action = FR_ACT_TO_TBL;
	mnl_attr_put_u32(nlh, FRA_PRIORITY, RULE_PRIORITY);
	mnl_attr_put_u8(nlh, FRA_PROTOCOL, protocol);
	return nlh;
}

// Returns 0 or errno.
static int change_rule(struct netlink *nl, uint16_t type, const struct netlink_policy *policy, uint32_t table)
{
	char buf[NETLINK_REQUEST_BYTES];
	const struct ip_addr *source = &policy->source;
	const size_t n_bytes = ip_addr_is_v4(source) ? sizeof(uint32_t) : sizeof source->bytes;
	struct nlmsghdr *nlh = begin_rule(nl, buf, type, !ip_addr_is_v4(source), policy->protocol);
	struct fib_rule_hdr *rule = mnl_nlmsg_get_payload(nlh);
	rule->src_len = (uint8_t)(8 * n_bytes);
	mnl_attr_put(nlh, FRA_SRC, n_bytes, source->bytes + sizeof source->bytes - n_bytes);
	mnl_attr_put_u32(nlh, FRA_TABLE, table);
	if (table == NETLINK_TABLE_MAIN)
		mnl_attr_put_u32(nlh, FRA_SUPPRESS_PREFIXLEN, 0);
	return netlink_transact(nl, nlh, nullptr, nullptr);
}

int netlink_ensure_policy(struct netlink *nl, const struct netlink_policy *policy, bool *ret_is_added,
                          struct error *err)
{
	int cause = change_rule(nl, RTM_NEWRULE, policy, NETLINK_TABLE_MAIN);
	if (cause == 0) // the other rule must follow it
		(void)change_rule(nl, RTM_DELRULE, policy, policy->table);
	if (cause == 0 || cause == EEXIST)
		cause = change_rule(nl, RTM_NEWRULE, policy, policy->table);
	*ret_is_added = cause == 0;
	return cause == 0 || cause == EEXIST ? 0 : netlink_fail(err, "cannot add a routing rule", cause);
}

void netlink_remove_policies(struct netlink *nl, uint8_t protocol)
{
	char buf[NETLINK_REQUEST_BYTES];
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
		while (netlink_transact(nl, begin_rule(nl, buf, RTM_DELRULE, is_ip6, protocol), nullptr, nullptr) == 0)
			continue;
}
