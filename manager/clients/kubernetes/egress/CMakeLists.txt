ananta_library(kube_egress SOURCES egress.c intake.c netfilter.c options.c table.c DEPENDS kube_api kube_decode kube_egress_core kube_monitor io)
