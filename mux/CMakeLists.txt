# The stages of the burst path need AVX2. Other CPUs take the scalar path.
if(ANANTA_X86)
  set(stages admit.c classify.c lanes_avx2.c lanes_avx512.c lanes_check.c lists.c resolve.c send.c short.c stages.c)
  list(TRANSFORM stages PREPEND core/path/burst/)
  ananta_compile_for(v3 ${stages})
endif()
ananta_pure_library(mux_core SOURCES
  ${stages}
  core/counters.c
  core/punts.c
  core/health/avoidance.c
  core/health/dip_probes.c
  core/health/path_loss.c
  core/health/path_probes.c
  core/health/prefix_probes.c
  core/health/role_notices.c
  core/health/source_test.c
  core/overload/fair_share.c
  core/overload/heavy_sources.c
  core/overload/kernel_samples.c
  core/overload/limit_watch.c
  core/overload/nic_limit.c
  core/overload/overload.c
  core/overload/talkers.c
  core/path/answer.c
  core/path/burst/burst_path.c
  core/path/burst/vectors.c
  core/path/encap_sources.c
  core/path/encapsulate.c
  core/path/explain/mux_explain.c
  core/path/fragment_path.c
  core/path/gate.c
  core/path/kernel_gate.c
  core/path/limit_signs.c
  core/path/member_tunnel.c
  core/path/history_path.c
  core/path/host_probe.c
  core/path/mux_cache.c
  core/path/offer_relay.c
  core/path/oversized.c
  core/path/own_traffic.c
  core/path/pin_intake.c
  core/path/pipeline.c
  core/path/port_copies.c
  core/path/refusal.c
  core/path/relay.c
  core/path/side_frames.c
  core/path/snat_path.c
  core/path/vip_icmp.c
  core/path/vip_ping.c
  core/path/vm_path.c
  core/pins/pin_ring.c
  core/pins/pins.c
  core/routes/announcement.c
  core/routes/last_resort.c
  core/routes/vip_probes.c
  core/segment/bids.c
  core/segment/claims.c
  core/segment/contact.c
  core/segment/election.c
  core/segment/hello.c
  core/segment/own_penalties.c
  core/segment/roles.c
  core/segment/segment.c
  core/segment/succession.c
  core/tables/dip_users.c
  core/tables/endpoint_table.c
  core/tables/handle_sweep.c
  core/tables/keyed_array.c
  core/tables/live_rows.c
  core/tables/next_hops.c
  core/tables/pin_senders.c
  core/tables/snat_map.c
  core/tables/speakers.c
  core/tables/staged_update.c
  core/tables/backends.c
  core/tables/service.c
  core/tables/stand_ins.c
  core/tables/tables.c
  core/tables/tables_change.c
  core/tables/tables_pair.c
  core/tables/vias.c
  core/tables/vip_lines.c
  core/tables/vip_policies.c
  core/tables/vip_slots.c
  DEPENDS cache model packet)
# Generic tuning clears the target of each tzcnt, which only CPUs before Skylake need. gcc's own vectors are slower than the scalars that they replace.
set_property(SOURCE core/path/burst/classify.c core/path/burst/lists.c core/path/burst/resolve.c core/path/burst/send.c
             APPEND PROPERTY COMPILE_OPTIONS -mtune=znver2 -fno-tree-vectorize)
set_property(SOURCE core/path/burst/lanes_avx512.c APPEND PROPERTY COMPILE_OPTIONS -march=x86-64-v4 -mprefer-vector-width=256)

ananta_library(mux_dpdk SOURCES
  dpdk/ask.c
  dpdk/captured.c
  dpdk/frame_uplink.c
  dpdk/loop.c
  dpdk/rx_batch.c
  dpdk/side_buffers.c
  dpdk/workers.c
  DEPENDS mux_core dpdk_io)
ananta_library(mux_heap SOURCES io/heap.c DEPENDS base)
ananta_library(mux_io SOURCES
  io/announce_report.c io/interface_report.c
  io/config.c
  io/control/control.c
  io/explainer.c
  io/last_state.c
  io/health/path_prober.c
  io/health/prefix_troubles.c
  io/segment/link_groups.c
  io/segment/move_reports.c
  io/segment/segment_speaker.c
  io/source_switch.c
  io/status.c
  io/telemetry.c
  io/updater.c
  io/vip_announcer.c
  io/mux_watchdog.c
  DEPENDS mux_core mux_dpdk bgp bpf_loader io)

ananta_filters(mux_filters bpf/filters.c)
ananta_program(ananta-mux SOURCES main.c DEPENDS mux_io mux_filters mux_heap)
