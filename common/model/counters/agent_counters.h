// What a host's agent counts and measures, each with a sentence for `anantactl metrics`. A new counter is one new row; a row without
// the sentence does not compile, nor does a counter without a row. X(name, type, help)
#pragma once

// clang-format off
// Of the packet path (hostagent/core/counters.h).
#define AGENT_PATH_COUNTERS(X) \
	X(rx_packets, COUNTER, "Frames received from the uplink.") \
	X(tx_packets, COUNTER, "Frames sent to the uplink.") \
	X(rx_missed, COUNTER, "Frames lost at the uplink because nobody fetched them in time.") \
	X(uplink_resets, COUNTER, "Resets of the uplink that its card asked for.") \
	X(uplink_refused, COUNTER, "Frames at the uplink that the kernel or card refused to send, or that came with offloads that nobody can undo.") \
	X(inbound_packets, COUNTER, "Packets to VIPs, rewritten and delivered to a VM.") \
	X(inbound_bytes, COUNTER, "Bytes of the packets to VIPs that were delivered to a VM, without the outer header.") \
	X(outbound_packets, COUNTER, "Packets of VMs, rewritten to a VIP; those sent by Fastpath are not counted here.") \
	X(outbound_bytes, COUNTER, "Bytes of the packets of VMs that were rewritten to a VIP.") \
	X(inbound_plain_packets, COUNTER, "Packets from the uplink to a DIP itself, delivered as they came.") \
	X(whole_inbound_packets, COUNTER, "Packets delivered to a VM that has the whole VIP.") \
	X(whole_outbound_packets, COUNTER, "Packets that left with a VIP which their VM has as a whole.") \
	X(outside_inbound_packets, COUNTER, "Packets that came to the host's outside address.") \
	X(move_forwarded_packets, COUNTER, "Packets for a DIP that has moved, sent on to its host.") \
	X(move_received_packets, COUNTER, "Packets that a host which the DIP has left sent on to this one.") \
	X(outbound_plain_packets, COUNTER, "Packets of VMs that left with their DIP as the source.") \
	X(local_packets, COUNTER, "Packets from one VM of the host to another.") \
	X(arp_replies, COUNTER, "ARP requests answered, of VMs and for DIPs.") \
	X(nd_replies, COUNTER, "Neighbor and Router Solicitations answered, of VMs and for DIPs.") \
	X(dhcp_replies, COUNTER, "DHCP and DHCPv6 requests of VMs answered.") \
	X(flows_to_self, COUNTER, "Flows of a VM through its own VIP to itself.") \
	X(flows_followed, COUNTER, "UDP flows that went to another port of their VM, because it answered from there or had closed that port again.") \
	X(gateway_echoes, COUNTER, "Echo requests of VMs to their gateway that the agent answered.") \
	X(egress_delayed, COUNTER, "Packets that waited for the egress limit of their DIP.") \
	X(flows_kept_with_client, COUNTER, "Flows that began at an earlier owner of their bucket, because affinity keeps their client there.") \
	X(services_refusing, COUNTER, "Times that a VM answered several clients of an endpoint without a probe with port unreachable.") \
	X(flows_created, COUNTER, "Flows that began with a SYN or a datagram.") \
	X(flows_unmetered, COUNTER, "Flows missing from the connection counters, because the host has too many pairs of endpoint and DIP.") \
	X(flows_adopted, COUNTER, "Flows taken up in the middle of a connection.") \
	X(flows_begun_by_service, COUNTER, "Flows without connections that a service began itself, from the port of its VIP.") \
	X(flows_tracked, COUNTER, "Flows begun for connections without translation, so that the walls know their replies.") \
	X(flows_forbidden, COUNTER, "Flows ended because a change of security groups, access lists or walls forbade them.") \
	X(flows_disowned, COUNTER, "Flows ended because their VIP, endpoint or DIP was removed or passed to another owner.") \
	X(wall_keepalives, COUNTER, "Refused TCP segments replaced by a keep-alive, to pick up a connection that is older than the walls.") \
	X(flows_expired, COUNTER, "Flows forgotten after their idle time.") \
	X(idle_resets, COUNTER, "Connections reset at both ends because they had been silent for too long.") \
	X(flows_replaced, COUNTER, "Flows replaced by a new connection of the same client port.") \
	X(client_ports_changed, COUNTER, "Connections whose VM sees another client port, as it has one with the real port already.") \
	X(flows_gave_way_loose, COUNTER, "Half-open, unanswered or closed flows forgotten early to make room.") \
	X(flows_gave_way_idle, COUNTER, "Idle flows forgotten early to make room.") \
	X(flows_left_lost, COUNTER, "UDP flows that went to another VM because theirs was unhealthy, refused them, or was drained and never answered.") \
	X(flows_left_silent, COUNTER, "UDP flows that went to another VM because theirs no longer answered.") \
	X(flows_restored, COUNTER, "Flows taken over from the previous process.") \
	X(mss_clamped, COUNTER, "TCP handshakes whose maximum segment size was lowered.") \
	X(snat_flows, COUNTER, "Connections of VMs that began with a leased port of a VIP.") \
	X(snat_lookups_ended, COUNTER, "Look-ups of VMs by UDP whose port was free again after seconds.") \
	X(snat_held, COUNTER, "Packets of VMs that waited for ports to be leased.") \
	X(snat_answered, COUNTER, "Packets of VMs refused with a RST or an ICMP error because no port was free.") \
	X(packets_cut, COUNTER, "Packets cut into fragments because the VM's interface or the uplink takes no longer ones.") \
	X(mtu_told, COUNTER, "Senders told by an ICMP error which MTU their packet has to fit.") \
	X(icmp_errors, COUNTER, "ICMP errors translated together with the packet inside them.") \
	X(fragments, COUNTER, "Fragments sent where the first fragment of their datagram went.") \
	X(fragments_held, COUNTER, "Fragments that came before the first one of their datagram and waited for it.") \
	X(chain_forwarded, COUNTER, "Packets of unknown connections sent on to an earlier owner of their bucket.") \
	X(chain_searches, COUNTER, "Searches begun among the earlier owners that a bucket does not list.") \
	X(chain_searches_limited, COUNTER, "Searches that ended early at the rate limit of the chain.") \
	X(chain_delivered, COUNTER, "Packets delivered that came by way of another host.") \
	X(chain_adopted, COUNTER, "Packets of connections that no host knew, taken up here.") \
	X(handshakes_split, COUNTER, "Packets sent on because they acknowledge another VM's answer to the client's SYN.") \
	X(pins_sent, COUNTER, "Connections reported to the muxes as pins.") \
	X(mux_probes_answered, COUNTER, "Probes of muxes, which look whether the path to the host works, answered.") \
	X(fastpath_packets, COUNTER, "Packets of VMs sent directly to the other VM's host.") \
	X(fastpath_bytes, COUNTER, "Bytes of the packets sent directly to the other VM's host, without the outer header.") \
	X(fastpath_offers, COUNTER, "Connections offered to the other VM's host for Fastpath.") \
	X(fastpath_agreed, COUNTER, "Connections that changed to Fastpath.") \
	X(fastpath_fallbacks, COUNTER, "Connections that went back from Fastpath to the muxes.") \
	X(fastpath_held, COUNTER, "Packets held back for some 5 ms so that their connection could change to Fastpath.") \
	X(fastpath_messages, COUNTER, "Messages of Fastpath sent in packets of their own.") \
	X(fastpath_limited, COUNTER, "Offers and messages of Fastpath left out because there were too many.")

#define AGENT_PATH_GAUGES(X) \
	X(flows, GAUGE, "Flows in the flow table.") \
	X(flow_capacity, GAUGE, "Flows that the flow table has room for.") \
	X(fastpath_flows, GAUGE, "Connections that use Fastpath.")

// Of moves, in the control thread (hostagent/core/path/moves/moves.h).
#define MOVE_COUNTERS(X) \
	X(moves_claimed, COUNTER, "DIPs claimed because their VM's first frame came here.") \
	X(moves_unanswered, COUNTER, "Claims that the other host did not answer in 50 ms: the last new flows may be missing.") \
	X(move_flows_sent, COUNTER, "Flows, and changes of flows, sent to the host that expects their VM.") \
	X(move_flows_taken, COUNTER, "Flows, and changes of flows, taken from the host that a VM comes from.") \
	X(move_flows_refused, COUNTER, "Flows of an arriving VM for which there was no room.") \
	X(move_flows_denied, COUNTER, "Flows of an arriving VM that the configuration does not allow.") \
	X(move_messages_refused, COUNTER, "Messages of other agents that were malformed, or about no move known here.")

// Of SNAT, in the control thread (hostagent/io/snat_control.h).
#define SNAT_CONTROL_COUNTERS(X) \
	X(snat_requests, COUNTER, "Requests for ports sent to the managers, repetitions included.") \
	X(snat_requests_refused, COUNTER, "Requests for ports that the managers refused.") \
	X(snat_leases_granted, COUNTER, "Leases of ports received.") \
	X(snat_leases_ended, COUNTER, "Leases of ports that ended.") \
	X(snat_leases_returned, COUNTER, "Leases of ports given back because they were idle.") \
	X(snat_gone, COUNTER, "Times that the leases were suspended because no leader had been reached for too long.") \
	X(snat_events_suppressed, COUNTER, "Log lines about SNAT left out because there were too many.")

// Of health probes (hostagent/io/prober.h).
#define PROBER_COUNTERS(X) \
	X(probes_begun, COUNTER, "Health probes that began.") \
	X(probes_succeeded, COUNTER, "Health probes that succeeded.") \
	X(probes_failed, COUNTER, "Health probes that failed.") \
	X(probes_not_made, COUNTER, "Health probes that the host could not make; they say nothing about the VM.") \
	X(health_reports_sent, COUNTER, "Reports of probe results sent to the leader.") \
	X(health_events_suppressed, COUNTER, "Log lines about changes of health left out because there were too many.")

#define PROBER_GAUGES(X) \
	X(probes_waiting, GAUGE, "Health probes that are due and wait because too many are under way.") \
	X(probe_targets, GAUGE, "Services that are probed.") \
	X(dips_unhealthy, GAUGE, "DIPs of the host with a failing probe.") \
	X(ports_closed, GAUGE, "DIPs of the host whose VM's port is closed.")

// Of the program as a whole, of each interface of a VM, and of each VIP.
#define AGENT_OTHER_COUNTERS(X) \
	X(drops, COUNTER, "Packets dropped, by reason.") \
	X(kernel_repairs, COUNTER, "Times that the program restored its routes, addresses, links or filters after another program changed them.") \
	X(stale_refused, COUNTER, "Messages refused because they came from a manager that no longer leads.") \
	X(hosts_known, GAUGE, "Hosts that the agent holds: itself, those of its moves, and those outside hosts.prefixes.") \
	X(changes_deferred, GAUGE, "Starts and stops of VMs, and their policies, that wait for a leader to accept them.") \
	X(certificate_days, GAUGE, "Time until the program's certificate expires.") \
	X(clock_us, GAUGE, "Time of the program's clock, since 1970.") \
	X(certificate_due, GAUGE, "1 when the program's certificate is to be renewed: two weeks of it are left, or a third if that is less.") \
	X(interface_rx_packets, COUNTER, "Frames received from the VM's interface.") \
	X(interface_tx_packets, COUNTER, "Frames sent to the VM's interface.") \
	X(direct_packets, COUNTER, "Packets to the VIP received directly from other hosts by Fastpath.") \
	X(direct_bytes, COUNTER, "Bytes of the packets to the VIP received directly from other hosts by Fastpath.")

#define AGENT_COUNTERS(X) \
	AGENT_PATH_COUNTERS(X) AGENT_PATH_GAUGES(X) SNAT_CONTROL_COUNTERS(X) MOVE_COUNTERS(X) PROBER_COUNTERS(X) PROBER_GAUGES(X) AGENT_OTHER_COUNTERS(X)
// clang-format on
