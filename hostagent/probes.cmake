# Health probes: the decisions, and their sockets.
target_sources(agent_core PRIVATE
  core/health/probes/datagram_probe.c
  core/health/probes/dns_probe.c
  core/health/probes/grpc_health.c
  core/health/probes/http_status.c
  core/health/probes/ntp_probe.c
  core/health/probes/live_rows.c
  core/health/probes/port_watch.c
  core/health/probes/probe_health.c
  core/health/probes/probe_plan.c
  core/health/probes/probe_what.c
  core/health/probes/probes.c
)

# What is said on a probe's connection. Only the agent links it, and with it nghttp2.
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
ananta_library(probe_stream SOURCES
  ${PROJECT_SOURCE_DIR}/common/tls/probe_client.c
  io/health/probe_grpc.c
  io/health/probe_stream.c
  DEPENDS agent_core tls PkgConfig::NGHTTP2)

target_sources(agent_io PRIVATE
  io/health/probe_open.c
  io/health/probe_socket.c
  io/health/prober.c
)
target_link_libraries(agent_io PUBLIC probe_stream)
