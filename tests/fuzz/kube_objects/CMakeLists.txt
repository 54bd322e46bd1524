ananta_fuzz_target(kube-objects SOURCES fuzz_kube_objects.c DEPENDS kube_decode kube_mapping)
