# What every target shares: language, warnings, sanitizers, where things go, and the functions that keep the layers.

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON) # gnu23
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Debug)
endif()

# asan: AddressSanitizer, UBSan and libFuzzer's instrumentation, which needs clang. tsan: ThreadSanitizer.
set(ANANTA_SANITIZE "" CACHE STRING "asan, tsan or nothing")

# Where they are installed: what was compiled before, in whichever clone, is taken from the cache, and programs are linked in no time.
# In its depend mode ccache does not run the preprocessor a second time for what it does not have.
find_program(ANANTA_CCACHE ccache)
if(ANANTA_CCACHE AND NOT CMAKE_C_COMPILER_LAUNCHER)
  set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 ${ANANTA_CCACHE})
endif()
set(CMAKE_C_ARCHIVE_FINISH "") # ar writes the index, and ranlib would only copy the archive
find_program(ANANTA_MOLD mold)
if(ANANTA_MOLD AND NOT CMAKE_CROSSCOMPILING)
  add_link_options(-fuse-ld=mold)
endif()
# The programs must not need the shared libraries of a GCC that is newer than the system's. Debian 13's mold cannot read their linker scripts, either.
add_link_options("$<$<C_COMPILER_ID:GNU>:-static-libgcc;-fno-link-libatomic>")

# Every file but those of ananta_compile_for and ananta_compile_twice runs on these CPUs.
string(COMPARE EQUAL ${CMAKE_SYSTEM_PROCESSOR} x86_64 ANANTA_X86)
if(ANANTA_X86)
  add_compile_options(-march=x86-64-v2)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  add_compile_options(-march=armv8-a+crc -fsigned-char) # char as on x86-64, so that texts sort and hash alike
else()
  message(FATAL_ERROR "Ananta builds for x86-64 and arm64, not for ${CMAKE_SYSTEM_PROCESSOR}")
endif()

add_compile_options(-Wall -Wextra -Wshadow -Wswitch-enum -Wmissing-prototypes -Wvla -Wpointer-arith -Wno-unused-parameter
                    -fno-strict-aliasing -fno-omit-frame-pointer -ffunction-sections)
# Keys are hashed and compared as bytes. GCC would leave the rest of a union undefined where an initializer names a shorter member, or is { 0 }.
add_compile_options($<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=unions>)
if(CMAKE_C_COMPILER_ID STREQUAL "Clang")
  add_compile_options(-Wno-enum-compare-conditional -Wno-missing-field-initializers -Wno-string-concatenation) # as in .clang-tidy
endif()
add_compile_definitions(_GNU_SOURCE ANANTA_VERSION="${PROJECT_VERSION}")
include_directories(${CMAKE_SOURCE_DIR})
include(${CMAKE_CURRENT_LIST_DIR}/hardening.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/optimisation.cmake)

if(ANANTA_SANITIZE)
  add_compile_definitions(ANANTA_SANITIZED) # common/base/compiler.h
endif()
if(ANANTA_SANITIZE STREQUAL "asan")
  if(NOT CMAKE_C_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "ASan builds need clang. Remove ${CMAKE_BINARY_DIR}, which has another compiler, and use the preset asan")
  endif()
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -fno-sanitize=alignment)
  # Otherwise clang reports NULL + 0, the end of an empty array, which gcc allows. It still reports any use of NULL.
  add_compile_options(-fno-delete-null-pointer-checks)
  add_link_options(-fsanitize=address,undefined)
  # Relocating the sanitizers' tables would take a third of a short program's time.
  add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-no-pie>)
elseif(ANANTA_SANITIZE STREQUAL "tsan")
  # DPDK's rings are inline functions, so that they are seen, where they use the atomics of C11 and no barriers of their own. A fence is nothing
  # to ThreadSanitizer, which gcc warns of; that in rte_rcu_qsbr orders nothing that it would have to know.
  add_compile_options(-fsanitize=thread -Wno-tsan)
  add_compile_definitions(RTE_USE_C11_MEM_MODEL)
  add_link_options(-fsanitize=thread)
  # The system's library may be that of an older GCC. A static one would clash with the tests' own versions of the C library's functions.
  execute_process(COMMAND ${CMAKE_C_COMPILER} -print-file-name=libtsan.so OUTPUT_VARIABLE libtsan OUTPUT_STRIP_TRAILING_WHITESPACE)
  file(REAL_PATH ${libtsan} libtsan)
  cmake_path(GET libtsan PARENT_PATH CMAKE_BUILD_RPATH)
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
pkg_check_modules(UV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(UTF8PROC REQUIRED IMPORTED_TARGET libutf8proc)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET libcurl)
pkg_check_modules(MHD REQUIRED IMPORTED_TARGET libmicrohttpd)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(MNL REQUIRED IMPORTED_TARGET libmnl)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET libssl>=3.0 libcrypto>=3.0)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c)
pkg_check_modules(RAFT REQUIRED IMPORTED_TARGET raft=0.22.1) # see manager/raft/replica_parts.h
pkg_check_modules(CHECK REQUIRED IMPORTED_TARGET check)
pkg_check_modules(DPDK REQUIRED libdpdk>=22.11)

# Links a program with the archives of its libraries, apart from the C library. Sanitizers keep the shared libraries.
function(ananta_link_archives program)
  if(NOT ANANTA_SANITIZE)
    set_target_properties(${program} PROPERTIES ANANTA_LINKS_ARCHIVES TRUE)
    target_link_options(${program} PRIVATE -Wl,--gc-sections)
    # Debian 13's mold reuses an existing file and leaves unused relocations unwritten. Their old bytes crash the program at its start.
    add_custom_command(TARGET ${program} PRE_LINK COMMAND ${CMAKE_COMMAND} -E rm -f $<TARGET_FILE:${program}>)
  endif()
endfunction()

# Makes a program one file that needs no library of the machine. Sanitizers cannot do that: with them it is as others.
function(ananta_link_alone program)
  if(NOT ANANTA_SANITIZE)
    set_target_properties(${program} PROPERTIES ANANTA_ALONE TRUE) # hardening.cmake links it with -static-pie
    target_sources(${program} PRIVATE ${PROJECT_SOURCE_DIR}/common/io/os/static_nss.c)
    ananta_link_archives(${program})
  endif()
endfunction()

# Such programs take the archives of these libraries, where others take the shared ones. "a|b": whichever there is.
function(ananta_offer_archives library)
  get_target_property(shared PkgConfig::${library} INTERFACE_LINK_LIBRARIES)
  set(archives "")
  foreach(name IN LISTS ARGN)
    string(REGEX REPLACE "([^|]+)" "lib\\1.a" names ${name})
    string(REPLACE "|" ";" names ${names})
    string(MAKE_C_IDENTIFIER ${name} name)
    find_library(ANANTA_${name}_ARCHIVE NAMES ${names} REQUIRED)
    list(APPEND archives ${ANANTA_${name}_ARCHIVE})
  endforeach()
  if(NOT library STREQUAL CHECK) # which only tests use
    set_property(GLOBAL APPEND PROPERTY ANANTA_ARCHIVES ${archives}) # deploy/CMakeLists.txt ships their notices
  endif()
  set_target_properties(PkgConfig::${library} PROPERTIES INTERFACE_LINK_LIBRARIES
                        "$<IF:$<BOOL:$<TARGET_PROPERTY:ANANTA_LINKS_ARCHIVES>>,${archives},${shared}>")
endfunction()
ananta_offer_archives(CHECK check_pic subunit m)
ananta_offer_archives(UV "uv_a|uv") # Debian 12, and later
ananta_offer_archives(JANSSON jansson)
ananta_offer_archives(ZLIB z)
ananta_offer_archives(YAML yaml)
ananta_offer_archives(UTF8PROC utf8proc)
ananta_offer_archives(MNL) # there is none, and nothing that stands alone needs it
ananta_offer_archives(OPENSSL ${OPENSSL_STATIC_LIBRARIES}) # that of Debian 13 compresses
ananta_offer_archives(PROTOBUF_C protobuf-c)

# Debian 12 has libraft 0.22 only in its backports. The manager contains it there, so that its package installs from the default sources.
cmake_host_system_information(RESULT codename QUERY DISTRIB_VERSION_CODENAME)
string(COMPARE EQUAL "${codename}" bookworm is_bookworm)
option(ANANTA_STATIC_RAFT "Link libraft statically" ${is_bookworm})
if(ANANTA_STATIC_RAFT AND NOT ANANTA_SANITIZE) # LeakSanitizer knows the library by its file
  find_library(ANANTA_raft_ARCHIVE libraft.a HINTS ${RAFT_LIBRARY_DIRS} REQUIRED)
  find_library(ANANTA_LZ4 NAMES lz4 liblz4.so.1 REQUIRED)
  set_target_properties(PkgConfig::RAFT PROPERTIES INTERFACE_LINK_LIBRARIES "${ANANTA_raft_ARCHIVE};${ANANTA_LZ4};PkgConfig::UV")
endif()

# libdpdk's flags end in -march=corei7, which would undo ours; the rest is needed.
set(dpdk_cflags ${DPDK_CFLAGS})
list(FILTER dpdk_cflags EXCLUDE REGEX "^-march=")
add_library(dpdk INTERFACE)
target_compile_options(dpdk INTERFACE ${dpdk_cflags} -Wno-pedantic)
if(ANANTA_SANITIZE STREQUAL "tsan")
  target_compile_options(dpdk INTERFACE "SHELL:-include ${CMAKE_SOURCE_DIR}/tests/unit/common/dpdk/tsan_dpdk.h")
endif()
target_include_directories(dpdk SYSTEM INTERFACE ${DPDK_INCLUDE_DIRS})
target_link_libraries(dpdk INTERFACE ${DPDK_LDFLAGS})

# The asan preset compiles at -O0, in half the time. Code in which tests spend their time is still worth optimising,
# unless only short tests run, as in CI.
option(ANANTA_OPTIMISE_UNDER_ASAN "Optimise the pure libraries in a build with ASan" ON)
function(ananta_optimise_under_asan target)
  if(ANANTA_SANITIZE STREQUAL "asan" AND ANANTA_OPTIMISE_UNDER_ASAN)
    target_compile_options(${target} PRIVATE -O1)
  endif()
endfunction()

# Compiles these files for a newer level of x86-64. Their callers must ask common/base/cpu.h first.
function(ananta_compile_for level)
  set_property(SOURCE ${ARGN} APPEND PROPERTY COMPILE_OPTIONS -march=x86-64-${level})
endfunction()

# Adds a twin of each file to the library. The twins are compiled for x86-64-v3, and their FUNCTIONS end in _avx2. They call each other.
# The originals see CPU_HAS_TWINS, and their entry points call the twins if the CPU can run them.
# Builds with sanitizers have no twins, so their tests run the code that older CPUs get.
function(ananta_compile_twice library)
  cmake_parse_arguments(arg "" "" "SOURCES;FUNCTIONS" ${ARGN})
  if(NOT ANANTA_X86 OR ANANTA_SANITIZE)
    return()
  endif()
  list(TRANSFORM arg_FUNCTIONS REPLACE "^.+$" "\\0=\\0_avx2" OUTPUT_VARIABLE renames)
  foreach(source IN LISTS arg_SOURCES)
    file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${source})
    set(twin ${CMAKE_CURRENT_BINARY_DIR}/avx2/${source})
    file(CONFIGURE OUTPUT ${twin} CONTENT "#include \"${path}\"\n")
    get_property(options SOURCE ${source} PROPERTY COMPILE_OPTIONS)
    set_source_files_properties(${twin} PROPERTIES COMPILE_OPTIONS "${options}" COMPILE_DEFINITIONS "${renames}")
    ananta_compile_for(v3 ${twin})
    set_property(SOURCE ${source} APPEND PROPERTY COMPILE_DEFINITIONS CPU_HAS_TWINS)
    target_sources(${library} PRIVATE ${twin})
  endforeach()
endfunction()

# A library of the pure layers: C and other pure libraries only. .ci/check-layers holds the includes to the same rule.
function(ananta_pure_library name)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
  foreach(dependency IN LISTS arg_DEPENDS)
    get_target_property(is_pure ${dependency} ANANTA_PURE)
    if(NOT is_pure)
      message(FATAL_ERROR "${name} is pure and must not depend on ${dependency}")
    endif()
  endforeach()
  add_library(${name} STATIC ${arg_SOURCES})
  ananta_spare_packet_loop(${arg_SOURCES})
  ananta_choose_optimisation(${arg_SOURCES})
  target_compile_options(${name} PRIVATE -Wconversion -Wno-sign-conversion)
  if(CMAKE_C_COMPILER_ID STREQUAL "Clang") # -Wconversion turns it on again, and without SHELL: CMake drops it as a duplicate
    target_compile_options(${name} PRIVATE SHELL:-Wno-enum-compare-conditional)
  endif()
  ananta_optimise_under_asan(${name})
  set_target_properties(${name} PROPERTIES ANANTA_PURE TRUE)
  target_link_libraries(${name} PUBLIC ${arg_DEPENDS})
endfunction()

# A library of the edges: may use what it names.
function(ananta_library name)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
  add_library(${name} STATIC ${arg_SOURCES})
  ananta_spare_packet_loop(${arg_SOURCES})
  ananta_choose_optimisation(${arg_SOURCES})
  target_link_libraries(${name} PUBLIC ${arg_DEPENDS})
endfunction()

function(ananta_program name)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  ananta_spare_packet_loop(${arg_SOURCES})
  ananta_choose_optimisation(${arg_SOURCES})
  target_link_libraries(${name} PRIVATE ${arg_DEPENDS})
endfunction()

include(${CMAKE_CURRENT_LIST_DIR}/filters.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/tests.cmake)
