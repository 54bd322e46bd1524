# Compiles a program's tc filters for BPF, and embeds them.
find_program(ANANTA_CLANG clang-22 REQUIRED)

# Writes NAME.bpf.o. Further arguments go to clang. -g gives the types of the maps.
function(ananta_compile_filters name source)
  set(object ${CMAKE_CURRENT_BINARY_DIR}/${name}.bpf.o)
  add_custom_command(OUTPUT ${object}
    COMMAND ${ANANTA_CLANG} -target bpf -mcpu=v3 -std=gnu23 -O2 -g -Wall -Wextra -Wno-unused-parameter -ffreestanding -fno-strict-aliasing
            -fdebug-compilation-dir=. -ffile-prefix-map=${CMAKE_SOURCE_DIR}=. -I${CMAKE_SOURCE_DIR} -I${CMAKE_SOURCE_DIR}/common/bpf/lib/libc
            --sysroot=${CMAKE_SYSROOT}/ -idirafter ${CMAKE_SYSROOT}/usr/include/${CMAKE_LIBRARY_ARCHITECTURE}
            ${ARGN} -MD -MF ${object}.d -c ${source} -o ${object}
    DEPENDS ${source}
    DEPFILE ${object}.d
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endfunction()

# A library with both builds of the filters, as the `struct filter_builds` of the same name (common/bpf/loader/filter_set.h).
function(ananta_filters name source)
  ananta_compile_filters(${name} ${CMAKE_CURRENT_SOURCE_DIR}/${source})
  ananta_compile_filters(${name}_compat ${CMAKE_CURRENT_SOURCE_DIR}/${source} -DFOR_LINUX_5_10)
  set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/${name}.c PROPERTIES OBJECT_DEPENDS
                              "${CMAKE_CURRENT_BINARY_DIR}/${name}.bpf.o;${CMAKE_CURRENT_BINARY_DIR}/${name}_compat.bpf.o")
  file(CONFIGURE OUTPUT ${name}.c @ONLY CONTENT [[
#include "common/bpf/loader/filter_set.h"
alignas(8) static const unsigned char usual[] = {
#embed "@name@.bpf.o"
};
alignas(8) static const unsigned char compat[] = {
#embed "@name@_compat.bpf.o"
};
const struct filter_builds @name@ = { { usual, sizeof usual }, { compat, sizeof compat } };
]])
  ananta_library(${name} SOURCES ${CMAKE_CURRENT_BINARY_DIR}/${name}.c DEPENDS bpf_loader)
endfunction()
