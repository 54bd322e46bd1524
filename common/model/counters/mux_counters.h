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
	X(forwarded_packets, COUNTER, "Packets forwarded to a backend.") \
	X(forwarded_bytes, COUNTER, "Bytes of the packets forwarded to a backend, with any outer header.") \
	X(burst_packets, COUNTER, "Forwarded packets that took the vectorised path. Packets that arrive alone do not.") \
	X(cached_packets, COUNTER, "Forwarded packets that the kernel carried by the flow cache of a shared uplink.") \
	X(mac_forwarded_packets, COUNTER, "Cached packets that went to a server on the same segment without a tunnel.") \
	X(cache_denied, COUNTER, "Packets that the kernel dropped by an access list in the flow cache.") \
	X(cache_limited, COUNTER, "Packets that the kernel dropped above a limit or a fair share.") \
	X(cache_refused, COUNTER, "Excess pings and packets to closed ports that the kernel dropped.") \
	X(cache_entries, GAUGE, "Entries in the flow cache: one for each port in use.") \
	X(cache_full, COUNTER, "Times that a port found no room in the flow cache, and stayed with the worker.") \
	X(snat_packets, COUNTER, "Packets to a leased port, encapsulated to its DIP.") \
	X(snat_bytes, COUNTER, "Bytes of the packets to leased ports, without the outer header.") \
	X(whole_packets, COUNTER, "Packets encapsulated to a VM that has the whole VIP.") \
	X(history_packets, COUNTER, "Forwarded packets whose bucket recently changed its owner.") \
	X(pin_hits, COUNTER, "Forwarded packets that matched a pin.") \
	X(pin_messages, COUNTER, "Pin messages accepted from hosts.") \
	X(pins_taken, COUNTER, "Pins created or refreshed.") \
	X(pins_ignored, COUNTER, "Pins ignored because their endpoint or backend is unknown, or their bucket has no history.") \
	X(pins_refused, COUNTER, "Pins refused because their DIP is not attached to the sending host.") \
	X(offers_relayed, COUNTER, "Fastpath offers that the mux verified and signed for the other VM's host.") \
	X(relayed_packets, COUNTER, "Packets for members from senders that know no locator, which the mux passed on.") \
	X(pins_passed, COUNTER, "Packets sent to the current owner because their pinned backend cannot answer.") \
	X(pins_evicted, COUNTER, "Pins evicted because their set was full.") \
	X(pins_not_shared, COUNTER, "Pins that another worker did not get because it was too far behind.") \
	X(icmp_errors_steered, COUNTER, "ICMP errors forwarded to the backend of the quoted connection.") \
	X(encap_errors, COUNTER, "ICMP errors about tunnelled packets, received at the mux's encap_sources.") \
	X(icmp_echo_replies, COUNTER, "Echo requests to VIPs that the mux answered.") \
	X(icmp_errors_sent, COUNTER, "ICMP errors sent from a VIP: packet too big, or port unreachable.") \
	X(fragment_packets, COUNTER, "Fragments forwarded along the path of their first fragment.") \
	X(fragments_held, COUNTER, "Fragments that waited for their first fragment.") \
	X(fragment_datagrams_evicted, COUNTER, "Fragmented datagrams evicted because the table was full.") \
	X(packets_cut, COUNTER, "Packets fragmented to fit into the tunnel.") \
	X(refused_tcp, COUNTER, "Connection attempts answered with a RST for endpoints that refuse.") \
	X(refused_no_endpoint, COUNTER, "Packets to a port or protocol without an endpoint that were answered with a RST or an ICMP error.") \
	X(refused_udp, COUNTER, "Datagrams answered with ICMP port unreachable for endpoints that refuse.") \
	X(segment_hellos_received, COUNTER, "Hellos received, including refused ones.") \
	X(to_tap_packets, COUNTER, "Packets to the mux itself, passed to its kernel.") \
	X(from_tap_packets, COUNTER, "Packets from the mux's kernel, sent to the uplink.") \
	X(handed_over_packets, COUNTER, "Frames passed to another worker.")

// Of the program as a whole, of each worker where there are several, and of each VIP.
#define MUX_OTHER_COUNTERS(X) \
	X(rx_missed, COUNTER, "Frames lost at the uplink because its receive ring was full, or with AF_XDP because they were too long.") \
	X(uplink_refused, COUNTER, "Frames that the kernel or NIC refused to send.") \
	X(uplink_resets, COUNTER, "Uplink resets that the NIC requested.") \
	X(announced_vips, GAUGE, "VIPs that are announced to the routers.") \
	X(announced_routes, GAUGE, "Routes that announce VIPs.") \
	X(snat_leased_ports, GAUGE, "Ports of VIPs that are leased to DIPs.") \
	X(pins, GAUGE, "Pins held by the first worker.") \
	X(endpoints_with_history, GAUGE, "Endpoints whose backends changed recently.") \
	X(endpoints_refusing, GAUGE, "Endpoints that refuse new connections because all their backends are unhealthy.") \
	X(buckets_with_history, GAUGE, "Buckets that recently changed their owner.") \
	X(saved_version, GAUGE, "Version of the configuration that a start without managers would use.") \
	X(longest_turn_us, GAUGE, "CPU time of the control thread's longest loop iteration since startup.") \
	X(overloaded, GAUGE, "1 while the mux is overloaded and limits VIPs to their fair shares.") \
	X(vips_guarded, GAUGE, "VIPs with limits or access lists.") \
	X(encap_sources, GAUGE, "Outer source addresses in use. 0 if the mux uses only its own address.") \
	X(hosts_filtering_sources, GAUGE, "Hosts that the mux reaches, but not from its link-local sources.") \
	X(xdp, GAUGE, "1 while the mux forwards by XDP.") \
	X(xdp_packets, COUNTER, "Cached packets that XDP forwarded. The tc filter forwarded the others.") \
	X(host_probes_sent, COUNTER, "Path probes sent to hosts.") \
	X(host_probes_answered, COUNTER, "Path probes that hosts answered.") \
	X(host_probes_lost, COUNTER, "Path probes that timed out.") \
	X(route_probes_sent, COUNTER, "Pings sent to VIPs by way of the routers, to see that they deliver them.") \
	X(route_probes_lost, COUNTER, "Pings to VIPs that got no reply in time.") \
	X(vips_undelivered, GAUGE, "Announced VIPs for which neither this mux's pings nor packets of clients arrive.") \
	X(loss_probes_sent, COUNTER, "Extra probes that measure the packet loss on working paths to hosts.") \
	X(loss_probes_lost, COUNTER, "Loss probes that got no answer although their path worked.") \
	X(hosts_reached, GAUGE, "Hosts that full-size tunnelled packets reach in all address families.") \
	X(hosts_small_only, GAUGE, "Hosts that only small packets reach.") \
	X(hosts_host_only, GAUGE, "Hosts that answer at their own address, but not at those of their DIPs.") \
	X(hosts_silent, GAUGE, "Hosts that answer no probe in at least one address family.") \
	X(hosts_unknown, GAUGE, "Hosts without a probe result, or whose agent does not support path probes.") \
	X(hosts_avoided, GAUGE, "Hosts that get no new connections from this mux because its probes are lost, or were until just now.") \
	X(endpoints_unsettled, GAUGE, "Endpoints with a backend that the mux avoids, or with connections that began at a stand-in.") \
	X(drops, COUNTER, "Packets dropped, by reason.") \
	X(punts, COUNTER, "Packets that the kernel left to the program on a shared uplink, by reason.") \
	X(segment_vips, GAUGE, "Segment VIPs in the mux's subnets that it could hold.") \
	X(segment_vips_held, GAUGE, "Segment VIPs for which the mux answers ARP or ND.") \
	X(segment_vips_unserved, GAUGE, "Segment VIPs for which the mux lacks a usable backend, and so ranks lower.") \
	X(segment_wrong_interface, COUNTER, "Packets dropped on a pool's interface, where their VIP is not announced.") \
	X(segment_peers, GAUGE, "Other muxes with which the mux exchanges hellos, counted once for each address family.") \
	X(segment_peers_lost, COUNTER, "Times that another mux's hellos stopped.") \
	X(segment_moves, COUNTER, "Changes of a VIP's active server that this mux has reported.") \
	X(segment_hellos_sent, COUNTER, "Hellos sent to other muxes.") \
	X(segment_hellos_refused, COUNTER, "Hellos that were malformed, wrongly signed, or not from a mux of the subnet.") \
	X(segment_answers, COUNTER, "ARP requests and neighbor solicitations answered for VIPs.") \
	X(segment_announcements, COUNTER, "Gratuitous ARP requests and unsolicited neighbor advertisements sent for VIPs.") \
	X(membership_denials, COUNTER, "Answers that told a node that it was removed, revoked or replaced.") \
	X(kernel_repairs, COUNTER, "Times that the program restored its routes, addresses, links or filters after another program changed them.") \
	X(stale_refused, COUNTER, "Messages refused because they came from a manager that no longer leads.") \
	X(certificate_days, GAUGE, "Time until the program's certificate expires.") \
	X(clock_us, GAUGE, "The program's clock, as Unix time.") \
	X(certificate_due, GAUGE, "1 when the program's certificate expires within two weeks, or within a third of its validity if that is shorter.") \
	X(worker_rx_packets, COUNTER, "Frames received by the worker.") \
	X(worker_forwarded_packets, COUNTER, "Packets that the worker encapsulated to a backend.") \
	X(worker_handed_over_packets, COUNTER, "Frames that the worker handed over to others.") \
	X(worker_dropped_packets, COUNTER, "Packets that the worker dropped.") \
	X(worker_pins, GAUGE, "Pins held by the worker.") \
	X(worker_overloaded, GAUGE, "1 while the worker is overloaded.") \
	X(vip_packets, COUNTER, "Packets forwarded to the VIP's endpoints.") \
	X(vip_bytes, COUNTER, "Bytes of the packets forwarded to the VIP's endpoints, without the outer header.") \
	X(vip_icmp_errors_steered, COUNTER, "ICMP errors about the VIP's connections, forwarded to their backends.") \
	X(vip_over_fair_share, COUNTER, "Packets to the VIP dropped because it was above its fair share of an overloaded mux.") \
	X(vip_over_limits, COUNTER, "Packets to the VIP dropped because of its limits.") \
	X(vip_access_denied, COUNTER, "Packets to the VIP dropped because of an endpoint's access list.") \
	X(vip_kernel_packets, COUNTER, "Packets to the VIP that the kernel forwarded or denied on a shared uplink.") \
	X(vip_punts, COUNTER, "Packets to the VIP that the kernel left to the program on a shared uplink.") \
	X(vip_snat_packets, COUNTER, "Packets forwarded to the VIP's leased ports.") \
	X(vip_snat_bytes, COUNTER, "Bytes of the packets forwarded to the VIP's leased ports, without the outer header.")

#define MUX_COUNTERS(X) MUX_PATH_COUNTERS(X) MUX_OTHER_COUNTERS(X)
// clang-format on
