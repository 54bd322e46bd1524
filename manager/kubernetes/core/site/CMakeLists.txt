ananta_pure_library(kube_site_core SOURCES next_step.c pool_ranges.c DEPENDS model)
