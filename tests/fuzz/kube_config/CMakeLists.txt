ananta_fuzz_target(kube-config SOURCES fuzz_kube_config.c DEPENDS kube_controller)
