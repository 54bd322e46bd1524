// Ananta's tc filters on an interface.
#include <endian.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "common/io/netlink/kernel_claims.h"
#include "common/io/netlink/netlink.h"
#include "common/io/netlink/netlink_request.h"

#define FILTER_PRIORITY 1u // before all other filters
#define FILTER_HANDLE 1u
#define FILTER_NAME "ananta"

static const struct sock_filter drop_all = { .code = BPF_RET | BPF_K, .k = TC_ACT_SHOT };

static struct nlmsghdr *begin_tc(struct netlink *nl, void *buf, uint16_t type, uint16_t flags, uint32_t link_index)
{
	struct nlmsghdr *nlh = netlink_begin_request(nl, buf, type, NLM_F_ACK | flags);
	struct tcmsg *tc = mnl_nlmsg_put_extra_header(nlh, sizeof *tc);
	tc->tcm_family = AF_UNSPEC;
	tc->tcm_ifindex = (int)link_index;
	return nlh;
}

static void change_clsact(struct netlink *nl, uint32_t link_index, uint16_t type, uint16_t flags)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct nlmsghdr *nlh = begin_tc(nl, buf, type, flags, link_index);
	struct tcmsg *tc = mnl_nlmsg_get_payload(nlh);
	tc->tcm_parent = TC_H_CLSACT;
	tc->tcm_handle = TC_H_MAKE(TC_H_CLSACT, 0);
	mnl_attr_put_strz(nlh, TCA_KIND, "clsact");
	(void)netlink_transact(nl, nlh, nullptr, nullptr);
}

struct priorities {
	uint32_t first;
	uint32_t last;
};

static int note_priority(const struct nlmsghdr *nlh, void *data)
{
	struct priorities *seen = data;
	const uint32_t priority = ((const struct tcmsg *)mnl_nlmsg_get_payload(nlh))->tcm_info >> 16;
	seen->first = priority < seen->first ? priority : seen->first;
	seen->last = priority > seen->last ? priority : seen->last;
	return MNL_CB_OK;
}

static struct priorities read_priorities(struct netlink *nl, uint32_t link_index, bool is_egress)
{
	char buf[NETLINK_REQUEST_BYTES];
	struct priorities seen = { .first = UINT32_MAX };
	struct nlmsghdr *nlh = begin_tc(nl, buf, RTM_GETTFILTER, NLM_F_DUMP, link_index);
	((struct tcmsg *)mnl_nlmsg_get_payload(nlh))->tcm_parent =
		TC_H_MAKE(TC_H_CLSACT, is_egress ? TC_H_MIN_EGRESS : TC_H_MIN_INGRESS);
	return netlink_transact(nl, nlh, note_priority, &seen) == 0 ? seen : (struct priorities){ .last = UINT32_MAX };
}

uint32_t netlink_first_filter(struct netlink *nl, uint32_t link_index, bool is_egress)
{
	return read_priorities(nl, link_index, is_egress).first;
}

uint32_t netlink_last_filter(struct netlink *nl, uint32_t link_index, bool is_egress)
{
	return read_priorities(nl, link_index, is_egress).last;
}

void netlink_remove_empty_clsact(struct netlink *nl, uint32_t link_index)
{
	if (netlink_last_filter(nl, link_index, false) == 0 && netlink_last_filter(nl, link_index, true) == 0)
		change_clsact(nl, link_index, RTM_DELQDISC, 0);
}

// A filter of BPF, classic or by a program's descriptor, in one direction.
struct filter {
	uint32_t direction; // TC_H_MIN_INGRESS or TC_H_MIN_EGRESS
	const struct sock_filter *instruction; // NULL: a program
	int program_fd;
};

static void name_filter(struct nlmsghdr *nlh, uint32_t direction)
{
	struct tcmsg *tc = mnl_nlmsg_get_payload(nlh);
	tc->tcm_parent = TC_H_MAKE(TC_H_CLSACT, direction);
	tc->tcm_handle = FILTER_HANDLE;
	tc->tcm_info = TC_H_MAKE(FILTER_PRIORITY << 16, htobe16(ETH_P_ALL));
	mnl_attr_put_strz(nlh, TCA_KIND, "bpf");
}

static bool attr_is(const struct nlattr *attr, uint16_t type, const void *bytes, size_t n)
{
	return mnl_attr_get_type(attr) == type && mnl_attr_get_payload_len(attr) == n &&
	       memcmp(mnl_attr_get_payload(attr), bytes, n) == 0;
}

static int on_filter_option(const struct nlattr *attr, void *data)
{
	if (attr_is(attr, TCA_BPF_OPS, &drop_all, sizeof drop_all) ||
	    attr_is(attr, TCA_BPF_NAME, FILTER_NAME, sizeof FILTER_NAME))
		*(bool *)data = true;
	return MNL_CB_OK;
}

static int on_filter_attr(const struct nlattr *attr, void *data)
{
	return mnl_attr_get_type(attr) == TCA_OPTIONS ? mnl_attr_parse_nested(attr, on_filter_option, data) : MNL_CB_OK;
}

static int on_filter(const struct nlmsghdr *nlh, void *data)
{
	return mnl_attr_parse(nlh, sizeof(struct tcmsg), on_filter_attr, data);
}

bool netlink_has_filter(struct netlink *nl, uint32_t link_index, bool is_egress)
{
	char buf[NETLINK_REQUEST_BYTES];
	bool is_ours = false;
	struct nlmsghdr *nlh = begin_tc(nl, buf, RTM_GETTFILTER, 0, link_index);
	name_filter(nlh, is_egress ? TC_H_MIN_EGRESS : TC_H_MIN_INGRESS);
	return netlink_transact(nl, nlh, on_filter, &is_ours) == 0 && is_ours;
}

// Makes it, or takes it away. Returns the cause of a failure; 0: none.
static int change_filter(struct netlink *nl, uint32_t link_index, const struct filter *f, bool is_wanted)
{
	char buf[NETLINK_REQUEST_BYTES];
	if (is_wanted)
		change_clsact(nl, link_index, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL); // it may exist
	struct nlmsghdr *nlh =
		begin_tc(nl, buf, is_wanted ? RTM_NEWTFILTER : RTM_DELTFILTER, is_wanted ? NLM_F_CREATE : 0, link_index);
	name_filter(nlh, f->direction);
	if (is_wanted) {
		struct nlattr *options = mnl_attr_nest_start(nlh, TCA_OPTIONS);
		if (f->instruction != nullptr) {
			mnl_attr_put_u16(nlh, TCA_BPF_OPS_LEN, 1);
			mnl_attr_put(nlh, TCA_BPF_OPS, sizeof *f->instruction, f->instruction);
		} else {
			mnl_attr_put_u32(nlh, TCA_BPF_FD, (uint32_t)f->program_fd);
			mnl_attr_put_strz(nlh, TCA_BPF_NAME, FILTER_NAME);
		}
		mnl_attr_put_u32(nlh, TCA_BPF_FLAGS, TCA_BPF_FLAG_ACT_DIRECT);
		mnl_attr_nest_end(nlh, options);
	}
	const int cause = netlink_transact(nl, nlh, nullptr, nullptr);
	return !is_wanted && (cause == ENOENT || cause == EINVAL) ? 0 : cause;
}

int netlink_drop_received(struct netlink *nl, uint32_t link_index, bool drops, struct error *err)
{
	const struct link_claim *claim = kernel_claims_lookup(link_index);
	struct filter filter = { .direction = TC_H_MIN_INGRESS, .program_fd = claim != nullptr ? claim->ingress_fd : 0 };
	if (filter.program_fd == 0)
		filter.instruction = &drop_all;
	const int cause = change_filter(nl, link_index, &filter, drops);
	if (!drops)
		kernel_claims_release(link_index); // the kernel has the interface back
	else if (cause == 0)
		kernel_claim_drop(link_index);
	if (cause == 0 || (drops && cause == EEXIST))
		return 0;
	return netlink_fail(err, "adding the ingress drop filter (sch_ingress, cls_bpf)", cause);
}

int netlink_put_egress_program(struct netlink *nl, uint32_t link_index, int program_fd, struct error *err)
{
	const struct filter filter = { .direction = TC_H_MIN_EGRESS, .program_fd = program_fd };
	const int cause = change_filter(nl, link_index, &filter, program_fd >= 0);
	if (cause == 0 || program_fd < 0)
		kernel_claim_egress(link_index, program_fd);
	return cause == 0 ? 0 : netlink_fail(err, "adding the egress filter (sch_ingress, cls_bpf)", cause);
}
