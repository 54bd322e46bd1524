# The model of a pair (docs/internals/pair-model.md). It replaces parts of the C library, as sanitizers do.
if(ANANTA_SANITIZE)
  return()
endif()

ananta_program(ananta-pair SOURCES clients.c connections.c events.c frames.c invariants.c lan.c main.c report.c service.c site.c
  os/descriptors.c os/disk.c os/fibers.c os/files.c os/key_cache.c os/processes.c os/random.c os/sockets.c os/syscalls.c os/threads.c
  DEPENDS model test_support PkgConfig::JANSSON PkgConfig::OPENSSL PkgConfig::UV ${CMAKE_DL_LIBS})
set_target_properties(ananta-pair PROPERTIES ENABLE_EXPORTS TRUE)
target_compile_options(ananta-pair PRIVATE -Wp,-U_FORTIFY_SOURCE) # which forbids a jump to another stack

# A program of the product as a shared object. The linker diverts the functions that the sources REPLACE.
function(pair_program name main)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
  list(APPEND arg_SOURCES programs/credentials.c)
  add_library(pair-${name} MODULE ${PROJECT_SOURCE_DIR}/${main} ${arg_SOURCES})
  set_target_properties(pair-${name} PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
  target_link_libraries(pair-${name} PRIVATE ${arg_DEPENDS})
  target_link_options(pair-${name} PRIVATE -Wl,-Bsymbolic)
  foreach(source IN LISTS arg_SOURCES)
    file(STRINGS ${source} replaced REGEX "^(REPLACE|SKIP|SUCCEED)\\(")
    string(REGEX MATCHALL "(REPLACE|SKIP|SUCCEED).[a-z0-9_]+" replaced "${replaced}")
    list(TRANSFORM replaced REPLACE "[A-Z]+." "-Wl,--wrap=")
    target_link_options(pair-${name} PRIVATE ${replaced})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  endforeach()
  foreach(server server1 server2)
    add_custom_command(TARGET pair-${name} POST_BUILD COMMAND ${CMAKE_COMMAND} -E copy $<TARGET_FILE:pair-${name}> $<TARGET_FILE:pair-${name}>.${server})
  endforeach()
  add_dependencies(ananta-pair pair-${name})
endfunction()

set(node programs/dpdk.c programs/host.c programs/uplink.c)
pair_program(manager manager/main.c DEPENDS ${RAFT_LINK_LIBRARIES} manager_io) # its archive is not PIC
pair_program(mux mux/main.c SOURCES ${node} programs/mux.c DEPENDS mux_io native_filters)
pair_program(agent hostagent/main.c SOURCES ${node} DEPENDS agent_io agent_dpdk native_filters)
pair_program(anantactl manager/clients/cli/shell/anantactl.c SOURCES programs/anantactl.c DEPENDS manager_cli)
