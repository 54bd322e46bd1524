ananta_library(kube_monitor SOURCES monitor.c DEPENDS kube_api metrics_page)
