#include "common/io/netlink/link_local.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netpacket/packet.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/log.h"
#include "common/io/netlink/netlink.h"

enum { USUAL = 1, SUBSTITUTE = 203 };

static const char *holders[LINK_LOCAL_END]; // the agent's interfaces that have a usual address

static struct ip_addr address_of(uint8_t subnet, enum link_local_use use)
{
	return (struct ip_addr){ { [10] = 0xff, 0xff, 169, 254, subnet, (uint8_t)use } };
}

// Recognizes Calico by its interfaces. None of them has the gateway address of Calico's pods, since the node answers
// for that address by proxy ARP.
static bool is_of_calico(const struct ifaddrs *a)
{
	const struct sockaddr_ll *link = (const void *)a->ifa_addr;
	return strncmp(a->ifa_name, "cali", 4) == 0 || strstr(a->ifa_name, ".cali") != nullptr ||
	       memcmp(link->sll_addr, "\xee\xee\xee\xee\xee\xee", 6) == 0;
}

static bool uses_address(const struct ifaddrs *a, enum link_local_use use)
{
	const struct ip_addr usual = address_of(USUAL, use);
	const struct sockaddr_in *ip4 = (const void *)a->ifa_addr;
	if (a->ifa_addr->sa_family == AF_PACKET)
		return use == LINK_LOCAL_PROBES && is_of_calico(a);
	return a->ifa_addr->sa_family == AF_INET && ip4->sin_addr.s_addr == ip_addr_to_v4(&usual);
}

// The machine's interfaces and routes. A list that cannot be read stays empty.
struct network {
	struct ifaddrs *interfaces;
	struct netlink_route *routes;
	uint32_t n_routes;
};

static struct network read_network(void)
{
	struct network n = {};
	struct netlink *nl = nullptr;
	(void)getifaddrs(&n.interfaces);
	if (netlink_open(&nl, nullptr) == 0)
		(void)!netlink_list_routes(nl, NETLINK_TABLE_MAIN, NETLINK_PROTOCOL_ANY, &n.routes, &n.n_routes, nullptr);
	netlink_close(nl);
	return n;
}

static void free_network(struct network *n)
{
	freeifaddrs(n->interfaces);
	memory_free(n->routes);
}

// A route for all of 169.254.0.0/16 says nothing about its addresses, but somebody has planned a narrower route.
static bool leads_to(const struct netlink_route *r, enum link_local_use use)
{
	const struct ip_addr usual = address_of(USUAL, use);
	return (r->has_gateway && ip_addr_equal(&r->gateway, &usual)) ||
	       (r->dst.bits > 16 && ip_prefix_contains(&r->dst, &usual));
}

// Returns true if other software uses the usual address. Then writes that software's interface to ret_interface, which
// has IF_NAMESIZE bytes.
static bool find_user(const struct network *n, enum link_local_use use, const char *own, char *ret_interface)
{
	for (const struct ifaddrs *a = n->interfaces; a != nullptr; a = a->ifa_next)
		if (a->ifa_addr != nullptr && strcmp(a->ifa_name, own) != 0 && uses_address(a, use))
			return text_copy(ret_interface, IF_NAMESIZE, a->ifa_name);
	for (uint32_t i = 0; i < n->n_routes; i++)
		if (leads_to(&n->routes[i], use) && if_indextoname(n->routes[i].link_index, ret_interface) != nullptr &&
		    strcmp(ret_interface, own) != 0)
			return true;
	return false;
}

// The veth of the hairpin address outlives the process, and so does its route.
static void remove_usual_route(enum link_local_use use, const char *interface)
{
	struct netlink *nl;
	const struct netlink_route route = { .dst = { address_of(USUAL, use), 32 },
		                                 .link_index = if_nametoindex(interface),
		                                 .table = NETLINK_TABLE_MAIN,
		                                 .protocol = NETLINK_PROTOCOL_STATIC };
	if (route.link_index == 0 || netlink_open(&nl, nullptr) != 0)
		return;
	(void)!netlink_change_routes(nl, nullptr, 0, &route, 1, nullptr);
	netlink_close(nl);
}

struct ip_addr link_local_choose(enum link_local_use use, const char *interface)
{
	char user[IF_NAMESIZE];
	SCOPED(free_network) struct network network = read_network();
	const bool is_used = find_user(&network, use, interface, user);
	holders[use] = is_used ? nullptr : interface;
	if (!is_used)
		return address_of(USUAL, use);
	log_info("address-avoided",
	         "interface=%s text=\"other software uses 169.254.%d.%d, so the agent takes 169.254.%d.%d\"", user, USUAL,
	         use, SUBSTITUTE, use);
	remove_usual_route(use, interface);
	return address_of(SUBSTITUTE, use);
}

bool link_local_may_collide(void)
{
	return holders[LINK_LOCAL_PROBES] != nullptr || holders[LINK_LOCAL_HAIRPIN] != nullptr;
}

bool link_local_collides(void)
{
	char user[IF_NAMESIZE];
	SCOPED(free_network) struct network network = read_network();
	bool collides = false;
	for (enum link_local_use use = LINK_LOCAL_PROBES; use < LINK_LOCAL_END; use++) {
		if (holders[use] == nullptr || !find_user(&network, use, holders[use], user))
			continue;
		log_warn("address-collides",
		         "interface=%s text=\"other software uses 169.254.%d.%d; the agent stops, and takes another address at "
		         "its next start\"",
		         user, USUAL, use);
		holders[use] = nullptr;
		collides = true;
	}
	return collides;
}
