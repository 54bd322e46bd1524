ananta_pure_library(base SOURCES base/arena.c base/error.c base/list_reader.c base/memory.c base/paged_array.c base/prose.c base/quantity.c
  base/siphash.c base/text.c base/unicode.c base/watchdog.c base/yield.c)
ananta_pure_library(packet SOURCES
  packet/addr_handles.c
  packet/address_nat.c
  packet/arp.c
  packet/bgp_book.c
  packet/capture/filter.c
  packet/capture/headers.c
  packet/capture/tap.c
  packet/dhcp/dhcp.c
  packet/dhcp/dhcp4.c
  packet/dhcp/dhcp6.c
  packet/drop.c
  packet/fragments.c
  packet/icmp.c
  packet/icmp6.c
  packet/icmp_error.c
  packet/ip4_cut.c
  packet/ip_layout.c
  packet/bfd.c
  packet/gateway_rule.c
  packet/gateway_set.c
  packet/link_pair.c
  packet/unnumbered.c
  packet/nat.c
  packet/nd.c
  packet/neighbor.c
  packet/prefix_swap.c
  packet/sample_packet.c
  packet/sctp.c
  packet/offload/gso.c
  packet/offload/large_watch.c
  packet/offload/moderation.c
  packet/offload/refragment.c
  packet/segments.c
  packet/signed/fastpath.c
  packet/signed/path_probe.c
  packet/signed/pin.c
  packet/tcp_reset.c
  DEPENDS base)
ananta_pure_library(model SOURCES
  model/access_list.c
  model/cluster_keys.c
  model/conditions/conditions.c
  model/counters/counter.c
  model/counters/counter_info.c
  model/dip_traffic.c
  model/event.c
  model/event_object.c
  model/field_values.c
  model/fields.c
  model/history.c
  model/identity.c
  model/ip_addr.c
  model/lease.c
  model/maglev.c
  model/node_state.c
  model/objects/feature.c
  model/objects/health.c
  model/objects/host_path.c
  model/objects/dip_move.c
  model/objects/object.c
  model/objects/spreading.c
  model/objects/store.c
  model/objects/transaction.c
  model/objects/vip_version.c
  model/released_texts.c
  model/routes/bird_config.c
  model/routes/bird_sessions.c
  model/routes/community.c
  model/routes/routes_plan.c
  model/routes/takeover.c
  model/settings.c
  model/traffic.c
  model/traffic_finding.c
  model/trouble.c
  model/networks/member_name.c
  model/networks/network.c
  model/networks/network_map.c
  model/pools/addr_range.c
  model/labels/labels.c
  model/pools/pool.c
  model/pools/vip_name.c
  model/qualified_name.c
  model/trust/access.c model/trust/person.c
  model/trust/grant.c
  model/trust/quota.c
  model/trust/standing.c
  model/trust/token.c
  model/typed_addr.c
  model/typed_port.c
  model/uplink/uplink_proof.c
  model/uplink/uplink_status.c
  model/vip.c
  model/vip_policy.c
  model/walls/dip_policy.c
  model/walls/security_group.c
  DEPENDS base)
ananta_pure_library(cache SOURCES cache/board.c cache/cells.c cache/counters.c cache/flow_cache.c cache/punt_counts.c
  cache/record_table.c DEPENDS packet model)

add_subdirectory(tls)
add_subdirectory(wire)
add_subdirectory(io)
add_subdirectory(bgp)
add_subdirectory(sharing)
add_subdirectory(dpdk)
