#include "common/io/node/uplink/neighbor_lookup.h"

#include <linux/if_ether.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>

#include "common/io/os/scoped.h"

// Reads the neighbor's MAC address from the reply. The kernel includes the address only while it is valid.
static bool read_mac(const struct nlmsghdr *reply, uint8_t *ret_mac)
{
	int n_bytes = (int)NLMSG_PAYLOAD(reply, sizeof(struct ndmsg));
	const struct rtattr *a = (const void *)((const char *)reply + NLMSG_SPACE(sizeof(struct ndmsg)));
	for (; RTA_OK(a, n_bytes); a = RTA_NEXT(a, n_bytes))
		if (a->rta_type == NDA_LLADDR && RTA_PAYLOAD(a) == ETH_ALEN) {
			memcpy(ret_mac, RTA_DATA(a), ETH_ALEN);
			return true;
		}
	return false;
}

bool neighbor_lookup(uint32_t link_index, const struct ip_addr *addr, uint8_t ret_mac[6])
{
	struct {
		struct nlmsghdr header;
		struct ndmsg neighbor;
		struct rtattr attribute;
		uint8_t addr[sizeof addr->bytes];
	} m = {};
	union {
		struct nlmsghdr header;
		char bytes[512];
	} reply;
	const size_t n = ip_addr_is_v4(addr) ? 4 : sizeof m.addr;
	m.header = (struct nlmsghdr){ .nlmsg_len = (uint32_t)(sizeof m - sizeof m.addr + n),
		                          .nlmsg_type = RTM_GETNEIGH,
		                          .nlmsg_flags = NLM_F_REQUEST };
	m.neighbor =
		(struct ndmsg){ .ndm_family = ip_addr_is_v4(addr) ? AF_INET : AF_INET6, .ndm_ifindex = (int)link_index };
	m.attribute = (struct rtattr){ .rta_len = (uint16_t)RTA_LENGTH(n), .rta_type = NDA_DST };
	memcpy(m.addr, addr->bytes + sizeof m.addr - n, n);
	SCOPED_FD const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
	if (fd < 0)
		return false;
	const ssize_t n_bytes = send(fd, &m, m.header.nlmsg_len, 0) > 0 ? recv(fd, &reply, sizeof reply, MSG_DONTWAIT) : 0;
	return NLMSG_OK(&reply.header, n_bytes) && reply.header.nlmsg_type == RTM_NEWNEIGH &&
	       read_mac(&reply.header, ret_mac);
}
