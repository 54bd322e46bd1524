ananta_library(io SOURCES bond.c capture/capture_node.c capture/packet_text.c child.c conn.c conn_handshake.c conn_listener.c conn_receive.c conn_slices.c conn_turns.c fields_json.c input_file.c json_reader.c json_text.c
               kernel_claims.c kernel_repair.c kernel_watch.c link_features.c link_local.c log.c long_work.c manager_link.c
               manager_link_requests.c manager_link_status.c manager_link_updates.c manager_list.c manager_sources.c membership_socket.c mux_verdict.c
               netlink.c netlink_filters.c netlink_firewalld.c netlink_links.c netlink_listeners.c netlink_routes.c netlink_rules.c netlink_xdp.c node_config.c node_troubles.c pages.c program.c program_credentials.c
               readiness.c reload.c renewal.c state_dir.c state_saver.c status_links.c status_report.c store_file.c system_calls.c
               uplink/frame_socket.c uplink/neighbor_lookup.c uplink/node_groups.c uplink/tap_routes.c uplink/uplink_prober.c uplink/uplink_socket.c utc.c watchdog_process.c workers.c
               DEPENDS tls wire model packet PkgConfig::UV PkgConfig::JANSSON PkgConfig::MNL Threads::Threads)
