ananta_library(kube_api SOURCES access.c access_load.c answer.c blocking.c client.c curl_loop.c kubeconfig.c lease.c mirror.c process_name.c transfer.c
               DEPENDS io kube_watch manager_yaml PkgConfig::CURL)
