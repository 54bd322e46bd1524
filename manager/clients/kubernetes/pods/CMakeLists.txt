ananta_library(kube_pods SOURCES node_fields.c run.c uninstall.c DEPENDS kube_api kube_decode)

ananta_program(ananta-kubernetes-run SOURCES run_main.c DEPENDS kube_pods)
target_link_options(ananta-kubernetes-run PRIVATE -Wl,--gc-sections,--as-needed)
add_dependencies(ananta-kubernetes ananta-kubernetes-run) # its package needs both
