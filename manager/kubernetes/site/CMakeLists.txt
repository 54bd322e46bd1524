ananta_library(kube_site SOURCES commands.c files.c keys.c leader.c observe.c site.c values.c DEPENDS kube_api kube_decode kube_secret kube_site_core manager_client)
