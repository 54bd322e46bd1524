# How test programs and fuzz targets are declared.

# All test programs, those in which threads meet (ThreadSanitizer is for them), and all fuzz targets: with what they need.
add_custom_target(test-programs)
add_custom_target(threaded-test-programs)
add_custom_target(fuzz-targets)

# Functions that wait, or start something that runs on its own. A PURE test that can reach one does not link: the linker misses __wrap_NAME.
set(ANANTA_IMPURE_FUNCTIONS uv_run rte_eal_init pthread_create uv_thread_create sleep usleep nanosleep clock_nanosleep poll select epoll_wait)
list(TRANSFORM ANANTA_IMPURE_FUNCTIONS PREPEND -Wl,--wrap= OUTPUT_VARIABLE ANANTA_PURE_LINK_OPTIONS)

# A libcheck program, bin/test-NAME. Its class tells tests/run when to run it (docs/internals/testing.md):
#
#   PURE      calculates: no event loop, timer or thread
#   VIRTUAL   has timers, on the virtual clock (tests/support/virtual_time/virtual_time.h)
#   REAL      has timers or threads on the real clock, and asserts no upper bound on time
#   TIMED     asserts a bound on real time, and runs alone
function(ananta_test name class)
  if(NOT class MATCHES "^(PURE|VIRTUAL|REAL|TIMED)$")
    message(FATAL_ERROR "test ${name}: the class must be PURE, VIRTUAL, REAL or TIMED, not ${class}")
  endif()
  cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
  add_executable(test-${name} ${arg_SOURCES})
  if(ANANTA_SANITIZE STREQUAL "asan")
    target_compile_options(test-${name} PRIVATE -fno-sanitize=fuzzer-no-link)
  endif()
  ananta_choose_optimisation(${arg_SOURCES})
  target_link_options(test-${name} PRIVATE -Wl,--build-id=none) # its hash takes a sixth of the linker's time
  if(name MATCHES "property")
    ananta_optimise_under_asan(test-${name})
  endif()
  target_link_libraries(test-${name} PRIVATE ${arg_DEPENDS} PkgConfig::CHECK)
  if(class STREQUAL "PURE" AND NOT ANANTA_SANITIZE) # ASan registers all tables, so the linker cannot tell what is reached
    target_link_options(test-${name} PRIVATE -Wl,--gc-sections ${ANANTA_PURE_LINK_OPTIONS})
  elseif(class STREQUAL "VIRTUAL")
    target_link_libraries(test-${name} PRIVATE virtual_time)
  endif()
  add_dependencies(test-programs test-${name})
  # A pure test and its twin in the kernel have one thread, whatever they link.
  if("${arg_DEPENDS}" MATCHES "dpdk|Threads|(agent|mux)_io" AND NOT class STREQUAL "PURE" AND NOT name MATCHES "^cache-.*-kernel$")
    add_dependencies(threaded-test-programs test-${name})
    list(APPEND class THREADED)
  endif()
  add_test(NAME ${name} COMMAND test-${name})
  set_tests_properties(${name} PROPERTIES LABELS "${class}" SKIP_RETURN_CODE 77) # tests/support/skip.h
endfunction()

# A fuzz target, bin/fuzz-NAME, whose corpus is tests/fuzz/corpus/NAME. The asan preset links it with libFuzzer. A build without sanitizers links it
# with tests/fuzz/replay.c and with LeakSanitizer, which needs no instrumentation.
function(ananta_fuzz_target name)
  if(ANANTA_SANITIZE STREQUAL "tsan")
    return()
  endif()
  cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
  add_executable(fuzz-${name} ${arg_SOURCES})
  target_link_libraries(fuzz-${name} PRIVATE ${arg_DEPENDS})
  if(ANANTA_SANITIZE)
    target_link_options(fuzz-${name} PRIVATE -fsanitize=fuzzer)
  else()
    ananta_choose_optimisation(${arg_SOURCES})
    target_link_libraries(fuzz-${name} PRIVATE fuzz_replay)
    target_link_options(fuzz-${name} PRIVATE -fsanitize=leak $<$<C_COMPILER_ID:GNU>:-static-liblsan>)
  endif()
  add_dependencies(fuzz-targets fuzz-${name})
endfunction()
