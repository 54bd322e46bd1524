#include "common/io/netlink/netlink_firewalld.h"

#include <arpa/inet.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <string.h>

#include "common/io/netlink/netlink_request.h"

int netlink_firewalld_open(struct netlink **ret_netlink, struct error *err)
{
	return netlink_open_bus(NETLINK_NETFILTER, ret_netlink, err);
}

static const struct nlattr *find_nested(const struct nlattr *nest, uint16_t type)
{
	const struct nlattr *attr;
	mnl_attr_for_each_nested(attr, nest) if (mnl_attr_get_type(attr) == type) return attr;
	return nullptr;
}

// `fib saddr . iif`. The loose filter lacks `iif`.
static bool is_strict_lookup(const struct nlattr *expression)
{
	const uint32_t strict = NFTA_FIB_F_SADDR | NFTA_FIB_F_IIF;
	const struct nlattr *name = find_nested(expression, NFTA_EXPR_NAME);
	const struct nlattr *data = find_nested(expression, NFTA_EXPR_DATA);
	if (name == nullptr || data == nullptr || strcmp(mnl_attr_get_str(name), "fib") != 0)
		return false;
	const struct nlattr *flags = find_nested(data, NFTA_FIB_FLAGS);
	return flags != nullptr && (ntohl(mnl_attr_get_u32(flags)) & strict) == strict;
}

static int on_rule_attr(const struct nlattr *attr, void *is_strict)
{
	const struct nlattr *expression;
	if (mnl_attr_get_type(attr) != NFTA_RULE_EXPRESSIONS)
		return MNL_CB_OK;
	mnl_attr_for_each_nested(expression, attr) if (is_strict_lookup(expression)) * (bool *)is_strict = true;
	return MNL_CB_OK;
}

static int on_rule(const struct nlmsghdr *nlh, void *is_strict)
{
	return mnl_attr_parse(nlh, sizeof(struct nfgenmsg), on_rule_attr, is_strict);
}

static bool has_strict_lookup(struct netlink *nl, const char *chain)
{
	alignas(struct nlmsghdr) char buf[NETLINK_REQUEST_BYTES] = {};
	bool is_strict = false;
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETRULE, NLM_F_DUMP);
	struct nfgenmsg *head = mnl_nlmsg_put_extra_header(nlh, sizeof *head);
	head->nfgen_family = NFPROTO_INET;
	mnl_attr_put_strz(nlh, NFTA_RULE_TABLE, "firewalld");
	mnl_attr_put_strz(nlh, NFTA_RULE_CHAIN, chain);
	return netlink_transact(nl, nlh, on_rule, &is_strict) == 0 && is_strict;
}

// Older releases of firewalld use the second chain.
bool netlink_firewalld_has_strict_rp_filter(struct netlink *nl)
{
	return has_strict_lookup(nl, "filter_PREROUTING") || has_strict_lookup(nl, "raw_PREROUTING");
}
