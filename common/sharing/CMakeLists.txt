pkg_check_modules(BPF REQUIRED IMPORTED_TARGET GLOBAL libbpf>=1.0)
find_program(ANANTA_CLANG clang REQUIRED)

set(system_headers --sysroot=${CMAKE_SYSROOT}/ -idirafter ${CMAKE_SYSROOT}/usr/include/${CMAKE_LIBRARY_ARCHITECTURE})

# Compiles the filters with the further arguments, into an array for steering.c. -g gives the types of their maps.
function(embed_filters name)
  set(object ${CMAKE_CURRENT_BINARY_DIR}/${name}.bpf.o)
  add_custom_command(OUTPUT ${object}
    COMMAND ${ANANTA_CLANG} -target bpf -mcpu=v3 -std=gnu11 -O2 -g -Wall -Wextra -ffreestanding -fno-strict-aliasing -fdebug-compilation-dir=.
            -ffile-prefix-map=${CMAKE_SOURCE_DIR}=. -I. ${system_headers} ${ARGN} -c common/sharing/bpf/filters.c -o ${object}
    DEPENDS bpf/addresses.h bpf/aliases.h bpf/border.h bpf/cache.h bpf/compat.h bpf/filters.c bpf/flows.h bpf/maps.h bpf/overlaps.h bpf/parse.h
            bpf/rewrite.h bpf/routes.h bpf/serve.h bpf/sockets.h bpf/wrap.h ../cache/layout.h
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  add_custom_command(OUTPUT ${name}_object.c
    COMMAND ${CMAKE_COMMAND} -DINPUT=${object} -DOUTPUT=${name}_object.c -DNAME=${name}_object -P ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
    DEPENDS ${object} ${CMAKE_SOURCE_DIR}/cmake/embed.cmake)
endfunction()

embed_filters(filters)
embed_filters(compat_filters -DFOR_LINUX_5_10)

ananta_library(sharing_inspect SOURCES inspect.c DEPENDS base)
ananta_library(sharing SOURCES address_sets.c border.c clean_up.c hook_watch.c kernel_test.c other_links.c overlaps.c plumbing.c reply_tables.c route_choice.c shared_uplink.c steering.c tcx.c unread_reports.c ${CMAKE_CURRENT_BINARY_DIR}/filters_object.c ${CMAKE_CURRENT_BINARY_DIR}/compat_filters_object.c DEPENDS io sharing_inspect PkgConfig::BPF)
