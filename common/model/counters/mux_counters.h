// What a mux counts and measures, each with a sentence for `anantactl metrics`. A new counter is one new row; a row without the
// sentence does not compile, nor does a counter without a row. X(name, type, help)
#pragma once

// clang-format off
// Of the packet path: each worker has one of each (mux/core/counters.h).
#define MUX_PATH_COUNTERS(X) \
	X(rx_packets, COUNTER, "Frames received from the uplink.") \
	X(rx_bytes, COUNTER, "Bytes of the frames received from the uplink.") \
	X(tx_packets, COUNTER, "Frames sent to the uplink.") \
	X(tx_bytes, COUNTER, "Bytes of the frames sent to the uplink.") \
	X(forwarded_packets, COUNTER, "Packets encapsulated to a DIP.") \
	X(forwarded_bytes, COUNTER, "Bytes of the packets encapsulated to a DIP, with the outer header.") \
	X(snat_packets, COUNTER, "Packets encapsulated to a DIP by the port of a VIP that it has leased.") \
	X(snat_bytes, COUNTER, "Bytes of the packets to leased ports, from their own IP header on.") \
	X(whole_packets, COUNTER, "Packets encapsulated to a VM that has the whole VIP.") \
	X(history_packets, COUNTER, "Forwarded packets in buckets that had other owners lately.") \
	X(pin_hits, COUNTER, "Forwarded packets that a pin led to the DIP of their connection.") \
	X(pin_messages, COUNTER, "Messages with pins accepted from hosts.") \
	X(pins_taken, COUNTER, "Pins made or renewed from the hosts' messages.") \
	X(pins_ignored, COUNTER, "Pins of hosts for which no endpoint, DIP or bucket has a use.") \
	X(pins_refused, COUNTER, "Pins of a host for a DIP that is not attached there.") \
	X(offers_relayed, COUNTER, "Offers of Fastpath that the mux has checked and signed for the host of the other VM.") \
	X(pins_passed, COUNTER, "Packets of flows pinned to a DIP that cannot answer. They went to the present owner.") \
	X(pins_evicted, COUNTER, "Pins that gave way to others because their set was full.") \
	X(pins_not_shared, COUNTER, "Pins that another worker did not get because it was too far behind.") \
	X(icmp_errors_steered, COUNTER, "ICMP errors forwarded to the DIP whose connection they are about.") \
	X(encap_errors, COUNTER, "ICMP errors about packets that the mux had encapsulated, which came to its encap_sources.") \
	X(icmp_echo_replies, COUNTER, "Echo requests to VIPs that the mux answered.") \
	X(icmp_errors_sent, COUNTER, "ICMP errors sent in a VIP's name: packet too long, or port unreachable.") \
	X(fragment_packets, COUNTER, "Fragments forwarded to where the first fragment of their datagram went.") \
	X(fragments_held, COUNTER, "Fragments that came before the first one of their datagram and waited for it.") \
	X(fragment_datagrams_evicted, COUNTER, "Fragmented datagrams forgotten early because the table was full.") \
	X(packets_cut, COUNTER, "Packets that did not fit with the outer header and were forwarded in fragments.") \
	X(refused_tcp, COUNTER, "Connection attempts answered with a RST for endpoints that refuse.") \
	X(refused_no_endpoint, COUNTER, "Packets to a port or protocol without an endpoint that were answered with a RST or an ICMP error.") \
	X(refused_udp, COUNTER, "Datagrams answered with ICMP port unreachable for endpoints that refuse.") \
	X(to_tap_packets, COUNTER, "Packets to the mux itself, passed to its kernel.") \
	X(from_tap_packets, COUNTER, "Packets of the mux's kernel, sent to the uplink.") \
	X(handed_over_packets, COUNTER, "Frames handed over to the worker that is in charge of them.")

// Of the program as a whole, of each worker where there are several, and of each VIP.
#define MUX_OTHER_COUNTERS(X) \
	X(rx_missed, COUNTER, "Frames lost at the uplink because its receive ring was full, or with AF_XDP because they were too long.") \
	X(uplink_refused, COUNTER, "Frames that the kernel or card refused to send.") \
	X(uplink_resets, COUNTER, "Resets of the uplink that its card asked for.") \
	X(announced_vips, GAUGE, "VIPs that are announced to the routers.") \
	X(announced_routes, GAUGE, "Routes that announce VIPs.") \
	X(snat_leased_ports, GAUGE, "Ports of VIPs that are leased to DIPs.") \
	X(pins, GAUGE, "Pins held by the first worker.") \
	X(endpoints_with_history, GAUGE, "Endpoints whose DIPs have changed lately.") \
	X(endpoints_refusing, GAUGE, "Endpoints that refuse new connections because all their DIPs are unhealthy.") \
	X(buckets_with_history, GAUGE, "Buckets that had other owners lately.") \
	X(saved_version, GAUGE, "Version of the configuration that a start without managers would use.") \
	X(longest_turn_us, GAUGE, "CPU time of the longest turn of the control thread since the start.") \
	X(overloaded, GAUGE, "1 while the mux is overloaded and VIPs get their fair shares only.") \
	X(vips_guarded, GAUGE, "VIPs with limits or access lists.") \
	X(encap_sources, GAUGE, "Outer source addresses that packets to hosts are spread over. 0: all have the mux's own.") \
	X(host_probes_sent, COUNTER, "Probes of the paths to hosts sent.") \
	X(host_probes_answered, COUNTER, "Probes of the paths to hosts answered.") \
	X(host_probes_lost, COUNTER, "Probes of the paths to hosts that were not answered in time.") \
	X(loss_probes_sent, COUNTER, "Extra probes that measure the packet loss on working paths to hosts.") \
	X(loss_probes_lost, COUNTER, "Loss probes that got no answer although their path worked.") \
	X(hosts_reached, GAUGE, "Hosts that packets of tenants reach, of full size and in all address families.") \
	X(hosts_small_only, GAUGE, "Hosts that only small packets reach.") \
	X(hosts_host_only, GAUGE, "Hosts that answer at their own address, but not at those of their DIPs.") \
	X(hosts_silent, GAUGE, "Hosts that answer no probe, in one address family at least.") \
	X(hosts_unknown, GAUGE, "Hosts of which no probe has an outcome, or whose agent answers none.") \
	X(drops, COUNTER, "Packets dropped, by reason.") \
	X(kernel_repairs, COUNTER, "Times that the program restored its routes, addresses, links or filters after another program changed them.") \
	X(stale_refused, COUNTER, "Messages refused because they came from a manager that no longer leads.") \
	X(certificate_days, GAUGE, "Time until the program's certificate expires.") \
	X(clock_us, GAUGE, "Time of the program's clock, since 1970.") \
	X(certificate_due, GAUGE, "1 when the program's certificate is to be renewed: two weeks of it are left, or a third if that is less.") \
	X(worker_rx_packets, COUNTER, "Frames received by the worker.") \
	X(worker_forwarded_packets, COUNTER, "Packets that the worker encapsulated to a DIP.") \
	X(worker_handed_over_packets, COUNTER, "Frames that the worker handed over to others.") \
	X(worker_dropped_packets, COUNTER, "Packets that the worker dropped.") \
	X(worker_pins, GAUGE, "Pins held by the worker.") \
	X(worker_overloaded, GAUGE, "1 while the worker is overloaded.") \
	X(vip_packets, COUNTER, "Packets forwarded to the VIP's endpoints.") \
	X(vip_bytes, COUNTER, "Bytes of the packets forwarded to the VIP's endpoints, without the outer header.") \
	X(vip_icmp_errors_steered, COUNTER, "ICMP errors about the VIP's connections, forwarded to their DIPs.") \
	X(vip_over_fair_share, COUNTER, "Packets to the VIP dropped because it was above its fair share of an overloaded mux.") \
	X(vip_over_limits, COUNTER, "Packets to the VIP dropped because of its limits.") \
	X(vip_access_denied, COUNTER, "Packets to the VIP dropped because of an endpoint's access list.") \
	X(vip_snat_packets, COUNTER, "Packets forwarded to the VIP's leased ports.") \
	X(vip_snat_bytes, COUNTER, "Bytes of the packets forwarded to the VIP's leased ports, without the outer header.")

#define MUX_COUNTERS(X) MUX_PATH_COUNTERS(X) MUX_OTHER_COUNTERS(X)
// clang-format on
