// The server's side of DHCP (RFC 2131) and DHCPv6 (RFC 8415), for a link with one client whose address is fixed. It keeps no state.
//
// A request is read and its answer written in one call. Nothing is read beyond the request, whatever its bytes; the fuzz target is
// tests/fuzz/dhcp. Not taken: relayed requests, options in `file` and `sname`, prefix delegation, temporary addresses.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/packet/addr_handles.h"
#include "common/packet/drop.h"
#include "common/packet/guest_routes.h"
#include "common/packet/parse.h"

enum { DHCP_SERVER_PORT = 67, DHCP_CLIENT_PORT = 68, DHCP6_CLIENT_PORT = 546, DHCP6_SERVER_PORT = 547 };

#define DHCP_LEASE_S 86400u
#define DHCP_DNS_MAX 2
#define DHCP_FRAME_BYTES_MAX 1024 // of an answer

// What the client is told. Addresses have 16 bytes; one of IPv4 is the last four of them.
struct dhcp_lease {
	struct mac server_mac;
	struct mac client_mac;
	const uint8_t *server;
	const uint8_t *address;
	const uint8_t *dns[DHCP_DNS_MAX]; // NULL: no more
	const char *host_name; // as text_is_host_name has it, of at most 63 characters; NULL: none
	const char *domain; // of at most 72 characters, without empty labels; NULL: none
	uint32_t renew_s; // 0: after half of DHCP_LEASE_S
	// Of IPv4 only, as router advertisements say them over IPv6:
	const uint8_t *gateway;
	uint8_t subnet_bits; // 1 to 32
	uint16_t mtu; // 0: not known
	bool omits_default_route;
	uint32_t n_routes; // by the gateway
	const struct guest_route *routes;
};

struct dhcp_answer {
	uint32_t n; // bytes; 0: the request wants no answer
	uint8_t frame[DHCP_FRAME_BYTES_MAX];
};

// Writes the answer to a DHCP request. `p` must describe this frame, which must be UDP to the server's port.
// Returns DROP_DHCP_MALFORMED for a bad request, and DROP_DHCP_IGNORED for one that is for another server, or from
// another client than the lease's.
enum drop_reason dhcp4_answer(const uint8_t *frame, const struct parsed *p, const struct dhcp_lease *lease,
                              struct dhcp_answer *ret_answer);
// Writes the answer to a DHCPv6 request, with the same preconditions as dhcp4_answer. Returns DROP_DHCP_MALFORMED for a
// bad request, and DROP_DHCP_IGNORED for one that is for another server.
enum drop_reason dhcp6_answer(const uint8_t *frame, const struct parsed *p, const struct dhcp_lease *lease,
                              struct dhcp_answer *ret_answer);

// ---- What both share ----

struct dhcp_times {
	uint32_t renew_s; // T1
	uint32_t rebind_s; // T2
	uint32_t lease_s;
};

struct dhcp_times dhcp_lease_times(const struct dhcp_lease *lease);

// Returns the UDP payload, and sets *ret_n to its length. Returns NULL if the UDP length is too short, or exceeds the
// packet.
const uint8_t *dhcp_payload(const uint8_t *frame, const struct parsed *p, uint32_t *ret_n);

// Appends `n` bytes to the answer, which must have room for them.
void dhcp_append(struct dhcp_answer *a, const void *bytes, uint32_t n);

// Writes the UDP header at `l4_off`, in front of the appended payload. `addrs` holds the source and the destination
// address, which have `n_addrs` bytes together.
void dhcp_finish_udp(struct dhcp_answer *a, uint32_t l4_off, const void *addrs, uint32_t n_addrs, uint16_t src_port,
                     uint16_t dst_port);
