# Health probes: the decisions, and their sockets.
target_sources(agent_core PRIVATE
  core/probes/datagram_probe.c
  core/probes/dns_probe.c
  core/probes/grpc_health.c
  core/probes/http_status.c
  core/probes/ntp_probe.c
  core/probes/live_rows.c
  core/probes/port_watch.c
  core/probes/probe_health.c
  core/probes/probe_plan.c
  core/probes/probe_what.c
  core/probes/probes.c
)

# What is said on a probe's connection. Only the agent links it, and with it nghttp2.
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
ananta_library(probe_stream SOURCES
  ${PROJECT_SOURCE_DIR}/common/tls/probe_client.c
  io/probe_grpc.c
  io/probe_stream.c
  DEPENDS agent_core tls PkgConfig::NGHTTP2)

target_sources(agent_io PRIVATE
  io/probe_open.c
  io/probe_socket.c
  io/prober.c
)
target_link_libraries(agent_io PUBLIC probe_stream)
