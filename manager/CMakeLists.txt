# Sets `sources` to the C files below a folder, but for those whose name matches `except`.
macro(find_sources folder except)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${folder}/*.c)
  list(FILTER sources EXCLUDE REGEX "/(${except})[.]c$")
endmacro()

function(folder_library folder)
  cmake_parse_arguments(ARG "" EXCEPT DEPENDS ${ARGN})
  find_sources(${folder} "${ARG_EXCEPT}")
  ananta_library(manager_${folder} SOURCES ${sources} DEPENDS ${ARG_DEPENDS})
endfunction()

find_sources(core "")
ananta_pure_library(manager_core SOURCES ${sources} DEPENDS model)
folder_library(raft DEPENDS io PkgConfig::RAFT PkgConfig::UV)
folder_library(audit DEPENDS io)
folder_library(config DEPENDS io)
folder_library(io DEPENDS manager_audit manager_config manager_core manager_raft io wire)
ananta_program(ananta-manager SOURCES main.c DEPENDS manager_io)

ananta_library(manager_yaml SOURCES documents/yaml_source.c documents/yaml_tree.c DEPENDS io PkgConfig::YAML)
ananta_library(metrics_text SOURCES api/metrics/metrics.c DEPENDS io)

add_subdirectory(http)
folder_library(client DEPENDS io manager_core)
folder_library(documents EXCEPT "yaml_source|yaml_tree" DEPENDS manager_client manager_core manager_yaml)
folder_library(api EXCEPT metrics DEPENDS cache manager_audit manager_documents metrics_text packet tls)
folder_library(cli EXCEPT anantactl DEPENDS kube_decode kube_secret kube_sync manager_api manager_config metrics_page sharing_inspect PkgConfig::ZLIB)

ananta_program(anantactl SOURCES cli/shell/anantactl.c DEPENDS manager_cli)
# One file, which runs on any machine, and starts in half of the time: scripts call it by the hundred.
if(CMAKE_BUILD_TYPE MATCHES "^Rel")
  ananta_link_alone(anantactl)
endif()

add_subdirectory(gateway)
add_subdirectory(kubernetes)
