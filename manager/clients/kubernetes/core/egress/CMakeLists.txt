ananta_pure_library(kube_egress_core SOURCES facts.c plan.c redirects.c DEPENDS kube_objects)
