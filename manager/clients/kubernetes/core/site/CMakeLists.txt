ananta_pure_library(kube_site_core SOURCES lease_watch.c manager_counts.c mux_drains.c mux_subnets.c next_step.c pool_ranges.c DEPENDS model kube_objects)
