ananta_pure_library(manager_core SOURCES
  core/distribution/distribution.c
  core/distribution/distribution_leases.c
  core/distribution/host_tenants.c
  core/distribution/sight.c
  core/health/health_results.c
  core/health/health_view.c
  core/health/host_paths.c
  core/health/host_watch.c
  core/health/refused_peers.c
  core/muxes/mux_watch.c
  core/muxes/overload_ladder.c
  core/snat/snat_changes.c
  core/snat/snat_dips.c
  core/snat/snat_log.c
  core/snat/snat_pool.c
  core/snat/snat_pool_image.c
  core/snat/snat_pool_level.c
  core/snat/snat_queue.c
  core/snat/snat_state.c
  core/snat/snat_state_image.c
  core/snat/snat_state_ops.c
  core/snat/snat_state_reconcile.c
  core/state/addr_index.c
  core/state/addr_list.c
  core/state/address_rules.c
  core/state/bucket_moves.c
  core/state/change_log.c
  core/state/cluster_state.c
  core/state/cluster_state_adopt.c
  core/state/cluster_state_bindings.c
  core/state/cluster_state_change.c
  core/state/cluster_state_drops.c
  core/state/cluster_state_follow.c
  core/state/cluster_state_sizes.c
  core/state/cluster_state_versions.c
  core/state/drains.c
  core/state/endpoint_states.c
  core/state/event_ring.c
  core/state/events.c
  core/state/generations.c
  core/state/group_rules.c
  core/state/manager_addresses.c
  core/state/marks.c
  core/state/move_rules.c
  core/state/name_table.c
  core/state/precheck.c
  core/state/presence.c
  core/state/rules.c
  core/state/rules_schema.c
  core/state/run_rules.c
  core/state/slow_start.c
  core/state/staging.c
  core/state/vip_context.c
  core/state/vip_versions.c
  core/trust/rights.c
  core/trust/share.c
  core/trust/trust_rules.c
  DEPENDS model)

ananta_library(manager_raft SOURCES
  raft/birth.c
  raft/data_dir.c
  raft/leadership.c
  raft/log_guard.c
  raft/membership.c
  raft/membership_plan.c
  raft/padded.c
  raft/proposals.c
  raft/repeat_guard.c
  raft/replica.c
  raft/snapshot_guard.c
  raft/state_machine.c
  raft/transport.c
  DEPENDS io PkgConfig::RAFT PkgConfig::UV)

# anantactl reads the file of a manager, too.
ananta_library(manager_config SOURCES io/config.c DEPENDS io)

ananta_library(manager_audit SOURCES audit/audit.c audit/audit_export.c audit/audit_files.c audit/audit_series.c audit/object_json.c DEPENDS io)

ananta_library(manager_io SOURCES
  io/certificate_watch.c
  io/commands.c
  io/formation.c
  io/gateways.c
  io/history_watch.c
  io/machine.c
  io/manager_poll.c
  io/mux_events.c
  io/permissions.c
  io/questions.c
  io/queues.c
  io/read_barriers.c
  io/refusals.c
  io/replies.c
  io/roster.c
  io/seekers.c
  io/server.c
  io/services/backup_service.c
  io/services/capture_service.c
  io/services/event_service.c
  io/services/explain_service.c
  io/services/health_service.c
  io/services/keys_service.c
  io/services/leases_query.c
  io/services/members_service.c
  io/services/nodes_query.c
  io/services/overload_service.c
  io/services/path_service.c
  io/services/snat_answers.c
  io/services/snat_service.c
  io/services/snat_watch.c
  io/services/versions_query.c
  io/services/wait_service.c
  io/snat_stats.c
  io/subscriptions.c
  io/trouble_events.c
  io/trust/admission.c
  io/trust/audit_service.c
  io/trust/renewal_service.c
  io/trust/reply_filters.c
  io/trust/shares.c
  io/trust/shares_query.c
  io/trust/sightings.c
  io/unreadable.c
  DEPENDS manager_audit manager_config manager_core manager_raft io wire)

ananta_program(ananta-manager SOURCES main.c DEPENDS manager_io)

ananta_library(manager_cli SOURCES
  cli/capture/packet_order.c
  cli/capture/pcapng.c
  cli/commands/apply_commands.c
  cli/commands/audit_commands.c
  cli/commands/backup_commands.c
  cli/commands/capture_commands.c
  cli/commands/check_commands.c
  cli/commands/cluster_commands.c
  cli/commands/dip_commands.c
  cli/commands/dip_walls.c
  cli/commands/doctor_commands.c
  cli/commands/event_commands.c
  cli/commands/explain_commands.c
  cli/commands/fastpath_commands.c
  cli/commands/grant_commands.c
  cli/commands/group_commands.c
  cli/commands/host_commands.c
  cli/commands/move_commands.c
  cli/commands/member_commands.c
  cli/commands/node_commands.c
  cli/commands/pki_commands.c
  cli/commands/schema_raise.c
  cli/commands/settings_commands.c
  cli/commands/snat_commands.c
  cli/commands/standing_commands.c
  cli/commands/status_commands.c
  cli/commands/top_commands.c
  cli/commands/version_commands.c
  cli/commands/vip_away.c
  cli/commands/vip_commands.c
  cli/commands/vip_status.c
  cli/doctor/cluster_checks.c
  cli/doctor/local_checks.c
  cli/doctor/local_peers.c
  cli/doctor/report.c
  cli/documents/config_diff.c
  cli/documents/config_export.c
  cli/documents/config_files.c
  cli/documents/document.c
  cli/documents/document_dir.c
  cli/documents/file_kind.c
  cli/documents/group_json.c
  cli/documents/plan.c
  cli/documents/plan_effects.c
  cli/documents/plan_print.c
  cli/documents/settings_json.c
  cli/documents/vip_json.c
  cli/documents/yaml_tree.c
  cli/metrics/cluster_metrics.c
  cli/metrics/http_request.c
  cli/metrics/metric_names.c
  cli/metrics/metrics.c
  cli/metrics/metrics_commands.c
  cli/metrics/metrics_server.c
  cli/metrics/page_server.c
  cli/shell/ack_wait.c
  cli/shell/client.c
  cli/shell/command.c
  cli/shell/completion.c
  cli/shell/dispatch.c
  cli/shell/help.c
  cli/shell/manager_names.c
  cli/shell/options.c
  cli/shell/table.c
  cli/shell/terminal.c
  cli/shell/transaction.c
  cli/status/findings.c
  cli/status/gather.c
  cli/status/judge_clocks.c
  cli/status/judge_managers.c
  cli/status/judge_nodes.c
  cli/status/judge_vips.c
  cli/status/status_view.c
  cli/status/summary.c
  cli/views/cluster_view.c
  cli/views/dip_drain.c
  cli/views/dip_health.c
  cli/views/drain_wait.c
  cli/views/explain_trace.c
  cli/views/explain_view.c
  cli/views/fastpath_show.c
  cli/views/host_reach.c
  cli/views/mux_drain.c
  cli/views/path_table.c
  cli/views/session_table.c
  cli/views/snat_show.c
  cli/views/trouble_table.c
  cli/views/vip_health.c
  cli/views/vm_address.c
  cli/views/worker_table.c
  DEPENDS io manager_audit manager_config manager_core packet tls PkgConfig::YAML)

ananta_program(anantactl SOURCES cli/shell/anantactl.c DEPENDS manager_cli)
# One file, which runs on any machine, and starts in half of the time: scripts call it by the hundred.
if(CMAKE_BUILD_TYPE MATCHES "^Rel")
  ananta_link_alone(anantactl)
endif()
