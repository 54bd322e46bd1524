// Why a packet was dropped: one list for all programs. Every reason is a counter that the operator sees as drop_<name>.
#pragma once

// A new reason is one new line.
// clang-format off
#define DROP_REASONS(X) \
	X(RUNT, "runt", "the frame is shorter than its headers") \
	X(ETHER_TYPE, "ether_type", "the frame is not IPv4, IPv6 or ARP, or has a wrong VLAN tag") \
	X(IP_VERSION, "ip_version", "the IP version does not match the EtherType") \
	X(IP_LENGTH, "ip_length", "the IP header length or total length is invalid") \
	X(IP6_EXTENSION, "ip6_extension", "the IPv6 extension headers are too many, are out of order, or contain a source route") \
	X(FRAGMENT, "fragment", "the first fragment was dropped, or fragments are not accepted here") \
	X(FRAGMENT_MALFORMED, "fragment_malformed", "the fragment is too small, or extends beyond the maximum packet size") \
	X(FRAGMENT_OVERLAP, "fragment_overlap", "fragments of this datagram overlap") \
	X(FRAGMENT_HOLD_FULL, "fragment_hold_full", "too many fragments are waiting for their first fragment") \
	X(FRAGMENT_TIMEOUT, "fragment_timeout", "the first fragment did not arrive in time") \
	X(L4_LENGTH, "l4_length", "the TCP, UDP or ICMP header does not fit into the packet") \
	X(UDP6_NO_CHECKSUM, "udp6_no_checksum", "the UDP checksum is missing, which IPv6 does not allow") \
	X(ND_MALFORMED, "nd_malformed", "the Neighbor Discovery message has a wrong hop limit, checksum, address or option") \
	X(ARP_MALFORMED, "arp_malformed", "the ARP packet is not valid for Ethernet and IPv4") \
	X(NOT_FOR_US, "not_for_us", "the destination MAC or IP address is not local") \
	X(BAD_SOURCE, "bad_source", "the source address is invalid, or equals the destination") \
	X(NO_CONFIG, "no_config", "no configuration has arrived yet") \
	X(NOT_A_VIP, "not_a_vip", "the destination is not a VIP") \
	X(NO_ENDPOINT, "no_endpoint", "the VIP has no endpoint for this protocol and port") \
	X(ICMP_IGNORED, "icmp_ignored", "the ICMP message to a VIP is neither an echo nor an error") \
	X(NO_NEXT_HOP, "no_next_hop", "no gateway of this address family answers ARP or Neighbor Discovery") \
	X(TOO_BIG, "too_big", "the packet, including any outer header, exceeds the MTU") \
	X(TOO_BIG_FOR_VM, "too_big_for_vm", "the packet exceeds the backend's MTU, and may not be fragmented") \
	X(NO_BUFFER, "no_buffer", "no buffer is free to fragment or hold the packet") \
	X(NO_HEADROOM, "no_headroom", "the buffer has no room for the outer header") \
	X(TX_FULL, "tx_full", "the port's transmit queue was full") \
	X(ENCAP_SOURCE, "encap_source", "the tunnel's source is not a known mux or host") \
	X(ENCAP_MALFORMED, "encap_malformed", "the inner packet is malformed") \
	X(ENCAP_NO_ENDPOINT, "encap_no_endpoint", "the inner packet is for an endpoint that this DIP does not serve") \
	X(ENCAP_ECN, "encap_ecn", "the outer header has a congestion mark (CE), but the inner packet does not support ECN") \
	X(SPOOFED_SOURCE, "spoofed_source", "a backend sent from an address that is not its DIP") \
	X(SPOOFED_MAC, "spoofed_mac", "a VM sent from a MAC address that is not its own") \
	X(VM_ENCAP, "vm_encap", "a backend sent an encapsulated packet") \
	X(BAD_DESTINATION, "bad_destination", "a backend sent to an invalid or multicast address") \
	X(FLOW_TABLE_FULL, "flow_table_full", "the flow table is full") \
	X(DIP_FLOWS_FULL, "dip_flows_full", "the DIP is at its flow limit, and none of its flows can be evicted") \
	X(FLOW_NOT_SYN, "flow_not_syn", "the packet is mid-stream, and its connection cannot be picked up") \
	X(FLOW_CONFLICT, "flow_conflict", "the client has another connection to the same port of the backend") \
	X(VM_NOT_READY, "vm_not_ready", "the backend is attached but its port is not open") \
	X(MOVE_LOOP, "move_loop", "the DIP has moved, and the packet has too few hops left to be forwarded") \
	X(MOVE_PENDING, "move_pending", "the flow is unknown, and the VM's flows have not arrived from its previous host yet") \
	X(MOVE_STANDBY, "move_standby", "the DIP has left this interface, or has not moved to it yet") \
	X(SNAT_NO_LEASE, "snat_no_lease", "no DIP has leased this port of the VIP") \
	X(SNAT_NO_FLOW, "snat_no_flow", "the packet matches no known SNAT connection") \
	X(SNAT_EXHAUSTED, "snat_exhausted", "no SNAT port is free towards this destination") \
	X(SNAT_HOLD_FULL, "snat_hold_full", "too many packets are waiting for SNAT ports, so the oldest was dropped") \
	X(SNAT_HOLD_TIMEOUT, "snat_hold_timeout", "the managers did not grant SNAT ports in time") \
	X(SNAT_UNSUPPORTED, "snat_unsupported", "SNAT cannot translate this protocol, fragment or broken header") \
	X(CHAIN_LIMITED, "chain_limited", "packets of unknown connections exceed the rate limit for forwarding to earlier owners") \
	X(CHAIN_LOOP, "chain_loop", "no owner of the bucket knows the connection or can pick it up") \
	X(CHAIN_SKEW, "chain_skew", "the agents disagree about the bucket's owners, and none of those asked knows the connection") \
	X(PIN_MALFORMED, "pin_malformed", "the pin message is malformed, or from another site") \
	X(PIN_FORGED, "pin_forged", "the pin message is not from a known host, or has an invalid signature or key") \
	X(PIN_REPLAYED, "pin_replayed", "the pin message is a replay, or its sender's clock is over a minute off") \
	X(FASTPATH_MALFORMED, "fastpath_malformed", "the Fastpath message is malformed") \
	X(FASTPATH_FORGED, "fastpath_forged", "the Fastpath message has an invalid signature or key, or names a tunnel endpoint that is not its sender's") \
	X(FASTPATH_STALE, "fastpath_stale", "the Fastpath message is late, is a duplicate, or belongs to an older connection") \
	X(FASTPATH_MISDIRECTED, "fastpath_misdirected", "the Fastpath message matches no flow of this DIP") \
	X(PROBE_NOT_LOCAL, "probe_not_local", "the source is the probe address, but this host did not send the packet to a local VM") \
	X(PROBE_NOT_ANSWER, "probe_not_answer", "a VM's packet to the probe address does not answer a probe") \
	X(PROBE_LIMITED, "probe_limited", "a VM's traffic to the probe address exceeds its rate limit") \
	X(ICMP_UNKNOWN, "icmp_unknown", "the ICMP message matches no known connection") \
	X(TTL_EXPIRED, "ttl_expired", "the TTL has expired") \
	X(RATE_LIMITED, "rate_limited", "a reply would exceed its rate limit") \
	X(ENDPOINT_REFUSING, "endpoint_refusing", "the endpoint refuses connections, and the packet is a fragment or exceeds the rate limit for refusals") \
	X(OVER_MAX_PPS, "over_max_pps", "traffic to VIPs exceeds the mux's max_pps") \
	X(OVER_FAIR_SHARE, "over_fair_share", "the mux is overloaded, and the VIP exceeds its fair share") \
	X(OVER_VIP_PPS, "over_vip_pps", "traffic exceeds the VIP's limits.pps") \
	X(OVER_VIP_BPS, "over_vip_bps", "traffic exceeds the VIP's limits.bps") \
	X(OVER_VIP_SYN, "over_vip_syn", "new connections exceed the VIP's limits.syn_per_s") \
	X(ACCESS_DENIED, "access_denied", "the access list denies this source") \
	X(HANDOVER_FULL, "handover_full", "the queue to another worker is full") \
	X(PATH_PROBE_MALFORMED, "path_probe_malformed", "the path probe or its answer is malformed, or from another site") \
	X(PATH_PROBE_FORGED, "path_probe_forged", "the path probe or its answer has no valid signature of a mux or host") \
	X(PATH_PROBE_LIMITED, "path_probe_limited", "path probes or their answers exceed their limit") \
	X(DHCP_MALFORMED, "dhcp_malformed", "the DHCP or DHCPv6 request is invalid") \
	X(DHCP_IGNORED, "dhcp_ignored", "DHCP is off, the VM has no DIP of this family, or the request is for another server or machine") \
	X(ANSWER_PORT_CLOSED, "answer_port_closed", "the backend closed the port that it answered from. The client's next packet goes to the service") \
	X(VM_OFFLOAD, "vm_offload", "a backend's frame has invalid headers, or uses an offload that its NIC was not offered") \
	X(VM_MISSED, "vm_missed", "the agent did not read the backend's frames in time") \
	X(VM_MTU, "vm_mtu", "the packet exceeds the MTU of the backend's interface") \
	X(INFRASTRUCTURE, "infrastructure", "VMs may not connect to managers, muxes, hosts or routers") \
	X(BLOCKED, "blocked", "the operator blocks such connections, and no security group can allow them") \
	X(GROUP_IN, "group_in", "no rule of the backend's security groups lets this connection in") \
	X(VM_CLOSED, "vm_closed", \
	  "by default, a tenant's VM admits only its own tenant and the ports that its VIPs publish") \
	X(GROUP_OUT, "group_out", "no rule of the backend's security groups lets this connection out") \
	X(OVER_DIP_PPS, "over_dip_pps", "the DIP exceeds its egress limit in packets per second") \
	X(OVER_DIP_BPS, "over_dip_bps", "the DIP exceeds its egress limit in bits per second") \
	X(OWN_LIMITED, "own_limited", "traffic to the mux's own address exceeds its rate limit") \
	X(SOURCE_ROUTE, "source_route", "a backend sent an IPv4 source route, or malformed options that could hide one") \
	X(VRRP_LIMITED, "vrrp_limited", "a VM's VRRP packets to the other sharers of an address exceed their rate limit") \
	X(OUTSIDE_NETWORK, "outside_network", "the packet may not enter or leave a private network") \
	X(NO_ROUTE, "no_route", "no route of the private network leads to the destination from here") \
	X(ROUTE_SOURCE, "route_source", "a member tunnelled a packet from an address that no route gives it") \
	X(BACKEND_PASSIVE, "backend_passive", "the backend stands by or has failed, so it may not send datagrams as the VIP") \
	X(FAILOVER_CLOSED, "failover_closed", "a failover, drain or operator has closed the connection, with RSTs") \
	X(BACKEND_FULL, "backend_full", "the backend has its endpoint's `max_connections`, so the client gets a RST") \
	X(CLIENT_LIMIT, "client_limit", "the client has `max_client_connections` at this backend, so it gets a RST")
// clang-format on

enum drop_reason {
	DROP_NONE = 0,
#define X(id, name, text) DROP_##id,
	DROP_REASONS(X)
#undef X
		DROP_REASON_COUNT
};

// "runt"; "none" for DROP_NONE.
const char *drop_reason_name(enum drop_reason reason);

// One sentence for people.
const char *drop_reason_text(enum drop_reason reason);
