ananta_library(kube_controller SOURCES
  config.c
  context.c
  controller.c
  health_poll.c
  inventory.c
  outage.c
  paged_query.c
  report.c
  requester.c
  served_check.c
  service_json.c
  service_writer.c
  view.c
  DEPENDS io kube_api kube_decode kube_identity kube_mapping kube_monitor kube_sync manager_api)

ananta_program(ananta-kubernetes SOURCES main.c DEPENDS kube_controller kube_egress kube_pods kube_site)
