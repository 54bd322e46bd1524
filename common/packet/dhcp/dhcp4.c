// DHCP for IPv4: RFC 2131, with the options of RFC 2132, RFC 3442 (routes) and RFC 6842 (the client's identifier).
#include <string.h>

#include "common/packet/checksum.h"
#include "common/packet/dhcp/dhcp.h"

enum { BOOT_REQUEST = 1, BOOT_REPLY = 2, HARDWARE_ETHERNET = 1, FLAG_BROADCAST = 0x8000, COOKIE = 0x63825363 };
enum { DISCOVER = 1, OFFER, REQUEST, DECLINE, ACK, NAK, RELEASE, INFORM };
enum {
	OPTION_PAD = 0,
	OPTION_MASK = 1,
	OPTION_ROUTER = 3,
	OPTION_DNS = 6,
	OPTION_HOST_NAME = 12,
	OPTION_DOMAIN = 15,
	OPTION_MTU = 26,
	OPTION_ADDRESS = 50,
	OPTION_LEASE = 51,
	OPTION_TYPE = 53,
	OPTION_SERVER = 54,
	OPTION_RENEW = 58,
	OPTION_REBIND = 59,
	OPTION_CLIENT = 61,
	OPTION_ROUTES = 121,
	OPTION_END = 255,
};
enum { L4_OFF = ETH_BYTES + IP4_BYTES, MESSAGE_OFF = L4_OFF + 8, MESSAGE_BYTES_MIN = 300 }; // as BOOTP had it

struct bootp {
	uint8_t op;
	uint8_t hardware;
	uint8_t hardware_bytes;
	uint8_t hops;
	be32 xid;
	be16 seconds;
	be16 flags;
	be32 client;
	be32 yours;
	be32 next_server;
	be32 relay;
	uint8_t mac[16];
	uint8_t names[64 + 128];
	be32 cookie;
} PACKED;

struct request {
	const struct bootp *header;
	uint8_t type;
	be32 address; // that it asks for, or has; 0: none
	be32 server; // 0: any
	const uint8_t *client_option; // whole; NULL: none
};

static be32 ip4_of(const uint8_t *addr)
{
	return load32(addr + 12);
}

static bool read_options(const uint8_t *o, const uint8_t *end, struct request *r)
{
	while (o < end && o[0] != OPTION_END) {
		if (o[0] == OPTION_PAD) {
			o++;
			continue;
		}
		if (end - o < 2 || end - o - 2 < o[1])
			return false;
		if (o[0] == OPTION_TYPE && o[1] == 1)
			r->type = o[2];
		else if (o[0] == OPTION_ADDRESS && o[1] == 4)
			r->address = load32(o + 2);
		else if (o[0] == OPTION_SERVER && o[1] == 4)
			r->server = load32(o + 2);
		else if (o[0] == OPTION_CLIENT)
			r->client_option = o;
		o += 2 + o[1];
	}
	return true;
}

static bool read_request(const uint8_t *frame, const struct parsed *p, struct request *r)
{
	uint32_t n;
	const uint8_t *message = dhcp_payload(frame, p, &n);
	const struct bootp *h = (const struct bootp *)message;
	if (message == nullptr || n < sizeof *h || h->op != BOOT_REQUEST || h->cookie != be32_from(COOKIE))
		return false;
	*r = (struct request){ .header = h, .address = h->client };
	return read_options(message + sizeof *h, message + n, r) && r->type >= DISCOVER && r->type <= INFORM &&
	       r->type != OFFER && r->type != ACK && r->type != NAK;
}

static void put_option(struct dhcp_answer *a, uint8_t code, const void *value, size_t n)
{
	dhcp_append(a, (const uint8_t[]){ code, (uint8_t)n }, 2);
	dhcp_append(a, value, (uint32_t)n);
}

static void put_times(struct dhcp_answer *a, const struct dhcp_lease *lease)
{
	const struct dhcp_times times = dhcp_lease_times(lease);
	put_option(a, OPTION_LEASE, &(be32){ be32_from(times.lease_s) }, sizeof(be32));
	if (lease->renew_s == 0)
		return;
	put_option(a, OPTION_RENEW, &(be32){ be32_from(times.renew_s) }, sizeof(be32));
	put_option(a, OPTION_REBIND, &(be32){ be32_from(times.rebind_s) }, sizeof(be32));
}

// Returns the end of the route.
static uint8_t *write_route(uint8_t *at, const uint8_t *addr, uint8_t bits, be32 gateway)
{
	const size_t n = (bits + 7u) / 8;
	at[0] = bits;
	memcpy(at + 1, addr + 12, n);
	store32(at + 1 + n, gateway);
	return at + 1 + n + sizeof gateway;
}

// A gateway outside of the subnet needs a route of its own. Clients that take these routes ignore the router option.
static void put_routes(struct dhcp_answer *a, const struct dhcp_lease *lease)
{
	uint8_t routes[(GUEST_ROUTES_MAX + 2) * (1 + 4 + 4)];
	const be32 gateway = ip4_of(lease->gateway);
	uint8_t *end = lease->subnet_bits == 32 ? write_route(routes, lease->gateway, 32, 0) : routes;
	for (uint32_t i = 0; i < lease->n_routes; i++)
		end = write_route(end, lease->routes[i].addr, lease->routes[i].bits, gateway);
	if (!lease->omits_default_route)
		end = write_route(end, lease->gateway, 0, gateway);
	put_option(a, OPTION_ROUTES, routes, (size_t)(end - routes));
}

static void put_parameters(struct dhcp_answer *a, const struct dhcp_lease *lease)
{
	const be32 mask = be32_from(UINT32_MAX << (32 - lease->subnet_bits));
	const be32 gateway = ip4_of(lease->gateway);
	const be16 mtu = be16_from(lease->mtu);
	be32 dns[DHCP_DNS_MAX];
	size_t n_dns = 0;
	for (; n_dns < DHCP_DNS_MAX && lease->dns[n_dns] != nullptr; n_dns++)
		dns[n_dns] = ip4_of(lease->dns[n_dns]);
	put_option(a, OPTION_MASK, &mask, sizeof mask);
	if (lease->subnet_bits == 32 || lease->n_routes > 0)
		put_routes(a, lease);
	if (!lease->omits_default_route)
		put_option(a, OPTION_ROUTER, &gateway, sizeof gateway);
	if (lease->domain != nullptr)
		put_option(a, OPTION_DOMAIN, lease->domain, strlen(lease->domain));
	if (n_dns > 0)
		put_option(a, OPTION_DNS, dns, n_dns * sizeof *dns);
	if (lease->host_name != nullptr)
		put_option(a, OPTION_HOST_NAME, lease->host_name, strlen(lease->host_name));
	if (lease->mtu != 0)
		put_option(a, OPTION_MTU, &mtu, sizeof mtu);
}

// Where it goes: RFC 2131 section 4.1.
static void put_headers(struct dhcp_answer *a, const struct request *r, const struct dhcp_lease *lease, uint8_t type)
{
	static const struct mac all = { { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff } };
	const bool is_broadcast =
		type == NAK || (r->header->client == 0 && (r->header->flags & be16_from(FLAG_BROADCAST)) != 0);
	struct ip4_header *ip = (struct ip4_header *)(a->frame + ETH_BYTES);
	*(struct eth_header *)a->frame = (struct eth_header){ .dst = is_broadcast ? all : lease->client_mac,
		                                                  .src = lease->server_mac,
		                                                  .ether_type = be16_from(ETHER_IP4) };
	*ip = (struct ip4_header){ .version_ihl = 0x45,
		                       .total_length = be16_from((uint16_t)(a->n - ETH_BYTES)),
		                       .fragment = be16_from(IP4_DONT_FRAGMENT),
		                       .ttl = 64,
		                       .protocol = IP_PROTO_UDP,
		                       .src = ip4_of(lease->server),
		                       .dst = is_broadcast ? UINT32_MAX : ip4_of(lease->address) };
	ip->checksum = checksum_compute(ip, IP4_BYTES);
	dhcp_finish_udp(a, L4_OFF, a->frame + ETH_BYTES + offsetof(struct ip4_header, src), 8, DHCP_SERVER_PORT,
	                DHCP_CLIENT_PORT);
}

static void write_answer(struct dhcp_answer *a, const struct request *r, const struct dhcp_lease *lease, uint8_t type)
{
	const be32 server = ip4_of(lease->server);
	const bool is_lease = type != NAK && r->type != INFORM;
	struct bootp h = { .op = BOOT_REPLY,
		               .hardware = HARDWARE_ETHERNET,
		               .hardware_bytes = MAC_BYTES,
		               .xid = r->header->xid,
		               .flags = r->header->flags,
		               .client = type == ACK ? r->header->client : 0,
		               .yours = is_lease ? ip4_of(lease->address) : 0,
		               .cookie = be32_from(COOKIE) };
	memcpy(h.mac, &lease->client_mac, MAC_BYTES);
	a->n = MESSAGE_OFF;
	dhcp_append(a, &h, sizeof h);
	put_option(a, OPTION_TYPE, &type, sizeof type);
	put_option(a, OPTION_SERVER, &server, sizeof server);
	if (r->client_option != nullptr)
		dhcp_append(a, r->client_option, 2u + r->client_option[1]);
	if (is_lease)
		put_times(a, lease);
	if (type != NAK)
		put_parameters(a, lease);
	dhcp_append(a, (const uint8_t[]){ OPTION_END }, 1);
	while (a->n < MESSAGE_OFF + MESSAGE_BYTES_MIN)
		dhcp_append(a, (const uint8_t[]){ OPTION_PAD }, 1);
	put_headers(a, r, lease, type);
}

enum drop_reason dhcp4_answer(const uint8_t *frame, const struct parsed *p, const struct dhcp_lease *lease,
                              struct dhcp_answer *ret_answer)
{
	struct request r;
	ret_answer->n = 0;
	if (!read_request(frame, p, &r))
		return DROP_DHCP_MALFORMED;
	const bool is_client =
		r.header->hardware_bytes == MAC_BYTES && memcmp(r.header->mac, &lease->client_mac, MAC_BYTES) == 0;
	const bool has_address = r.address == ip4_of(lease->address);
	if (!is_client || r.header->relay != 0 || (r.server != 0 && r.server != ip4_of(lease->server)) ||
	    (r.type == INFORM && !has_address))
		return DROP_DHCP_IGNORED;
	if (r.type == DISCOVER)
		write_answer(ret_answer, &r, lease, OFFER);
	else if (r.type == REQUEST || r.type == INFORM)
		write_answer(ret_answer, &r, lease, has_address ? ACK : NAK);
	return DROP_NONE;
}
