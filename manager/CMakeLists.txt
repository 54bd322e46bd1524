ananta_pure_library(manager_core SOURCES
  core/distribution/distribution.c
  core/distribution/distribution_leases.c
  core/distribution/explain_sight.c
  core/distribution/fanout.c
  core/distribution/host_view.c
  core/distribution/sight.c
  core/health/foreign_nodes.c
  core/health/health_results.c
  core/health/health_view.c
  core/health/host_paths.c
  core/health/host_watch.c
  core/health/refused_peers.c
  core/health/traffic_judge.c
  core/index/addr_index.c
  core/index/object_index.c
  core/joining/join_rules.c
  core/joining/tenant_rules.c
  core/joining/token_rules.c
  core/machines/machine_rules.c
  core/muxes/mux_watch.c
  core/muxes/overload_ladder.c
  core/pools/pool_index.c
  core/pools/pool_rules.c
  core/pools/pool_search.c
  core/query/query_answer.c
  core/query/query_keys.c
  core/snat/snat_changes.c
  core/snat/snat_dips.c
  core/snat/snat_log.c
  core/snat/snat_pool.c
  core/snat/snat_pool_grant.c
  core/snat/snat_pool_image.c
  core/snat/snat_pool_level.c
  core/snat/snat_queue.c
  core/snat/snat_spans.c
  core/snat/snat_state.c
  core/snat/snat_state_image.c
  core/snat/snat_state_ops.c
  core/snat/snat_state_reconcile.c
  core/snat/snat_view.c
  core/state/addr_list.c
  core/state/address_rules.c
  core/state/audiences.c
  core/state/bucket_moves.c
  core/state/change_log.c
  core/state/cluster_state.c
  core/state/cluster_state_adopt.c
  core/state/cluster_state_bindings.c
  core/state/cluster_state_change.c
  core/state/cluster_state_drops.c
  core/state/cluster_state_follow.c
  core/state/cluster_state_hosts.c
  core/state/cluster_state_pools.c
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
  core/state/protections.c
  core/state/rules.c
  core/state/rules_schema.c
  core/state/run_rules.c
  core/state/slow_start.c
  core/state/staging.c
  core/state/topics.c
  core/state/state_index.c
  core/state/state_view.c
  core/state/vip_context.c
  core/state/vip_doubts.c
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
  raft/snapshot_work.c
  raft/state_machine.c
  raft/transport.c
  DEPENDS io PkgConfig::RAFT PkgConfig::UV)

# anantactl reads the file of a manager, too.
ananta_library(manager_config SOURCES io/config.c DEPENDS io)

ananta_library(manager_audit SOURCES audit/audit.c audit/audit_export.c audit/audit_files.c audit/audit_series.c audit/line_sort.c audit/object_json.c DEPENDS io)

ananta_library(manager_io SOURCES
  io/formation.c
  io/joining/application.c
  io/joining/join_service.c
  io/joining/leaving.c
  io/joining/tenant_renewal.c
  io/machine.c
  io/manager_poll.c
  io/peers/agent_queue.c
  io/peers/audit_service.c
  io/peers/commands.c
  io/peers/event_service.c
  io/peers/gateways.c
  io/peers/node.c
  io/peers/object_streams.c
  io/peers/peer.c
  io/peers/permissions.c
  io/peers/questions.c
  io/peers/read_barriers.c
  io/peers/recovery.c
  io/peers/refusals.c
  io/peers/renewal_service.c
  io/peers/replies.c
  io/peers/reply_filters.c
  io/peers/requests.c
  io/peers/roster.c
  io/peers/seekers.c
  io/peers/shares.c
  io/peers/streams.c
  io/peers/subscriptions.c
  io/peers/unreadable.c
  io/server/cluster_reply.c
  io/server/counter_order.c
  io/server/image_streams.c
  io/server/message_table.c
  io/server/queues.c
  io/server/server.c
  io/server/service_table.c
  io/service.c
  io/services/backup_service.c
  io/services/capture_service.c
  io/services/explain_service.c
  io/services/health_service.c
  io/services/history_bounds.c
  io/services/history_watch.c
  io/services/host_reports.c
  io/services/keys_service.c
  io/services/leases_query.c
  io/services/members_service.c
  io/services/mux_events.c
  io/services/nodes_batch.c
  io/services/nodes_query.c
  io/services/overload_service.c
  io/services/path_service.c
  io/services/snat_answers.c
  io/services/snat_service.c
  io/services/snat_watch.c
  io/services/state_query.c
  io/services/traffic_service.c
  io/services/trouble_events.c
  io/services/versions_query.c
  io/services/wait_service.c
  io/snat_stats.c
  io/trust/admission.c
  io/trust/certificate_watch.c
  io/trust/shares_query.c
  io/trust/sightings.c
  DEPENDS manager_audit manager_config manager_core manager_raft io wire)

ananta_program(ananta-manager SOURCES main.c DEPENDS manager_io)

ananta_library(manager_child SOURCES cli/bundle/child.c DEPENDS io)
ananta_library(manager_yaml SOURCES documents/yaml_source.c documents/yaml_tree.c DEPENDS io PkgConfig::YAML)
ananta_library(metrics_text SOURCES api/metrics/metrics.c DEPENDS io)

# A library of all sources below a folder, but for those that match EXCEPT.
function(folder_library folder)
  cmake_parse_arguments(ARG "" EXCEPT DEPENDS ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${folder}/*.c)
  list(FILTER sources EXCLUDE REGEX "/(${ARG_EXCEPT})\\.c$")
  ananta_library(manager_${folder} SOURCES ${sources} DEPENDS ${ARG_DEPENDS})
endfunction()

add_subdirectory(http)
folder_library(client DEPENDS io)
folder_library(documents EXCEPT "yaml_source|yaml_tree" DEPENDS manager_client manager_core manager_yaml)
folder_library(api EXCEPT metrics DEPENDS manager_audit manager_documents metrics_text packet tls manager_cli)
folder_library(cli EXCEPT "anantactl|child|http_request|page_server" DEPENDS kube_secret manager_api manager_child manager_config metrics_page PkgConfig::ZLIB)

ananta_program(anantactl SOURCES cli/shell/anantactl.c DEPENDS manager_cli)
# One file, which runs on any machine, and starts in half of the time: scripts call it by the hundred.
if(CMAKE_BUILD_TYPE MATCHES "^Rel")
  ananta_link_alone(anantactl)
endif()

add_subdirectory(gateway)
add_subdirectory(kubernetes)
