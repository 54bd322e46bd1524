ananta_library(manager_yaml SOURCES documents/yaml_print.c documents/yaml_source.c documents/yaml_tree.c DEPENDS io PkgConfig::YAML)
ananta_library(metrics_text SOURCES api/metrics/metrics.c DEPENDS io)

add_subdirectory(http)
folder_library(rpc DEPENDS io manager_core)
folder_library(documents EXCEPT "yaml_print|yaml_source|yaml_tree" DEPENDS manager_audit manager_rpc manager_core manager_yaml)
folder_library(api EXCEPT metrics DEPENDS cache manager_audit manager_documents metrics_text packet tls)
folder_library(cli EXCEPT anantactl DEPENDS kube_decode kube_secret kube_sync manager_api manager_config metrics_page bpf_inspect PkgConfig::ZLIB)

ananta_program(anantactl SOURCES cli/shell/anantactl.c DEPENDS manager_cli)
# One file, which runs on any machine, and starts in half of the time: scripts call it by the hundred.
if(CMAKE_BUILD_TYPE MATCHES "^Rel")
  ananta_link_alone(anantactl)
endif()

add_subdirectory(gateway)
add_subdirectory(kubernetes)
