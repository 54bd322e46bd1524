#include "mux/io/interface_report.h"

#include <net/if.h>
#include <netinet/in.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"

// Of a bridge, a bond or a VRF.
static bool is_port(const char *name)
{
	char master[64];
	return text_format(master, sizeof master, "/sys/class/net/%s/master", name) && access(master, F_OK) == 0;
}

static bool is_usable(const struct ifaddrs *at)
{
	const unsigned wanted = IFF_UP | IFF_RUNNING;
	return at->ifa_addr != nullptr && (at->ifa_flags & (wanted | IFF_LOOPBACK | IFF_NOARP)) == wanted;
}

static uint8_t count_bits(const void *mask, size_t size)
{
	int n = 0;
	for (size_t i = 0; i < size; i++)
		n += __builtin_popcount(((const uint8_t *)mask)[i]);
	return (uint8_t)n;
}

// A single address is no subnet.
static struct optional_prefix subnet_of(const struct ifaddrs *at)
{
	struct optional_prefix subnet = {};
	const void *addr = at->ifa_addr;
	const void *mask = at->ifa_netmask;
	if (mask != nullptr && at->ifa_addr->sa_family == AF_INET) {
		subnet.prefix.addr = ip_addr_from_v4(((const struct sockaddr_in *)addr)->sin_addr.s_addr);
		subnet.prefix.bits = count_bits(&((const struct sockaddr_in *)mask)->sin_addr, sizeof(struct in_addr));
		subnet.is_set = subnet.prefix.bits < 32;
	} else if (mask != nullptr && at->ifa_addr->sa_family == AF_INET6) {
		memcpy(&subnet.prefix.addr, &((const struct sockaddr_in6 *)addr)->sin6_addr, sizeof subnet.prefix.addr);
		subnet.prefix.bits = count_bits(&((const struct sockaddr_in6 *)mask)->sin6_addr, sizeof(struct in6_addr));
		subnet.is_set = subnet.prefix.bits < 128 && !ip_addr_is_link_local6(&subnet.prefix.addr);
	}
	return subnet;
}

// A node's pods would fill the list, and Ananta's own devices lead to no client.
static bool is_internal(const char *name)
{
	static const char *const prefixes[] = { "veth", "cali", "lxc" };
	for (size_t i = 0; i < countof(prefixes); i++)
		if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
			return strspn(name + strlen(prefixes[i]), "0123456789abcdef") >= 7;
	return strncmp(name, "ananta", strlen("ananta")) == 0;
}

static void add_interface(struct announce_status *a, const char *name, struct optional_prefix subnet)
{
	for (uint32_t i = 0; !subnet.is_set && i < a->n_interfaces; i++)
		if (strcmp(a->interfaces[i].name, name) == 0)
			return;
	if (a->interfaces == nullptr || a->n_interfaces == ANNOUNCE_INTERFACES_MAX)
		return;
	struct mux_interface *next = &a->interfaces[a->n_interfaces];
	next->subnet = subnet;
	a->n_interfaces += text_is_name(name) && text_copy(next->name, sizeof next->name, name);
}

void interface_report_fill(struct announce_status *a, const struct node_config *node, const struct ifaddrs *all)
{
	a->interfaces = memory_array(ANNOUNCE_INTERFACES_MAX, sizeof *a->interfaces);
	add_interface(a, node->uplink_interface, (struct optional_prefix){});
	if (!node->uplink_is_shared)
		return;
	for (const struct ifaddrs *at = all; at != nullptr; at = at->ifa_next)
		if (is_usable(at) && subnet_of(at).is_set && !is_port(at->ifa_name))
			add_interface(a, at->ifa_name, subnet_of(at));
	for (const struct ifaddrs *at = all; at != nullptr; at = at->ifa_next)
		if (is_usable(at) && !is_internal(at->ifa_name) && !is_port(at->ifa_name))
			add_interface(a, at->ifa_name, (struct optional_prefix){});
}
