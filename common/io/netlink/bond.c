#include "common/io/netlink/bond.h"

#include <libmnl/libmnl.h>
#include <linux/if.h>
#include <linux/if_bonding.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "common/base/text.h"
#include "common/io/netlink/netlink_attrs.h"

enum { REPLY_BYTES = 32768, FAIL_OVER_MAC_ACTIVE = 1 };

// ---- Reading ----

struct search {
	struct bond *bond;
	uint32_t bond_index;
	uint32_t next_index; // of the master, or of a VLAN's parent
	bool is_member;
};

static void read_options(struct bond *b, struct netlink_attrs data)
{
	const struct netlink_attrs targets = netlink_attrs_find(data, IFLA_BOND_ARP_IP_TARGET);
	b->mode = (uint8_t)netlink_attrs_number(data, IFLA_BOND_MODE);
	b->changes_mac = netlink_attrs_number(data, IFLA_BOND_FAIL_OVER_MAC) == FAIL_OVER_MAC_ACTIVE;
	b->miimon_ms = netlink_attrs_number(data, IFLA_BOND_MIIMON);
	b->arp_interval_ms = netlink_attrs_number(data, IFLA_BOND_ARP_INTERVAL);
	b->active_index = netlink_attrs_number(data, IFLA_BOND_ACTIVE_SLAVE);
	b->aggregator =
		(uint16_t)netlink_attrs_number(netlink_attrs_find(data, IFLA_BOND_AD_INFO), IFLA_BOND_AD_INFO_AGGREGATOR);
	for (uint16_t i = 0; i < BOND_TARGETS_MAX; i++)
		if (netlink_attrs_number(targets, i) != 0)
			b->targets[b->n_targets++] = netlink_attrs_number(targets, i);
}

static int on_link(const struct nlmsghdr *nlh, void *user)
{
	struct search *s = user;
	const struct netlink_attrs link = netlink_attrs_of_link(nlh);
	const struct netlink_attrs info = netlink_attrs_find(link, IFLA_LINKINFO);
	const char *kind = netlink_attrs_find(info, IFLA_INFO_KIND).start;
	if (strcmp(kind, "bond") == 0) {
		s->bond_index = (uint32_t)((const struct ifinfomsg *)mnl_nlmsg_get_payload(nlh))->ifi_index;
		text_copy(s->bond->name, sizeof s->bond->name, netlink_attrs_find(link, IFLA_IFNAME).start);
		read_options(s->bond, netlink_attrs_find(info, IFLA_INFO_DATA));
	} else if (strcmp(netlink_attrs_find(info, IFLA_INFO_SLAVE_KIND).start, "bond") == 0) {
		s->is_member = true;
		s->next_index = netlink_attrs_number(link, IFLA_MASTER);
	} else if (strcmp(kind, "vlan") == 0 && netlink_attrs_find(link, IFLA_LINK_NETNSID).n_bytes == 0) {
		s->next_index = netlink_attrs_number(link, IFLA_LINK);
	}
	return MNL_CB_STOP;
}

static int on_member(const struct nlmsghdr *nlh, void *user)
{
	struct bond *b = ((struct search *)user)->bond;
	const struct netlink_attrs link = netlink_attrs_of_link(nlh);
	const struct netlink_attrs data = netlink_attrs_find(netlink_attrs_find(link, IFLA_LINKINFO), IFLA_INFO_SLAVE_DATA);
	b->has_more_members = b->n_members == BOND_MEMBERS_MAX;
	if (b->has_more_members)
		return MNL_CB_OK;
	struct bond_member *m = &b->members[b->n_members++];
	text_copy(m->name, sizeof m->name, netlink_attrs_find(link, IFLA_IFNAME).start);
	m->has_carrier = (((const struct ifinfomsg *)mnl_nlmsg_get_payload(nlh))->ifi_flags & IFF_LOWER_UP) != 0;
	m->is_up = netlink_attrs_number(data, IFLA_BOND_SLAVE_MII_STATUS) == BOND_LINK_UP;
	m->aggregator = (uint16_t)netlink_attrs_number(data, IFLA_BOND_SLAVE_AD_AGGREGATOR_ID);
	m->actor_state = (uint8_t)netlink_attrs_number(data, IFLA_BOND_SLAVE_AD_ACTOR_OPER_PORT_STATE);
	m->partner_state = (uint8_t)netlink_attrs_number(data, IFLA_BOND_SLAVE_AD_PARTNER_OPER_PORT_STATE);
	return MNL_CB_OK;
}

// Asks for the members if the bond is known, else for the next interface, else for the named one.
static bool ask(struct mnl_socket *socket, const char *interface, struct search *s)
{
	alignas(struct nlmsghdr) char buf[REPLY_BYTES] = "";
	const bool wants_members = s->bond_index != 0;
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct ifinfomsg *info = mnl_nlmsg_put_extra_header(nlh, sizeof *info);
	nlh->nlmsg_type = RTM_GETLINK;
	nlh->nlmsg_flags = NLM_F_REQUEST | (wants_members ? NLM_F_DUMP : 0);
	if (wants_members)
		mnl_attr_put_u32(nlh, IFLA_MASTER, s->bond_index);
	else if (s->next_index != 0)
		info->ifi_index = (int)s->next_index;
	else
		mnl_attr_put_strz(nlh, IFLA_IFNAME, interface);
	int state = mnl_socket_sendto(socket, nlh, nlh->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
	while (state == MNL_CB_OK) {
		const ssize_t n = mnl_socket_recvfrom(socket, buf, sizeof buf);
		state = n <= 0 ? MNL_CB_ERROR : mnl_cb_run(buf, (size_t)n, 0, 0, wants_members ? on_member : on_link, s);
	}
	return state == MNL_CB_STOP;
}

void bond_read(const char *interface, struct bond *ret_bond)
{
	struct search s = { .bond = ret_bond };
	*ret_bond = (struct bond){ .relation = BOND_NONE };
	struct mnl_socket *socket = interface[0] != '\0' ? mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC) : nullptr;
	if (socket == nullptr)
		return;
	if (ask(socket, interface, &s) && s.next_index != 0)
		(void)ask(socket, interface, &s);
	if (s.bond_index != 0 && ask(socket, interface, &s))
		ret_bond->relation = s.is_member ? BOND_ABOVE : BOND_BELOW;
	mnl_socket_close(socket);
}

// ---- Evaluation ----

int bond_check(const struct bond *b, const char *interface, bool uses_xdp, struct error *err)
{
	if (b->relation == BOND_ABOVE)
		return error_set(err, ERR_INVALID, "%s is a member of a bond: set \"interface\" to \"%s\"", interface, b->name);
	if (b->relation == BOND_BELOW && uses_xdp)
		return error_set(err, ERR_INVALID,
		                 "AF_XDP gets no packets on the bond %s: set \"driver\" to \"auto\" or \"af_packet\", or use "
		                 "two routed \"links\"",
		                 b->name);
	return 0;
}

const char *bond_problem(const struct bond *b)
{
	if (b->mode == BOND_MODE_TLB || b->mode == BOND_MODE_ALB)
		return "gives each member its own MAC; use mode 802.3ad or active-backup";
	if (b->mode == BOND_MODE_ACTIVEBACKUP && b->changes_mac)
		return "changes its MAC at a failover; set fail_over_mac to none or follow";
	if (b->miimon_ms == 0 && (b->arp_interval_ms == 0 || b->n_targets == 0))
		return "does not watch its members; set miimon, or arp_interval with arp_ip_target";
	if (b->has_more_members)
		return "has too many members, so the last ones are not watched";
	return b->n_members < 2 ? "has fewer than two members" : nullptr;
}

const char *bond_member_problem(const struct bond *b, const struct bond_member *m)
{
	if (!m->has_carrier)
		return "has no carrier";
	if (!m->is_up)
		return "has a carrier, but the bond's monitor finds it down";
	if (b->mode != BOND_MODE_8023AD)
		return nullptr;
	if ((m->actor_state & (LACP_STATE_DEFAULTED | LACP_STATE_EXPIRED)) != 0)
		return "gets no LACP packets from the switch";
	// A member of another aggregator stands by, as it does with two independent switches.
	if (m->aggregator == b->aggregator && (m->partner_state & LACP_STATE_SYNCHRONIZATION) == 0)
		return "is not in the switch's link aggregation group";
	return nullptr;
}
