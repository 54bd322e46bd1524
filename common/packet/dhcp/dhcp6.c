// DHCPv6: RFC 8415, with the options of RFC 3646 (DNS servers) and RFC 4704 (the client's name).
#include <string.h>

#include "common/packet/dhcp/dhcp.h"

enum { SOLICIT = 1, ADVERTISE, REQUEST, CONFIRM, RENEW, REBIND, REPLY, RELEASE, DECLINE, RECONFIGURE, INFORMATION };
enum {
	OPTION_CLIENT = 1,
	OPTION_SERVER = 2,
	OPTION_IA_NA = 3,
	OPTION_ADDRESS = 5,
	OPTION_PREFERENCE = 7,
	OPTION_STATUS = 13,
	OPTION_RAPID_COMMIT = 14,
	OPTION_DNS = 23,
	OPTION_DOMAINS = 24,
	OPTION_NAME = 39,
};
enum { STATUS_SUCCESS = 0, STATUS_NO_ADDRESSES = 2, STATUS_NOT_ON_LINK = 4 };
enum { NAME_SERVER_UPDATES = 1, NAME_OVERRIDDEN = 2, NAME_NO_UPDATES = 4 }; // flags of OPTION_NAME
enum {
	L4_OFF = ETH_BYTES + IP6_BYTES,
	HEADER_BYTES = 4,
	IA_BYTES = 12,
	ADDRESS_BYTES = 24,
	SERVER_ID_BYTES = 10,
	DUID_BYTES_MAX = 130
};

struct option {
	uint16_t code;
	uint16_t n;
	const uint8_t *value; // NULL: the request has none
};

struct request {
	const uint8_t *header; // type and transaction
	struct option client;
	struct option server;
	struct option ia; // the first one
	struct option name;
	bool is_rapid;
	const uint8_t *other_address; // in that IA: one that is not the lease's; NULL: none
};

// False: what is left at *at is no option.
static bool next_option(const uint8_t **at, const uint8_t *end, struct option *o)
{
	if (end - *at < 4 || end - *at - 4 < be16_to(load16(*at + 2)))
		return false;
	*o = (struct option){ .code = be16_to(load16(*at)), .n = be16_to(load16(*at + 2)), .value = *at + 4 };
	*at += 4 + o->n;
	return true;
}

static bool read_ia(struct request *r, const struct dhcp_lease *lease)
{
	struct option o;
	if (r->ia.n < IA_BYTES)
		return false;
	const uint8_t *at = r->ia.value + IA_BYTES;
	const uint8_t *end = r->ia.value + r->ia.n;
	while (next_option(&at, end, &o))
		if (o.code == OPTION_ADDRESS && o.n >= ADDRESS_BYTES && memcmp(o.value, lease->address, IP6_ADDR_BYTES) != 0)
			r->other_address = o.value;
	return at == end;
}

// Which messages must name the server, and which must not: RFC 8415 section 16.
static bool has_right_identifiers(const struct request *r)
{
	const bool has_client = r->client.n > 0;
	switch (r->header[0]) {
	case SOLICIT:
	case CONFIRM:
	case REBIND: return has_client && r->server.value == nullptr;
	case REQUEST:
	case RENEW:
	case RELEASE:
	case DECLINE: return has_client && r->server.value != nullptr;
	case INFORMATION: return r->ia.value == nullptr;
	default: return false;
	}
}

static bool read_request(const uint8_t *frame, const struct parsed *p, const struct dhcp_lease *lease,
                         struct request *r)
{
	uint32_t n;
	struct option o;
	*r = (struct request){ .header = dhcp_payload(frame, p, &n) };
	if (r->header == nullptr || n < HEADER_BYTES)
		return false;
	const uint8_t *at = r->header + HEADER_BYTES;
	while (next_option(&at, r->header + n, &o)) {
		if (o.code == OPTION_CLIENT)
			r->client = o;
		else if (o.code == OPTION_SERVER)
			r->server = o;
		else if (o.code == OPTION_IA_NA && r->ia.value == nullptr)
			r->ia = o;
		else if (o.code == OPTION_NAME)
			r->name = o;
		r->is_rapid = r->is_rapid || o.code == OPTION_RAPID_COMMIT;
	}
	return at == r->header + n && r->client.n <= DUID_BYTES_MAX && has_right_identifiers(r) &&
	       (r->ia.value == nullptr || read_ia(r, lease));
}

static void put16(struct dhcp_answer *a, size_t value)
{
	const be16 word = be16_from((uint16_t)value);
	dhcp_append(a, &word, sizeof word);
}

static void put32(struct dhcp_answer *a, uint32_t value)
{
	const be32 word = be32_from(value);
	dhcp_append(a, &word, sizeof word);
}

// Its n bytes are to follow.
static void begin_option(struct dhcp_answer *a, uint16_t code, size_t n)
{
	put16(a, code);
	put16(a, n);
}

static void put_option(struct dhcp_answer *a, uint16_t code, const void *value, uint32_t n)
{
	begin_option(a, code, n);
	dhcp_append(a, value, n);
}

static void put_status(struct dhcp_answer *a, uint16_t status)
{
	begin_option(a, OPTION_STATUS, 2);
	put16(a, status);
}

static void put_address(struct dhcp_answer *a, const uint8_t *address, uint32_t lifetime_s)
{
	begin_option(a, OPTION_ADDRESS, ADDRESS_BYTES);
	dhcp_append(a, address, IP6_ADDR_BYTES);
	put32(a, lifetime_s);
	put32(a, lifetime_s);
}

// A client that wants to keep another address is told that its lifetime is over (RFC 8415 section 18.3.4).
static void put_ia(struct dhcp_answer *a, const struct request *r, const struct dhcp_lease *lease)
{
	const struct dhcp_times times = dhcp_lease_times(lease);
	const bool ends_other = r->other_address != nullptr && (r->header[0] == RENEW || r->header[0] == REBIND);
	begin_option(a, OPTION_IA_NA, IA_BYTES + (ends_other ? 2u : 1u) * (4 + ADDRESS_BYTES));
	dhcp_append(a, r->ia.value, 4);
	put32(a, times.renew_s);
	put32(a, times.rebind_s);
	put_address(a, lease->address, times.lease_s);
	if (ends_other)
		put_address(a, r->other_address, 0);
}

// As labels, without the root: the client may add its domain.
static void put_name(struct dhcp_answer *a, const struct request *r, const char *name)
{
	const bool wants_updates = r->name.n > 0 && (r->name.value[0] & NAME_SERVER_UPDATES) != 0;
	begin_option(a, OPTION_NAME, 2 + strlen(name));
	dhcp_append(a, (const uint8_t[]){ NAME_NO_UPDATES | (wants_updates ? NAME_OVERRIDDEN : 0) }, 1);
	for (bool has_more = true; has_more;) {
		const uint8_t n = (uint8_t)strcspn(name, ".");
		dhcp_append(a, &n, 1);
		dhcp_append(a, name, n);
		has_more = name[n] != '\0';
		name += n + 1;
	}
}

static void put_domain(struct dhcp_answer *a, const char *domain)
{
	begin_option(a, OPTION_DOMAINS, strlen(domain) + 2);
	for (uint8_t n = 1; n > 0; domain += n + (domain[n] == '.')) {
		n = (uint8_t)strcspn(domain, ".");
		dhcp_append(a, &n, sizeof n);
		dhcp_append(a, domain, n);
	}
}

static void put_parameters(struct dhcp_answer *a, const struct request *r, const struct dhcp_lease *lease)
{
	size_t n_dns = 0;
	while (n_dns < DHCP_DNS_MAX && lease->dns[n_dns] != nullptr)
		n_dns++;
	if (n_dns > 0)
		begin_option(a, OPTION_DNS, n_dns * IP6_ADDR_BYTES);
	for (size_t i = 0; i < n_dns; i++)
		dhcp_append(a, lease->dns[i], IP6_ADDR_BYTES);
	if (lease->domain != nullptr)
		put_domain(a, lease->domain);
	if (r->name.value != nullptr && r->ia.value != nullptr && lease->host_name != nullptr)
		put_name(a, r, lease->host_name);
}

static void put_body(struct dhcp_answer *a, const struct request *r, const struct dhcp_lease *lease)
{
	const uint8_t type = r->header[0];
	if (type == CONFIRM || type == RELEASE || type == DECLINE) {
		put_status(a, type == CONFIRM && r->other_address != nullptr ? STATUS_NOT_ON_LINK : STATUS_SUCCESS);
		return;
	}
	if (type == SOLICIT && r->is_rapid)
		begin_option(a, OPTION_RAPID_COMMIT, 0);
	else if (type == SOLICIT) // the highest: the client waits for no other server
		put_option(a, OPTION_PREFERENCE, (const uint8_t[]){ UINT8_MAX }, 1);
	if (r->ia.value != nullptr)
		put_ia(a, r, lease);
	else if (type != INFORMATION)
		put_status(a, STATUS_NO_ADDRESSES);
	put_parameters(a, r, lease);
}

static void put_headers(struct dhcp_answer *a, const struct dhcp_lease *lease, const uint8_t *dst)
{
	struct ip6_header *ip = (struct ip6_header *)(a->frame + ETH_BYTES);
	*(struct eth_header *)a->frame =
		(struct eth_header){ .dst = lease->client_mac, .src = lease->server_mac, .ether_type = be16_from(ETHER_IP6) };
	*ip = (struct ip6_header){ .version_class_label = be32_from(0x60000000u),
		                       .payload_length = be16_from((uint16_t)(a->n - L4_OFF)),
		                       .next_header = IP_PROTO_UDP,
		                       .hop_limit = 64 };
	memcpy(ip->src, lease->server, IP6_ADDR_BYTES);
	memcpy(ip->dst, dst, IP6_ADDR_BYTES);
	dhcp_finish_udp(a, L4_OFF, a->frame + ETH_BYTES + offsetof(struct ip6_header, src), 2 * IP6_ADDR_BYTES,
	                DHCP6_SERVER_PORT, DHCP6_CLIENT_PORT);
}

enum drop_reason dhcp6_answer(const uint8_t *frame, const struct parsed *p, const struct dhcp_lease *lease,
                              struct dhcp_answer *ret_answer)
{
	struct request r;
	uint8_t server_id[SERVER_ID_BYTES] = { 0, 3, 0, 1 }; // a DUID-LL of Ethernet
	memcpy(server_id + 4, &lease->server_mac, MAC_BYTES);
	ret_answer->n = 0;
	if (!read_request(frame, p, lease, &r))
		return DROP_DHCP_MALFORMED;
	if (r.server.value != nullptr &&
	    (r.server.n != sizeof server_id || memcmp(r.server.value, server_id, sizeof server_id) != 0))
		return DROP_DHCP_IGNORED;
	ret_answer->n = L4_OFF + sizeof(struct udp_header);
	dhcp_append(ret_answer, (const uint8_t[]){ r.header[0] == SOLICIT && !r.is_rapid ? ADVERTISE : REPLY }, 1);
	dhcp_append(ret_answer, r.header + 1, HEADER_BYTES - 1);
	if (r.client.n > 0)
		put_option(ret_answer, OPTION_CLIENT, r.client.value, r.client.n);
	put_option(ret_answer, OPTION_SERVER, server_id, sizeof server_id);
	put_body(ret_answer, &r, lease);
	put_headers(ret_answer, lease, parsed_src6(frame, p));
	return DROP_NONE;
}
