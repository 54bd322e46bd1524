pkg_check_modules(BPF REQUIRED IMPORTED_TARGET GLOBAL libbpf>=1.0)
find_program(ANANTA_CLANG clang REQUIRED)

# steering.c embeds this object. -g gives the types of its maps.
set(filters ${CMAKE_CURRENT_BINARY_DIR}/filters.bpf.o)
set(system_headers --sysroot=${CMAKE_SYSROOT}/ -idirafter ${CMAKE_SYSROOT}/usr/include/${CMAKE_LIBRARY_ARCHITECTURE})
add_custom_command(OUTPUT ${filters}
  COMMAND ${ANANTA_CLANG} -target bpf -mcpu=v3 -std=gnu11 -O2 -g -Wall -Wextra -ffreestanding -fno-strict-aliasing -fdebug-compilation-dir=.
          -ffile-prefix-map=${CMAKE_SOURCE_DIR}=. -I. ${system_headers} -c common/sharing/bpf/filters.c -o ${filters}
  DEPENDS bpf/addresses.h bpf/aliases.h bpf/border.h bpf/cache.h bpf/filters.c bpf/flows.h bpf/maps.h bpf/overlaps.h bpf/parse.h
          bpf/rewrite.h bpf/routes.h bpf/serve.h bpf/sockets.h bpf/wrap.h ../cache/layout.h
  WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
add_custom_command(OUTPUT filters_object.c
  COMMAND ${CMAKE_COMMAND} -DINPUT=${filters} -DOUTPUT=filters_object.c -DNAME=filters_object -P ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
  DEPENDS ${filters} ${CMAKE_SOURCE_DIR}/cmake/embed.cmake)

ananta_library(sharing_inspect SOURCES inspect.c DEPENDS base)
ananta_library(sharing SOURCES border.c clean_up.c hook_watch.c kernel_test.c other_links.c overlaps.c plumbing.c reply_tables.c route_choice.c shared_uplink.c steering.c tcx.c unread_reports.c ${CMAKE_CURRENT_BINARY_DIR}/filters_object.c DEPENDS io sharing_inspect PkgConfig::BPF)
