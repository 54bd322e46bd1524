# Compiles a program's tc filters for BPF, and embeds them.
find_program(ANANTA_CLANG clang REQUIRED)

# Writes NAME.bpf.o, and NAME_object.c with its bytes. Further arguments go to clang. -g gives the types of the maps.
function(ananta_embed_filters name source)
  set(object ${CMAKE_CURRENT_BINARY_DIR}/${name}.bpf.o)
  add_custom_command(OUTPUT ${object}
    COMMAND ${ANANTA_CLANG} -target bpf -mcpu=v3 -std=gnu11 -O2 -g -Wall -Wextra -Wno-unused-parameter -ffreestanding -fno-strict-aliasing
            -fdebug-compilation-dir=. -ffile-prefix-map=${CMAKE_SOURCE_DIR}=. -I${CMAKE_SOURCE_DIR} -I${CMAKE_SOURCE_DIR}/common/bpf/lib/libc
            --sysroot=${CMAKE_SYSROOT}/ -idirafter ${CMAKE_SYSROOT}/usr/include/${CMAKE_LIBRARY_ARCHITECTURE}
            ${ARGN} -MD -MF ${object}.d -c ${source} -o ${object}
    DEPENDS ${source}
    DEPFILE ${object}.d
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  add_custom_command(OUTPUT ${name}_object.c
    COMMAND ${CMAKE_COMMAND} -DINPUT=${object} -DOUTPUT=${name}_object.c -DNAME=${name}_object -P ${CMAKE_SOURCE_DIR}/cmake/embed.cmake
    DEPENDS ${object} ${CMAKE_SOURCE_DIR}/cmake/embed.cmake)
endfunction()

# A library with both builds of the filters, as the `struct filter_builds` of the same name (common/bpf/loader/filter_set.h).
function(ananta_filters name source)
  ananta_embed_filters(${name} ${CMAKE_CURRENT_SOURCE_DIR}/${source})
  ananta_embed_filters(${name}_compat ${CMAKE_CURRENT_SOURCE_DIR}/${source} -DFOR_LINUX_5_10)
  set_source_files_properties(${name}_object.c ${name}_compat_object.c PROPERTIES HEADER_FILE_ONLY TRUE)
  file(CONFIGURE OUTPUT ${name}.c @ONLY CONTENT [[
#include "common/bpf/loader/filter_set.h"
#include "@name@_object.c"
#include "@name@_compat_object.c"
const struct filter_builds @name@ = { { @name@_object, sizeof @name@_object }, { @name@_compat_object, sizeof @name@_compat_object } };
]])
  ananta_library(${name} SOURCES ${CMAKE_CURRENT_BINARY_DIR}/${name}.c ${name}_object.c ${name}_compat_object.c DEPENDS bpf_loader)
endfunction()
