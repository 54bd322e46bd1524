#include "common/bpf/loader/link_setup.h"

#include <bpf/libbpf.h>
#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/netlink/link_features.h"
#include "common/io/os/log.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/inspect.h"

// ---- Veth pairs ----

// The kernel must segment these large frames, since it cannot describe them to a packet socket
// (common/dpdk/packet_port.h).
static const char *const unreadable_offloads[] = { "tx-udp-segmentation", "tx-sctp-segmentation", "tx-gso-list",
	                                               nullptr };

// Finds our veth pair of this name. Returns ERR_NOT_FOUND if there is none, or if the interface of this name is not
// ours.
static int find_veth(struct netlink *nl, const char *name, char ret_peer_name[IFNAMSIZ], struct veth *ret_veth,
                     struct error *err)
{
	struct netlink_link port;
	text_format(ret_peer_name, IFNAMSIZ, "%s" SHARED_PEER_SUFFIX, name);
	TRY(netlink_get_link(nl, name, &port, err));
	if (port.peer_index == 0 || port.peer_index != if_nametoindex(ret_peer_name))
		return error_set(err, ERR_NOT_FOUND, "%s is not the peer of %s", name, ret_peer_name);
	*ret_veth = (struct veth){ port.index, port.peer_index };
	return 0;
}

int link_setup_make_veth(struct netlink *nl, const char *name, bool has_routes, struct veth *ret_veth,
                         struct error *err)
{
	char peer[IFNAMSIZ] = "";
	if (find_veth(nl, name, peer, ret_veth, nullptr) != 0) {
		TRY(netlink_add_veth(nl, name, peer, err));
		TRY(find_veth(nl, name, peer, ret_veth, err));
	}
	netlink_write_sysctl("ipv6", name, "disable_ipv6", "1");
	netlink_write_sysctl("ipv6", peer, "addr_gen_mode", "1"); // no link-local address
	netlink_write_sysctl("ipv6", peer, "disable_ipv6", has_routes ? "0" : "1");
	link_features_disable(netlink_fd(nl), peer, unreadable_offloads);
	return 0;
}

static int restore_end(struct netlink *nl, uint32_t index, uint32_t mtu, bool *is_changed, struct error *err)
{
	const uint32_t flags = IFF_UP | IFF_NOARP;
	struct netlink_link link;
	TRY(netlink_get_link_at(nl, index, &link, err));
	if (link.mtu == mtu && (link.flags & flags) == flags)
		return 0;
	*is_changed = true;
	TRY(netlink_set_mtu(nl, index, mtu, err));
	return netlink_set_flags(nl, index, flags, flags, err);
}

int link_setup_restore_veth(struct netlink *nl, struct veth veth, uint32_t port_mtu, uint32_t peer_mtu,
                            bool *is_changed, struct error *err)
{
	TRY(restore_end(nl, veth.port, port_mtu, is_changed, err));
	return restore_end(nl, veth.peer, peer_mtu, is_changed, err);
}

int link_setup_remove_veth(struct netlink *nl, const char *name, struct error *err)
{
	char peer[IFNAMSIZ];
	struct veth veth = {};
	return find_veth(nl, name, peer, &veth, nullptr) == 0 ? netlink_remove_link(nl, veth.port, err) : 0;
}

// Linux also turns LRO off when an interface joins a bridge or begins to forward. A bond passes the change on to its
// members.
int link_setup_disable_lro(struct netlink *nl, const char *interface, bool *is_changed, struct error *err)
{
	struct ethtool_value flags = { .cmd = ETHTOOL_GFLAGS };
	struct ifreq request = { .ifr_data = (void *)&flags };
	text_copy(request.ifr_name, sizeof request.ifr_name, interface);
	if (ioctl(netlink_fd(nl), SIOCETHTOOL, &request) != 0 || (flags.data & ETH_FLAG_LRO) == 0)
		return 0;
	flags = (struct ethtool_value){ .cmd = ETHTOOL_SFLAGS, .data = flags.data & ~(uint32_t)ETH_FLAG_LRO };
	(void)ioctl(netlink_fd(nl), SIOCETHTOOL, &request);
	if (inspect_has_lro(interface))
		return error_set(err, ERR_IO, "%s keeps large receive offload on, so uploads to VIPs can lose packets",
		                 interface);
	log_info("lro-disabled", "interface=%s text=\"the kernel merges packets instead\"", interface);
	*is_changed = true;
	return 0;
}

// ---- Filters ----

static struct bpf_tc_hook hook_of(struct filter_place at)
{
	LIBBPF_OPTS(bpf_tc_hook, hook, .ifindex = (int)at.link_index,
	            .attach_point = at.is_egress ? BPF_TC_EGRESS : BPF_TC_INGRESS);
	libbpf_set_print(nullptr); // it would log each missing filter as an error
	return hook;
}

static uint32_t query_filter(struct filter_place at, uint32_t handle)
{
	const struct bpf_tc_hook hook = hook_of(at);
	LIBBPF_OPTS(bpf_tc_opts, filter, .handle = handle, .priority = at.priority);
	return bpf_tc_query(&hook, &filter) == 0 ? filter.prog_id : 0;
}

uint32_t link_setup_find_filter(struct filter_place at)
{
	return query_filter(at, SHARED_HANDLE(at.is_egress));
}

// Detects the qdisc `ingress`. It has only one list of filters, so our ingress filters show up under egress, too.
static bool has_ingress_qdisc(uint32_t link_index)
{
	for (enum shared_role role = 0; role < SHARED_ROLES; role++)
		if (query_filter((struct filter_place){ link_index, SHARED_PRIORITY(role, false), true },
		                 SHARED_HANDLE(false)) != 0)
			return true;
	return false;
}

static int detach_filter(struct filter_place at)
{
	const struct bpf_tc_hook hook = hook_of(at);
	LIBBPF_OPTS(bpf_tc_opts, filter, .handle = SHARED_HANDLE(at.is_egress), .priority = at.priority);
	return bpf_tc_detach(&hook, &filter);
}

// Removes the other role's egress filter if that role has no ingress filter. Such a filter is a leftover, for example
// from a build with other priorities. A second filter of an agent would send the agent's own packets back to it.
static void remove_orphan_beside(struct filter_place at)
{
	const enum shared_role role =
		at.priority == SHARED_PRIORITY(SHARED_MUX, true) ? SHARED_AGENT : SHARED_MUX; // the other role
	if (link_setup_find_filter((struct filter_place){ at.link_index, SHARED_PRIORITY(role, false), false }) == 0)
		(void)detach_filter((struct filter_place){ at.link_index, SHARED_PRIORITY(role, true), true });
}

int link_setup_put_filter(struct filter_place at, int program_fd, struct error *err)
{
	struct bpf_tc_hook hook = hook_of(at);
	LIBBPF_OPTS(bpf_tc_opts, filter, .handle = SHARED_HANDLE(at.is_egress), .priority = at.priority,
	            .prog_fd = program_fd, .flags = BPF_TC_F_REPLACE);
	(void)bpf_tc_hook_create(&hook); // it may exist
	if (at.is_egress && has_ingress_qdisc(at.link_index))
		return error_set(err, ERR_CONFLICT, "its qdisc `ingress` takes no egress filter: replace it with `clsact`");
	const int code = bpf_tc_attach(&hook, &filter);
	if (code == 0 && at.is_egress)
		remove_orphan_beside(at);
	if (code == -EINVAL)
		return error_set(err, ERR_CONFLICT, "another tc filter has priority %u: give it a higher number", at.priority);
	return code == 0 ? 0 : error_set(err, ERR_IO, "cannot add a tc filter (sch_ingress, cls_bpf): %s", strerror(-code));
}

int link_setup_remove_filters(struct netlink *nl, uint32_t link_index, enum shared_role role, struct error *err)
{
	for (int is_egress = 0; is_egress < 2; is_egress++) {
		const struct filter_place at = { link_index, SHARED_PRIORITY(role, is_egress), is_egress };
		if (link_setup_find_filter(at) == 0)
			continue;
		if (detach_filter(at) != 0)
			return error_set(err, ERR_IO, "cannot remove a tc filter: %s", strerror(errno));
		netlink_remove_empty_clsact(nl, link_index);
	}
	return 0;
}
