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

add_subdirectory(clients)
