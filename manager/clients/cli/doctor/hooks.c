#include "manager/clients/cli/doctor/hooks.h"

#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>

#include "common/base/bytes.h"
#include "common/base/text.h"
#include "common/io/os/scoped.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/inspect.h"

static void hooks_dump(const struct nlmsghdr *request, void (*on_message)(struct nlmsghdr *h, void *user), void *user)
{
	alignas(struct nlmsghdr) char buf[32768];
	SCOPED_FD const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
	if (fd < 0)
		return;
	if (send(fd, request, request->nlmsg_len, 0) <= 0)
		return;
	for (ssize_t n; (n = recv(fd, buf, sizeof buf, 0)) > 0;)
		for (struct nlmsghdr *h = (void *)buf; NLMSG_OK(h, n); h = NLMSG_NEXT(h, n)) {
			if (h->nlmsg_type < NLMSG_MIN_TYPE)
				return;
			on_message(h, user);
		}
}

struct payload {
	const char *start;
	int n_bytes;
};

static struct payload attributes_of(const struct nlmsghdr *h, size_t header_bytes)
{
	return (struct payload){ (const char *)h + NLMSG_SPACE(header_bytes), (int)NLMSG_PAYLOAD(h, header_bytes) };
}

// A missing attribute reads as an empty text, and as the number 0.
static struct payload find_payload(struct payload in, unsigned type)
{
	for (const struct rtattr *a = (const void *)in.start; RTA_OK(a, in.n_bytes); a = RTA_NEXT(a, in.n_bytes))
		if ((a->rta_type & NLA_TYPE_MASK) == type)
			return (struct payload){ RTA_DATA(a), (int)RTA_PAYLOAD(a) };
	return (struct payload){ "\0\0\0", 0 };
}

struct reading {
	int link_index;
	bool is_egress;
	uint32_t xdp_id; // of the program in the link's driver
	char mux_alias[64];
	struct hooks hooks;
};

// The kernel lists filters in the order in which they run. A message with handle 0 begins each priority.
static void on_filter(struct nlmsghdr *h, void *user)
{
	struct reading *r = user;
	const struct tcmsg *tc = NLMSG_DATA(h);
	const struct payload attributes = attributes_of(h, sizeof *tc);
	const uint32_t priority = tc->tcm_info >> 16;
	const bool is_bpf = strcmp(find_payload(attributes, TCA_KIND).start, "bpf") == 0;
	const bool can_share_priority = is_bpf && (uint16_t)tc->tcm_info == htons(ETH_P_ALL);
	const bool is_ours = can_share_priority && tc->tcm_handle == SHARED_HANDLE(r->is_egress);
	if (load32(find_payload(attributes, TCA_CHAIN).start) != 0)
		return;
	for (int is_mux = 0; is_mux < 2; is_mux++) {
		struct filter_slot *slot = &r->hooks.slots[r->is_egress][is_mux];
		const uint32_t own_priority = SHARED_PRIORITY(is_mux, r->is_egress);
		if (is_ours && priority == own_priority)
			slot->program_id = load32(find_payload(find_payload(attributes, TCA_OPTIONS), TCA_BPF_ID).start);
		slot->is_taken |= priority == own_priority && !can_share_priority;
		slot->has_earlier |= !is_ours && tc->tcm_handle != 0 && priority <= own_priority && slot->program_id == 0;
	}
}

static void on_qdisc(struct nlmsghdr *h, void *user)
{
	struct reading *r = user;
	const struct tcmsg *tc = NLMSG_DATA(h);
	const char *kind = find_payload(attributes_of(h, sizeof *tc), TCA_KIND).start;
	r->hooks.has_ingress_qdisc |= tc->tcm_ifindex == r->link_index && strcmp(kind, "ingress") == 0;
}

static void on_link(struct nlmsghdr *h, void *user)
{
	struct reading *r = user;
	const struct ifinfomsg *link = NLMSG_DATA(h);
	const struct payload attributes = attributes_of(h, sizeof *link);
	const struct payload xdp = find_payload(attributes, IFLA_XDP);
	if (strcmp(find_payload(attributes, IFLA_IFNAME).start, SHARED_MUX_PORT) == 0)
		text_copy(r->mux_alias, sizeof r->mux_alias, find_payload(attributes, IFLA_IFALIAS).start);
	if (link->ifi_index != r->link_index)
		return;
	r->hooks.has_xdp = *find_payload(xdp, IFLA_XDP_ATTACHED).start != 0;
	r->xdp_id = load32(find_payload(xdp, IFLA_XDP_DRV_PROG_ID).start);
}

static void dump_tc(struct reading *r, uint16_t type, uint32_t parent, void (*on_message)(struct nlmsghdr *, void *))
{
	const struct {
		struct nlmsghdr header;
		struct tcmsg tc;
	} request = {
		{ .nlmsg_len = sizeof request, .nlmsg_type = type, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP },
		{ .tcm_ifindex = r->link_index, .tcm_parent = parent },
	};
	hooks_dump(&request.header, on_message, r);
}

struct hooks hooks_read(const char *interface)
{
	struct reading r = { .link_index = (int)if_nametoindex(interface) };
	const struct {
		struct nlmsghdr header;
		struct ifinfomsg link;
	} links = { .header = { sizeof links, RTM_GETLINK, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP } };
	if (r.link_index == 0)
		return r.hooks;
	hooks_dump(&links.header, on_link, &r);
	r.hooks.has_mux_xdp = inspect_is_xdp_hook(r.xdp_id, r.mux_alias);
	r.hooks.has_xdp &= !r.hooks.has_mux_xdp;
	dump_tc(&r, RTM_GETQDISC, 0, on_qdisc);
	dump_tc(&r, RTM_GETTFILTER, TC_H_MAKE(TC_H_CLSACT, TC_H_MIN_INGRESS), on_filter);
	r.is_egress = true;
	if (!r.hooks.has_ingress_qdisc) // it would list its ingress filters again
		dump_tc(&r, RTM_GETTFILTER, TC_H_MAKE(TC_H_CLSACT, TC_H_MIN_EGRESS), on_filter);
	r.hooks.has_lro = inspect_has_lro(interface);
	return r.hooks;
}
