// What a host's agent counts and measures, each with a sentence for `anantactl metrics`. A new counter is one new row; a row without
// the sentence does not compile, nor does a counter without a row. X(name, type, help)
#pragma once

// clang-format off
// Of the packet path (hostagent/core/counters.h).
#define AGENT_PATH_COUNTERS(X) \
	X(rx_packets, COUNTER, "Frames received from the uplink.") \
	X(tx_packets, COUNTER, "Frames sent to the uplink.") \
	X(rx_missed, COUNTER, "Frames lost at the uplink because the agent did not read them in time.") \
	X(uplink_resets, COUNTER, "Uplink resets that the NIC requested.") \
	X(uplink_refused, COUNTER, "Frames that the kernel or NIC refused to send, or that arrived at the uplink with unsupported offloads.") \
	X(vhost_pauses, COUNTER, "Times that a vhost-user port with a bulk stream waited for a timer instead of the guest's kick.") \
	X(nic_cut_packets, COUNTER, "Packets of large frames that the uplink's NIC was given to cut and checksum.") \
	X(nic_checked_packets, COUNTER, "Received TCP packets whose checksum the uplink's NIC verified.") \
	X(nic_merged_packets, COUNTER, "Received packets that the uplink's NIC merged into large frames.") \
	X(software_cut_packets, COUNTER, "Packets that the agent cut out of large frames because the uplink could not.") \
	X(inbound_packets, COUNTER, "Packets to VIPs, rewritten and delivered to a DIP.") \
	X(inbound_bytes, COUNTER, "Bytes of the packets to VIPs that were delivered to a DIP, without the outer header.") \
	X(outbound_packets, COUNTER, "Packets from DIPs that were translated to a VIP, excluding Fastpath.") \
	X(outbound_bytes, COUNTER, "Bytes from DIPs that were translated to a VIP.") \
	X(cached_packets, COUNTER, "Translated packets that the kernel carried by the flow cache of a shared uplink.") \
	X(cache_opened, COUNTER, "Flows whose first packet the kernel carried by the flow cache.") \
	X(cache_entries, GAUGE, "Entries in the flow cache: one for each port in use, and two for each long flow.") \
	X(cache_full, COUNTER, "Times that a flow found no room in the flow cache, and stayed with the worker.") \
	X(inbound_plain_packets, COUNTER, "Packets from the uplink to a DIP, delivered without translation.") \
	X(whole_inbound_packets, COUNTER, "Packets delivered to a VM that has the whole VIP.") \
	X(whole_outbound_packets, COUNTER, "Packets sent from a VM's whole VIP.") \
	X(outside_inbound_packets, COUNTER, "Packets received at the host's outside address.") \
	X(move_forwarded_packets, COUNTER, "Packets forwarded to the new host of a moved DIP.") \
	X(move_received_packets, COUNTER, "Packets that a moved DIP's previous host forwarded to this one.") \
	X(outbound_plain_packets, COUNTER, "Packets that DIPs sent without translation.") \
	X(routed_out_packets, COUNTER, "Packets that members sent through a tunnel to another member.") \
	X(routed_in_packets, COUNTER, "Packets from the tunnels between members, including those that groups refuse.") \
	X(local_packets, COUNTER, "Packets from one DIP of the host to another.") \
	X(member_frames, COUNTER, "Frames from and to the members of private networks that have passed their ports.") \
	X(located_frames, COUNTER, "Frames that were sent to the locator of a member.") \
	X(arp_replies, COUNTER, "ARP replies sent to VMs, or on behalf of DIPs.") \
	X(nd_replies, COUNTER, "Replies to Neighbor and Router Solicitations, sent to VMs or on behalf of DIPs.") \
	X(dhcp_replies, COUNTER, "DHCP and DHCPv6 replies sent to VMs.") \
	X(dhcp_floating_replies, COUNTER, "DHCP and DHCPv6 replies to VMs whose lease is a floating IP.") \
	X(direct_announcements, COUNTER, "Gratuitous ARPs and Neighbor Advertisements sent for direct floating IPs.") \
	X(shared_announcements, COUNTER, "Gratuitous ARPs and Neighbor Advertisements with which VMs claimed a shared address.") \
	X(vrrp_relayed, COUNTER, "Copies of VRRP packets sent to the other VMs that share an address.") \
	X(vrrp_received, COUNTER, "VRRP packets that other hosts relayed to a VM of this one.") \
	X(flows_as_is, COUNTER, "Flows created or picked up for endpoints and SNAT with as_is.") \
	X(flows_to_self, COUNTER, "Flows from a DIP to itself through its own VIP.") \
	X(flows_followed, COUNTER, "UDP flows that moved to another port of their DIP, because it answered from that port or closed it.") \
	X(gateway_echoes, COUNTER, "Pings from VMs to their gateway that the agent answered.") \
	X(egress_delayed, COUNTER, "Packets that waited for the egress limit of their DIP.") \
	X(flows_kept_with_client, COUNTER, "Flows that began at an earlier owner of their bucket, because affinity keeps their client there.") \
	X(affinity_evictions, COUNTER, "Clients that a full table has forgotten before their affinity timeout.") \
	X(services_refusing, COUNTER, "Times that passive health checking saw a backend answer its clients with ICMP port unreachable.") \
	X(flows_created, COUNTER, "Flows that began with a SYN or a datagram.") \
	X(flows_unmetered, COUNTER, "Flows missing from the connection counters, because the host has too many pairs of endpoint and backend.") \
	X(flows_adopted, COUNTER, "Flows picked up mid-stream.") \
	X(flows_begun_by_service, COUNTER, "Connectionless flows that a server started from its endpoint's port.") \
	X(flows_tracked, COUNTER, "Flows created for untranslated connections, so that the firewall recognises their replies.") \
	X(flows_forbidden, COUNTER, "Flows ended because a change of security groups, access lists or settings forbade them.") \
	X(flows_disowned, COUNTER, "Flows ended because their VIP, endpoint or DIP was removed or passed to another owner.") \
	X(wall_keepalives, COUNTER, "Refused TCP segments replaced by a keep-alive, to pick up a connection that is older than the firewall's rules.") \
	X(flows_expired, COUNTER, "Flows that reached their idle timeout.") \
	X(idle_resets, COUNTER, "Connections reset at both ends after their idle timeout.") \
	X(failover_resets, COUNTER, "Connections closed by on_failover, because their backend became unhealthy or a standby.") \
	X(flows_closed, COUNTER, "Flows that `connection close` or `after_drain` has closed.") \
	X(flows_muted, COUNTER, "UDP flows in which a standby or a failed backend may no longer send.") \
	X(backends_passive, GAUGE, "Backends that stand by or have been failed over, counted once for each endpoint.") \
	X(flows_replaced, COUNTER, "Flows replaced by a new connection from the same client port.") \
	X(client_ports_changed, COUNTER, "Connections whose client port was remapped to avoid a conflict at the DIP.") \
	X(flows_gave_way_loose, COUNTER, "Half-open, unanswered or closed flows evicted to make room.") \
	X(flows_gave_way_idle, COUNTER, "Idle flows evicted to make room.") \
	X(flows_gave_way_datagram, COUNTER, "UDP flows of a busy endpoint evicted to make room.") \
	X(flows_left_lost, COUNTER, "UDP flows that went to another backend because theirs was unhealthy, refused them, or was drained and never answered.") \
	X(flows_left_silent, COUNTER, "UDP flows that went to another backend because theirs no longer answered.") \
	X(flows_restored, COUNTER, "Flows taken over from the previous process.") \
	X(mss_clamped, COUNTER, "TCP handshakes whose maximum segment size was lowered.") \
	X(snat_flows, COUNTER, "Outbound connections opened with a leased port.") \
	X(snat_lookups_ended, COUNTER, "UDP look-ups whose SNAT port was released early.") \
	X(snat_held, COUNTER, "Outbound packets that waited for a lease.") \
	X(snat_answered, COUNTER, "Outbound packets refused with a RST or an ICMP error because no port was free.") \
	X(packets_cut, COUNTER, "Packets fragmented to fit the MTU of the DIP's interface or the uplink.") \
	X(mtu_told, COUNTER, "ICMP errors sent to report the MTU.") \
	X(icmp_errors, COUNTER, "ICMP errors translated together with the packet inside them.") \
	X(fragments, COUNTER, "Fragments forwarded along the path of their first fragment.") \
	X(fragments_held, COUNTER, "Fragments that waited for their first fragment.") \
	X(chain_forwarded, COUNTER, "Packets of unknown connections forwarded to an earlier owner of their bucket.") \
	X(chain_searches, COUNTER, "Searches begun among the earlier owners that a bucket does not list.") \
	X(chain_searches_limited, COUNTER, "Searches that ended early at the rate limit of the chain.") \
	X(stand_in_searches, COUNTER, "Searches begun for connections that may be at a stand-in.") \
	X(flows_stood_in, COUNTER, "Connections that began here because a mux avoided the owner of their bucket.") \
	X(chain_delivered, COUNTER, "Packets delivered after a detour through another host.") \
	X(chain_adopted, COUNTER, "Packets whose connection no host knew, and that were picked up here.") \
	X(balance_offers, COUNTER, "Offers of new connections that busy backends sent to another host or shard.") \
	X(balance_passed, COUNTER, "New connections that a candidate took from a busy backend of this host.") \
	X(balance_unanswered, COUNTER, "Repeated SYNs that stayed, because their offer had no answer.") \
	X(balance_withheld, COUNTER, "SYNs that a busy backend kept in a flood, at the rate limit or in a pause.") \
	X(balance_forwarded, COUNTER, "Packets of passed connections forwarded to their candidate.") \
	X(handshakes_split, COUNTER, "Packets forwarded because they acknowledge another backend's SYN-ACK.") \
	X(pins_sent, COUNTER, "Connections reported to the muxes as pins.") \
	X(mux_probes_answered, COUNTER, "Path probes from muxes that the agent answered.") \
	X(fastpath_packets, COUNTER, "Packets sent directly to the other VM's host.") \
	X(fastpath_bytes, COUNTER, "Bytes of the packets sent directly to the other VM's host, without the outer header.") \
	X(fastpath_offers, COUNTER, "Connections offered to the other VM's host for Fastpath.") \
	X(fastpath_agreed, COUNTER, "Connections that changed to Fastpath.") \
	X(fastpath_fallbacks, COUNTER, "Connections that went back from Fastpath to the muxes.") \
	X(fastpath_held, COUNTER, "Packets held for about 5 ms so that their connection could switch to Fastpath.") \
	X(fastpath_messages, COUNTER, "Fastpath messages sent as separate packets.") \
	X(fastpath_limited, COUNTER, "Fastpath offers and messages suppressed by the rate limit.")

#define AGENT_PATH_GAUGES(X) \
	X(flows, GAUGE, "Flows in the flow table.") \
	X(flow_capacity, GAUGE, "Capacity of the flow table.") \
	X(fastpath_flows, GAUGE, "Connections that use Fastpath.")

// Of moves, in the control thread (hostagent/core/path/moves/moves.h).
#define MOVE_COUNTERS(X) \
	X(moves_claimed, COUNTER, "DIPs claimed at their VM's first frame on this host.") \
	X(moves_unanswered, COUNTER, "Claims that the other host did not answer in 50 ms: the last new flows may be missing.") \
	X(move_flows_sent, COUNTER, "Flows and flow updates sent to a migrating VM's new host.") \
	X(move_flows_taken, COUNTER, "Flows and flow updates accepted from a migrating VM's previous host.") \
	X(move_flows_refused, COUNTER, "Flows of an arriving VM for which there was no room.") \
	X(move_flows_denied, COUNTER, "Flows of an arriving VM that the configuration does not allow.") \
	X(move_messages_refused, COUNTER, "Messages from other agents that were malformed, or concerned an unknown move.")

// Of SNAT, in the control thread (hostagent/io/snat/snat_control.h).
#define SNAT_CONTROL_COUNTERS(X) \
	X(snat_requests, COUNTER, "Port requests sent to the managers, including retries.") \
	X(snat_requests_refused, COUNTER, "Requests for ports that the managers refused.") \
	X(snat_leases_granted, COUNTER, "Port leases received.") \
	X(snat_leases_ended, COUNTER, "Port leases that ended.") \
	X(snat_leases_returned, COUNTER, "Idle port leases returned.") \
	X(snat_gone, COUNTER, "Times that the leases were suspended because no leader had been reached for too long.") \
	X(snat_events_suppressed, COUNTER, "SNAT log lines suppressed by the rate limit.")

// Of health probes (hostagent/io/health/prober.h).
#define PROBER_COUNTERS(X) \
	X(probes_begun, COUNTER, "Health probes started.") \
	X(probes_succeeded, COUNTER, "Health probes that succeeded.") \
	X(probes_failed, COUNTER, "Health probes that failed.") \
	X(probes_not_made, COUNTER, "Health probes that the host could not send. They do not affect the backend's health.") \
	X(health_reports_sent, COUNTER, "Reports of probe results sent to the leader.") \
	X(health_events_suppressed, COUNTER, "Log lines about health changes suppressed by the rate limit.")

#define PROBER_GAUGES(X) \
	X(probes_waiting, GAUGE, "Health probes that are due and wait because too many are under way.") \
	X(probe_targets, GAUGE, "Services that are probed.") \
	X(dips_unhealthy, GAUGE, "DIPs of the host with a failing probe.") \
	X(ports_closed, GAUGE, "DIPs of the host whose port is closed.")

// Of the program as a whole, of each interface of a VM, and of each VIP.
#define AGENT_OTHER_COUNTERS(X) \
	X(drops, COUNTER, "Packets dropped, by reason.") \
	X(punts, COUNTER, "Packets that the kernel left to the program on a shared uplink, by reason.") \
	X(kernel_repairs, COUNTER, "Times that the program restored its routes, addresses, links or filters after another program changed them.") \
	X(stale_refused, COUNTER, "Messages refused because they came from a manager that no longer leads.") \
	X(role_notices_stale, COUNTER, "Role notices that were late or replayed, or whose mux's clock is over a minute off.") \
	X(connection_log_lines, COUNTER, "Lines written to the connection log.") \
	X(connection_log_lost, COUNTER, "Lines left out of the connection log for lack of room.") \
	X(hosts_known, GAUGE, "Hosts that the agent knows: its own, its peers in moves, and those outside hosts.prefixes.") \
	X(vms_displaced, GAUGE, "VMs with a DIP outside the routes.prefixes of their host, which needs a route of its own.") \
	X(state_unsaved, GAUGE, "1 while changes are missing from the saved state that a start without managers would use.") \
	X(boot_state_unsaved, GAUGE, "1 while changes are missing from the state on disk that a reboot would use.") \
	X(changes_deferred, GAUGE, "Starts and stops of VMs, and their policies, that wait for a leader to accept them.") \
	X(certificate_days, GAUGE, "Time until the program's certificate expires.") \
	X(clock_us, GAUGE, "The program's clock, as Unix time.") \
	X(certificate_due, GAUGE, "1 when the program's certificate expires within two weeks, or within a third of its validity if that is shorter.") \
	X(interface_rx_packets, COUNTER, "Frames received from the DIP's interface.") \
	X(interface_tx_packets, COUNTER, "Frames sent to the DIP's interface.") \
	X(interface_on_worker, GAUGE, "The worker that serves the DIP's interface, if there are several.") \
	X(worker_rx_packets, COUNTER, "Frames that the worker received from the uplink.") \
	X(worker_vm_packets, COUNTER, "Frames from and to the worker's DIPs.") \
	X(worker_handed_over_packets, COUNTER, "Frames that the worker handed over to others.") \
	X(worker_flows, GAUGE, "Flows in the worker's table.") \
	X(worker_flow_capacity, GAUGE, "Capacity of the worker's table.") \
	X(worker_busy_percent, GAUGE, "Share of the last second in which the worker had work.") \
	X(direct_packets, COUNTER, "Packets to the VIP received directly from other hosts by Fastpath.") \
	X(direct_bytes, COUNTER, "Bytes of the packets to the VIP received directly from other hosts by Fastpath.")

#define AGENT_COUNTERS(X) \
	AGENT_PATH_COUNTERS(X) AGENT_PATH_GAUGES(X) SNAT_CONTROL_COUNTERS(X) MOVE_COUNTERS(X) PROBER_COUNTERS(X) PROBER_GAUGES(X) AGENT_OTHER_COUNTERS(X)
// clang-format on
