# How far a release build optimises each file.
#
# The data paths, and the tables that they use, get the preset's -O3. Most other code spends its time in the kernel, in OpenSSL or in
# Jansson, so a higher level would only make the build longer. A test's own code takes longer to optimise than to run.

# Each row has a regular expression for the start of a path, and its level. The first row that matches counts.
set(ANANTA_OPTIMISATION_LEVELS
    "(manager/core|manager/clients/kubernetes/core|common/wire)/ -O2"
    "(manager|mux/io|hostagent/io|common/(bgp|bpf/loader|io|tls))/ -O1"
    "tests/unit/(manager|common/(io|model|tls|wire))/ -O0"
    "tests/unit/[a-z]+/bpf/ -O1"
    "tests/(fuzz/|golden/|property/|unit/|.*/test_) -Og"
    "tests/pair/ -O1")

function(ananta_choose_optimisation)
  if(NOT CMAKE_BUILD_TYPE MATCHES "^Rel" OR ANANTA_SANITIZE)
    return()
  endif()
  foreach(source IN LISTS ARGN)
    cmake_path(ABSOLUTE_PATH source NORMALIZE OUTPUT_VARIABLE path)
    cmake_path(RELATIVE_PATH path BASE_DIRECTORY ${CMAKE_SOURCE_DIR})
    foreach(row IN LISTS ANANTA_OPTIMISATION_LEVELS)
      separate_arguments(row)
      list(POP_FRONT row pattern level)
      if(path MATCHES "^${pattern}")
        if(level STREQUAL "-O0")
          string(APPEND level " -U_FORTIFY_SOURCE") # which needs the optimiser
        endif()
        set_property(SOURCE ${source} PROPERTY COMPILE_FLAGS ${level})
        break()
      endif()
    endforeach()
  endforeach()
endfunction()
