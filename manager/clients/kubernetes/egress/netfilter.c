#include "manager/clients/kubernetes/egress/netfilter.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>

#include "common/base/hash.h"
#include "common/base/scope.h"

union request {
	struct nlmsghdr header;
	char bytes[512];
};

typedef void (*visit_fn)(const struct nlmsghdr *message, void *user);

static struct nlmsghdr *begin_request(union request *r, uint8_t subsystem, uint8_t type, uint8_t family, uint16_t flags)
{
	memset(r, 0, sizeof *r);
	struct nlmsghdr *h = mnl_nlmsg_put_header(r->bytes);
	h->nlmsg_type = subsystem << 8 | type;
	h->nlmsg_flags = NLM_F_REQUEST | flags;
	((struct nfgenmsg *)mnl_nlmsg_put_extra_header(h, sizeof(struct nfgenmsg)))->nfgen_family = family;
	return h;
}

// Passes each reply to `visit`, and returns 0 or an errno. Unlike mnl_cb_run, this function accepts a dump during which
// another table has changed.
static int receive_replies(const struct mnl_socket *s, visit_fn visit, void *user)
{
	alignas(struct nlmsghdr) char bytes[32768];
	for (int n; (n = (int)mnl_socket_recvfrom(s, bytes, sizeof bytes)) >= 0;) {
		for (const struct nlmsghdr *h = (void *)bytes; mnl_nlmsg_ok(h, n); h = mnl_nlmsg_next(h, &n)) {
			if (h->nlmsg_type == NLMSG_DONE || h->nlmsg_type == NLMSG_ERROR)
				return -*(const int *)mnl_nlmsg_get_payload(h);
			if (visit != nullptr)
				visit(h, user);
		}
	}
	return errno;
}

// Sends a request, and passes each reply to `visit`. An object that does not exist is no error.
static int query_netfilter(const struct nlmsghdr *request, visit_fn visit, void *user, struct error *err)
{
	struct mnl_socket *s = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);
	const int number = s != nullptr && mnl_socket_sendto(s, request, request->nlmsg_len) >= 0
	                       ? receive_replies(s, visit, user)
	                       : errno;
	if (s != nullptr)
		mnl_socket_close(s);
	if (number == 0 || number == ENOENT)
		return 0;
	return error_set(err, ERR_IO, "cannot use netfilter: %s%s", strerror(number),
	                 number == EPERM ? "; the program needs the capability NET_ADMIN" : "");
}

// Adds a message to the hash, but skips the message's header, which has the generation of the whole ruleset.
static void hash_message(const struct nlmsghdr *message, void *user)
{
	uint64_t *hash = user;
	const size_t skipped = sizeof(struct nfgenmsg);
	*hash = hash_bytes(mnl_nlmsg_get_payload_offset(message, skipped), mnl_nlmsg_get_payload_len(message) - skipped,
	                   *hash) |
	        1;
}

int netfilter_hash_table(uint64_t *ret_hash, struct error *err)
{
	union request r;
	uint64_t hash = 0;
	mnl_attr_put_strz(begin_request(&r, NFNL_SUBSYS_NFTABLES, NFT_MSG_GETRULE, NFPROTO_INET, NLM_F_DUMP),
	                  NFTA_RULE_TABLE, EGRESS_TABLE);
	TRY(query_netfilter(&r.header, hash_message, &hash, err));
	if (hash != 0) {
		mnl_attr_put_strz(begin_request(&r, NFNL_SUBSYS_NFTABLES, NFT_MSG_GETTABLE, NFPROTO_INET, NLM_F_ACK),
		                  NFTA_TABLE_NAME, EGRESS_TABLE);
		TRY(query_netfilter(&r.header, hash_message, &hash, err));
	}
	*ret_hash = hash;
	return 0;
}

struct purge {
	const struct egress_plan *old;
	const struct egress_plan *plan;
	struct error error;
};

static const struct nlattr *find_between(const struct nlattr *a, const char *end, uint16_t type)
{
	for (; mnl_attr_ok(a, (int)(end - (const char *)a)); a = mnl_attr_next(a))
		if (mnl_attr_get_type(a) == type)
			return a;
	return nullptr;
}

static const struct nlattr *find_attribute(const struct nlmsghdr *h, uint16_t type)
{
	return find_between(mnl_nlmsg_get_payload_offset(h, sizeof(struct nfgenmsg)), mnl_nlmsg_get_payload_tail(h), type);
}

static const struct nlattr *find_nested(const struct nlattr *nest, uint16_t type)
{
	return nest != nullptr ? find_between(mnl_attr_get_payload(nest), (const char *)nest + nest->nla_len, type)
	                       : nullptr;
}

static struct ip_addr addr_of(const struct nlattr *tuple, bool is_source)
{
	const struct nlattr *v4 = find_nested(find_nested(tuple, CTA_TUPLE_IP), is_source ? CTA_IP_V4_SRC : CTA_IP_V4_DST);
	const struct nlattr *v6 = find_nested(find_nested(tuple, CTA_TUPLE_IP), is_source ? CTA_IP_V6_SRC : CTA_IP_V6_DST);
	struct ip_addr addr = ip_addr_from_v4(v4 != nullptr ? mnl_attr_get_u32(v4) : 0);
	if (v6 != nullptr)
		memcpy(addr.bytes, mnl_attr_get_payload(v6), sizeof addr.bytes);
	return addr;
}

static bool has_rule(const struct egress_plan *plan, const struct egress_rule *rule)
{
	for (uint32_t i = 0; i < plan->n_rules; i++)
		if (ip_addr_equal(&plan->rules[i].pod, &rule->pod) && ip_addr_equal(&plan->rules[i].source, &rule->source))
			return true;
	return false;
}

// Returns true if the plan would give this flow a source other than its present one.
static bool misses_rule(const struct egress_plan *plan, const struct nlattr *original, const struct ip_addr *source)
{
	const struct ip_addr pod = addr_of(original, true);
	const struct ip_addr peer = addr_of(original, false);
	bool misses = false;
	for (uint32_t i = 0; !misses && i < plan->n_rules; i++)
		misses = ip_addr_equal(&plan->rules[i].pod, &pod) && !ip_addr_equal(&plan->rules[i].source, source);
	for (uint32_t i = 0; misses && i < plan->n_exempt; i++)
		misses = !ip_prefix_contains(&plan->exempt[i], &peer);
	return misses;
}

static bool is_stuck(const struct purge *p, const struct nlmsghdr *flow, const struct ip_addr *source)
{
	const struct nlattr *original = find_attribute(flow, CTA_TUPLE_ORIG);
	const struct nlattr *status = find_attribute(flow, CTA_STATUS);
	const struct nlattr *protocol = find_nested(find_nested(original, CTA_TUPLE_PROTO), CTA_PROTO_NUM);
	if (status == nullptr || protocol == nullptr)
		return false;
	const uint32_t bits = ntohl(mnl_attr_get_u32(status));
	if ((bits & IPS_SEEN_REPLY) != 0 && mnl_attr_get_u8(protocol) == IPPROTO_TCP)
		return false;
	if ((bits & IPS_SRC_NAT) != 0 && egress_plan_has_source(p->old, source) && !egress_plan_has_source(p->plan, source))
		return true;
	return (bits & (IPS_SEEN_REPLY | IPS_DST_NAT)) == 0 && misses_rule(p->plan, original, source);
}

static void purge_flow(const struct nlmsghdr *flow, void *user)
{
	struct purge *p = user;
	const struct nlattr *reply = find_attribute(flow, CTA_TUPLE_REPLY);
	const struct ip_addr source = addr_of(reply, false);
	if (reply == nullptr || !is_stuck(p, flow, &source))
		return;
	union request r;
	struct nlmsghdr *h = begin_request(&r, NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_DELETE,
	                                   ip_addr_is_v4(&source) ? AF_INET : AF_INET6, NLM_F_ACK);
	// Without the tuple, the request would delete all flows.
	if (mnl_attr_put_check(h, sizeof r, CTA_TUPLE_REPLY | NLA_F_NESTED, mnl_attr_get_payload_len(reply),
	                       mnl_attr_get_payload(reply)))
		(void)query_netfilter(h, nullptr, nullptr, &p->error);
}

int netfilter_forget_flows(const struct egress_plan *old, const struct egress_plan *plan, struct error *err)
{
	union request r;
	struct purge p = { .old = old, .plan = plan };
	bool loses_source = false;
	bool gains_rule = false;
	for (uint32_t i = 0; i < old->n_rules; i++)
		loses_source |= !egress_plan_has_source(plan, &old->rules[i].source);
	for (uint32_t i = 0; i < plan->n_rules; i++)
		gains_rule |= !has_rule(old, &plan->rules[i]);
	struct nlmsghdr *dump = begin_request(&r, NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_GET, AF_UNSPEC, NLM_F_DUMP);
	if (!loses_source) { // the kernel then sends only unanswered flows
		mnl_attr_put_u32(dump, CTA_STATUS, 0);
		mnl_attr_put_u32(dump, CTA_STATUS_MASK, htonl(IPS_SEEN_REPLY));
	}
	if (loses_source || gains_rule)
		(void)query_netfilter(dump, purge_flow, &p, &p.error);
	return p.error.code == ERR_OK ? 0 : error_copy(err, &p.error);
}
