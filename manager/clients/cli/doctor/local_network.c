#include "manager/clients/cli/doctor/local_network.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

#include "common/io/os/clock.h"
#include "common/io/os/scoped.h"
#include "common/io/rpc/conn.h"
#include "common/io/node/uplink/neighbor_lookup.h"

enum { DISCARD_PORT = 9, POLL_MS = 20 };

#define GATEWAY_REPAIR "correct `gateways` in the configuration, or check the cable, the VLAN and the router"

static bool is_up_with(const struct ifaddrs *list, const char *interface, const struct ip_addr *addr)
{
	for (const struct ifaddrs *a = list; a != nullptr; a = a->ifa_next) {
		const void *raw = a->ifa_addr;
		struct ip_addr found = {};
		if (raw == nullptr || (a->ifa_flags & IFF_UP) == 0 || strcmp(a->ifa_name, interface) != 0)
			continue;
		if (a->ifa_addr->sa_family == AF_INET)
			found = ip_addr_from_v4(((const struct sockaddr_in *)raw)->sin_addr.s_addr);
		else if (a->ifa_addr->sa_family == AF_INET6)
			memcpy(found.bytes, &((const struct sockaddr_in6 *)raw)->sin6_addr, sizeof found.bytes);
		if (ip_addr_equal(&found, addr))
			return true;
	}
	return false;
}

void check_addresses(struct machine *m, struct report *r)
{
	static const char repair[] = "stop the tool that changes it (docs/guides/other-software.md). A new address in the "
								 "configuration needs a restart";
	const uint32_t n_bad = r->n_bad;
	const char *interface = m->node.uplink_is_shared ? m->node.uplink_interface : m->node.tap;
	struct ifaddrs *list;
	bool has_all = true;
	if (!m->is_running || getifaddrs(&list) != 0)
		return;
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct ip_prefix *own = node_config_address(&m->node, is_ip6);
		char text[IP_ADDR_TEXT_BYTES];
		if (own == nullptr || is_up_with(list, interface, &own->addr))
			continue;
		has_all = false;
		ip_addr_format(&own->addr, text);
		if (m->node.uplink_is_shared && own == &m->node.address6) // the program reports it if a VIP needs the address
			report_add(r, "address", CHECK_OK, nullptr, "%s no longer has %s, which only IPv6 VIPs need", interface,
			           text);
		else
			report_add(r, "address", CHECK_FAIL, repair, "%s lacks the address %s, or is down", interface, text);
	}
	freeifaddrs(list);
	if (has_all)
		report_add(r, "address", CHECK_OK, nullptr, "%s is up, with the node's addresses", interface);
	m->is_cut_off |= r->n_bad > n_bad;
}

// Sends an empty datagram through the tap, so that the kernel resolves the address. Returns 0 or errno.
static int send_datagram(const char *tap, const struct ip_addr *to)
{
	const struct sockaddr_in to4 = { .sin_family = AF_INET,
		                             .sin_port = htons(DISCARD_PORT),
		                             .sin_addr.s_addr = ip_addr_to_v4(to) };
	struct sockaddr_in6 to6 = { .sin6_family = AF_INET6, .sin6_port = htons(DISCARD_PORT) };
	const bool is_v4 = ip_addr_is_v4(to);
	memcpy(&to6.sin6_addr, to->bytes, sizeof to->bytes);
	SCOPED_FD const int fd = socket(is_v4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return errno;
	if (setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, tap, (socklen_t)strlen(tap)) != 0)
		return errno;
	if (sendto(fd, "", 0, MSG_DONTROUTE, is_v4 ? (const struct sockaddr *)&to4 : (const struct sockaddr *)&to6,
	           is_v4 ? sizeof to4 : sizeof to6) < 0)
		return errno;
	return 0;
}

void check_gateways(struct machine *m, struct report *r)
{
	const uint32_t tap = if_nametoindex(m->node.tap);
	// With routed links the program answers the kernel in the gateways' place.
	if (m->is_cut_off || m->node.n_links > 0 || m->node.uplink_is_shared)
		return;
	for (uint32_t i = 0; i < m->node.n_gateways; i++) {
		const struct ip_addr *gateway = &m->node.gateways[i];
		char text[IP_ADDR_TEXT_BYTES];
		uint8_t mac[6];
		if (node_config_address(&m->node, !ip_addr_is_v4(gateway)) == nullptr)
			continue;
		ip_addr_format(gateway, text);
		const int cause = send_datagram(m->node.tap, gateway);
		for (uint32_t ms = 0; cause == 0 && ms < m->timeout_ms && !neighbor_lookup(tap, gateway, mac); ms += POLL_MS)
			clock_sleep(POLL_MS);
		if (neighbor_lookup(tap, gateway, mac)) {
			report_add(r, "gateways", CHECK_OK, nullptr, "the MAC address of %s is known", text);
		} else if (cause == EPERM) {
			report_add(r, "gateways", CHECK_OK, nullptr, "%s is not checked: this machine's firewall drops the probe",
			           text);
		} else {
			m->has_silent_gateway = true;
			report_add(
				r, "gateways", CHECK_FAIL,
				ip_addr_is_v4(gateway) ? GATEWAY_REPAIR : "let ICMPv6 pass this machine's firewall, " GATEWAY_REPAIR,
				"%s does not answer %s", text, ip_addr_is_v4(gateway) ? "ARP requests" : "Neighbor Solicitations");
		}
	}
}

void check_listening(struct machine *m, struct report *r)
{
	const struct replica_info *own = manager_config_lookup(&m->manager, m->manager.id);
	struct error err = {};
	m->is_cut_off = conn_listener_check(own->api, &err) == ERR_IO || conn_listener_check(own->raft, &err) == ERR_IO;
	if (m->is_cut_off)
		report_add(r, "address", CHECK_FAIL, "give this machine the address, or correct `id` or `cluster`", "%s",
		           err.text);
	else
		report_add(r, "address", CHECK_OK, nullptr, "%s and %s are on this machine", own->api, own->raft);
}
