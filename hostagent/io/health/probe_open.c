#include "hostagent/io/health/probe_open.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/io/netlink/netlink.h"
#include "common/io/os/scoped.h"
#include "hostagent/core/health/probes/probe_ports.h"

#define KUBE_PROXY_HEALTH_PORT 10256

socklen_t probe_address_fill(union probe_address *a, const struct ip_addr *addr, uint16_t port)
{
	*a = (union probe_address){ .v6 = {} };
	if (ip_addr_is_v4(addr)) {
		a->v4.sin_family = AF_INET;
		a->v4.sin_port = htons(port);
		a->v4.sin_addr.s_addr = ip_addr_to_v4(addr);
		return sizeof a->v4;
	}
	a->v6.sin6_family = AF_INET6;
	a->v6.sin6_port = htons(port);
	memcpy(&a->v6.sin6_addr, addr->bytes, sizeof addr->bytes);
	return sizeof a->v6;
}

struct ip_addr probe_address_ip(const union probe_address *a)
{
	struct ip_addr addr;
	if (a->any.sa_family == AF_INET)
		return ip_addr_from_v4(a->v4.sin_addr.s_addr);
	memcpy(addr.bytes, &a->v6.sin6_addr, sizeof addr.bytes);
	return addr;
}

static bool set_option(int fd, int level, int name, int value)
{
	return setsockopt(fd, level, name, &value, sizeof value) == 0;
}

// With SO_REUSEADDR, only a listener makes the bind fail, and the bind keeps no server from starting.
static bool has_listener(const struct ip_addr *addr, uint16_t port)
{
	union probe_address at;
	const socklen_t n = probe_address_fill(&at, addr, port);
	SCOPED_FD const int fd = socket(at.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || !set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1))
		return false;
	return bind(fd, &at.any, n) != 0 && errno == EADDRINUSE;
}

// k3s and hardened clusters bind kube-proxy's health port to the loopback address, while the node serves on all others.
static struct ip_addr find_kube_proxy(const struct ip_addr *dip)
{
	const struct ip_addr places[] = { *dip, ip_addr_from_v4(htonl(INADDR_LOOPBACK)), { { [15] = 1 } } };
	for (size_t i = 0; i < countof(places); i++)
		if (has_listener(&places[i], KUBE_PROXY_HEALTH_PORT))
			return places[i];
	return *dip;
}

int probe_choose_destination(const struct probe_what *what, struct ip_addr *ret_addr, struct error *err)
{
	struct netlink *nl = nullptr;
	if (what->is_machine && what->type == PROBE_HTTP && what->port == KUBE_PROXY_HEALTH_PORT &&
	    ip_addr_is_unspecified(&what->vip)) {
		*ret_addr = find_kube_proxy(&what->dip);
		return 0;
	}
	const int code = ip_addr_is_unspecified(&what->vip) ? 0 : netlink_open(&nl, err);
	*ret_addr = nl != nullptr && netlink_is_local(nl, &what->vip) ? what->vip : what->dip;
	netlink_close(nl);
	return code;
}

static int give_up(int fd, const char *what, struct error *err)
{
	int code = error_set(err, ERR_IO, "cannot %s: %s", what, strerror(errno));
	if (fd >= 0)
		close(fd);
	return code;
}

// Opens a socket that is bound to the device with SO_DONTROUTE, so that the kernel resolves the DIP directly, whatever
// its routes say. IPv6 ignores this option. There, a route for the probe address has the same effect
// (dpdk/data_plane_start.c).
static int open_socket(const struct probe_what *what, int type, const char *device, struct error *err)
{
	int fd = socket(ip_addr_is_v4(&what->dip) ? AF_INET : AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return give_up(fd, "open a socket", err);
	if (!what->is_machine && device[0] != '\0' &&
	    (setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, device, (socklen_t)strlen(device)) != 0 ||
	     !set_option(fd, SOL_SOCKET, SO_DONTROUTE, 1)))
		return give_up(fd, "bind to the tap", err);
	return fd;
}

static bool bind_source(int fd, const struct probe_what *what, const struct ip_addr *source, uint16_t port)
{
	if (what->is_machine) // the kernel chooses, as it does for the machine's other clients
		return true;
	const struct ip_addr any = ip_addr_is_v4(&what->dip) ? ip_addr_from_v4(0) : (struct ip_addr){ { 0 } };
	union probe_address from;
	socklen_t n = probe_address_fill(&from, ip_addr_is_unspecified(source) ? &any : source, port);
	return bind(fd, &from.any, n) == 0;
}

// With TCP_QUICKACK off, Linux holds the handshake's last ACK back for 200 ms. A RST in its place ends the attempt in
// the server's kernel. Services such as MariaDB and sshd would punish a client that connects and does not log in.
static bool reset_on_close(int fd)
{
	const struct linger at_once = { .l_onoff = 1, .l_linger = 0 };
	return setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once) == 0;
}

// With TCP_QUICKACK off, the request and the FIN acknowledge the VM's segments, so a probe sends three packets instead
// of six (tcp(7)). The option stays on if the server writes several times in a row, because Nagle's algorithm would
// wait for the delayed ACK. IP_BIND_ADDRESS_NO_PORT works for both families. It lets the kernel choose the port
// together with the destination, so that recently closed connections do not use up the ports.
int probe_open_tcp(const struct probe_what *what, const struct ip_addr *source, const char *device, struct error *err)
{
	const bool is_one_exchange = what->type == PROBE_TCP || what->type == PROBE_HTTP;
	int fd = open_socket(what, SOCK_STREAM, device, err);
	if (fd < 0)
		return fd;
	if (what->type == PROBE_TCP && !reset_on_close(fd))
		return give_up(fd, "set SO_LINGER", err);
	if (!(is_one_exchange ? set_option(fd, IPPROTO_TCP, TCP_QUICKACK, 0)
	                      : set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1)) ||
	    !set_option(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1) || !bind_source(fd, what, source, 0))
		return give_up(fd, "bind to the probe address", err);
	return fd;
}

int probe_open_udp(const struct probe_what *what, const struct ip_addr *source, const char *device, uint32_t random,
                   struct error *err)
{
	int fd = open_socket(what, SOCK_DGRAM, device, err);
	if (fd < 0)
		return fd;
	if (!(ip_addr_is_v4(&what->dip) ? set_option(fd, IPPROTO_IP, IP_RECVERR, 1)
	                                : set_option(fd, IPPROTO_IPV6, IPV6_RECVERR, 1)))
		return give_up(fd, "ask for ICMP errors", err);
	for (uint32_t i = 0; i < PROBE_N_PORTS; i++) {
		if (bind_source(fd, what, source, (uint16_t)(PROBE_FIRST_PORT + (random + i) % PROBE_N_PORTS)))
			return fd;
		if (errno != EADDRINUSE)
			break;
	}
	return give_up(fd, "bind to the probe address", err);
}
