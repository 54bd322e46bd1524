#include "common/io/node/other_addresses.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>

#include "common/model/objects/covered.h"
#include "common/model/objects/machine.h"

// The loopback and dummy interfaces hold service addresses, such as VIPs and the cluster IPs of Kubernetes. Ananta's
// own devices hold the addresses of probes.
static bool has_machine_addresses(const char *tap, const struct ifaddrs *at)
{
	const bool is_dummy = (at->ifa_flags & (IFF_NOARP | IFF_POINTOPOINT)) == IFF_NOARP;
	return (at->ifa_flags & IFF_LOOPBACK) == 0 && !is_dummy && strcmp(at->ifa_name, tap) != 0 &&
	       strncmp(at->ifa_name, "ananta", strlen("ananta")) != 0;
}

// Returns the unspecified address for another family.
static struct ip_addr address_of(const void *socket_addr)
{
	struct ip_addr addr = {};
	const int family = socket_addr != nullptr ? ((const struct sockaddr *)socket_addr)->sa_family : AF_UNSPEC;
	if (family == AF_INET)
		addr = ip_addr_from_v4(((const struct sockaddr_in *)socket_addr)->sin_addr.s_addr);
	else if (family == AF_INET6)
		memcpy(addr.bytes, &((const struct sockaddr_in6 *)socket_addr)->sin6_addr, sizeof addr.bytes);
	return addr;
}

// Link-local addresses are left to walls.link_local.
static void add_address(struct node_info *node, struct ip_addr addr)
{
	const struct ip_prefix link_local = cluster_settings_link_local();
	if (!ip_addr_is_usable(&addr) || ip_prefix_contains(&link_local, &addr) || node_info_has_addr(node, &addr))
		return;
	if (node->n_other_addresses < LIMIT_OTHER_ADDRESSES &&
	    !ip_prefixes_contain(node->other_addresses, node->n_other_addresses, &addr))
		node->other_addresses[node->n_other_addresses++] = (struct ip_prefix){ addr, ip_addr_is_v4(&addr) ? 32 : 128 };
}

bool other_addresses_read(const char *tap, struct node_info *node)
{
	struct ifaddrs *all;
	if (getifaddrs(&all) != 0)
		return false;
	node->n_other_addresses = 0;
	for (const struct ifaddrs *at = all; at != nullptr; at = at->ifa_next)
		if (has_machine_addresses(tap, at))
			add_address(node, address_of(at->ifa_addr));
	freeifaddrs(all);
	return true;
}
