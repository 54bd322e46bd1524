ananta_fuzz_target(kube-api SOURCES fuzz_kube_api.c DEPENDS kube_egress)
