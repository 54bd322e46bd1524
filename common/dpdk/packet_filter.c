#include "common/dpdk/packet_filter.h"

#include <errno.h>
#include <linux/filter.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/socket.h>

#include "common/base/scope.h"
#include "common/bpf/cache/layout.h"
#include "common/dpdk/frame_port.h"
#include "common/dpdk/packet_vlan.h"
#include "common/io/netlink/kernel_claims.h"

// Makes the socket take the frames for which is_with_worker holds (hostagent/bpf/vms.h). Returns an errno.
static int leave_flows_to_filter(int fd)
{
	// The places of the instructions that jumps lead to.
	enum { IP6 = 9, PROTOCOL = 11, LEAVE = 13, ACCEPT };
#define TO(place, from) ((place) - (from)-1)
	struct sock_filter program[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 0, TO(ACCEPT, 1)),
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 0),
		BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, 0x100, TO(ACCEPT, 3), 0), // a group
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __builtin_bswap16(PUNT_SEQ_MARK), TO(ACCEPT, 4), 0),
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, offsetof(struct eth_header, ether_type)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETHER_IP4, 0, TO(IP6, 6)),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, ETH_BYTES + offsetof(struct ip4_header, protocol)),
		BPF_STMT(BPF_JMP | BPF_JA, TO(PROTOCOL, 8)),
		[IP6] = BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETHER_IP6, 0, TO(ACCEPT, IP6)),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, ETH_BYTES + offsetof(struct ip6_header, next_header)),
		[PROTOCOL] = BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IP_PROTO_TCP, TO(LEAVE, PROTOCOL), 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IP_PROTO_UDP, 0, TO(ACCEPT, PROTOCOL + 1)),
		[LEAVE] = BPF_STMT(BPF_RET | BPF_K, 0),
		[ACCEPT] = BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
#undef TO
	const struct sock_fprog all = { .len = countof(program), .filter = program };
	return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &all, sizeof all) == 0 ? 0 : errno;
}

int packet_filter_add(const struct packet_filter *filter, struct netlink *nl, const char *interface,
                      struct frame_port *port, struct error *err)
{
	struct packet_vlan vlan;
	TRY(packet_vlan_find(nl, interface, &vlan, err));
	if (vlan.id != 0)
		return error_set(err, ERR_INVALID, "it is a VLAN of a trunk");
	if (kernel_claims_lookup(vlan.link.index) == nullptr)
		return error_set(err, ERR_INVALID, "the agent watches too many interfaces");
	if (filter->is_bypassed(vlan.link.index))
		return error_set(err, ERR_INVALID, "other software has a tcx program there");
	const int cause = leave_flows_to_filter(port->fd);
	if (cause != 0)
		return error_set(err, ERR_IO, "cannot filter its socket: %s", strerror(cause));
	kernel_claim_ingress(vlan.link.index, filter->program_fd);
	if (netlink_drop_received(nl, vlan.link.index, true, err) != 0) {
		kernel_claim_ingress(vlan.link.index, 0);
		(void)setsockopt(port->fd, SOL_SOCKET, SO_DETACH_FILTER, &(int){ 0 }, sizeof(int));
		return err->code;
	}
	port->filtered_link = vlan.link.index;
	port->is_veth = vlan.link.is_veth;
	return 0;
}
