ananta_library(fuzz_replay SOURCES fuzz/replay.c DEPENDS base)

# The tree of tests/unit mirrors the sources; every folder that has a CMakeLists.txt takes part.
file(GLOB test_dirs CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/support/CMakeLists.txt ${CMAKE_CURRENT_SOURCE_DIR}/native/CMakeLists.txt
     ${CMAKE_CURRENT_SOURCE_DIR}/unit/*/CMakeLists.txt ${CMAKE_CURRENT_SOURCE_DIR}/unit/*/*/CMakeLists.txt
     ${CMAKE_CURRENT_SOURCE_DIR}/property/CMakeLists.txt ${CMAKE_CURRENT_SOURCE_DIR}/fuzz/*/CMakeLists.txt
     ${CMAKE_CURRENT_SOURCE_DIR}/golden/CMakeLists.txt ${CMAKE_CURRENT_SOURCE_DIR}/bench/*/CMakeLists.txt ${CMAKE_CURRENT_SOURCE_DIR}/sim/CMakeLists.txt
     ${CMAKE_CURRENT_SOURCE_DIR}/chaos/CMakeLists.txt ${CMAKE_CURRENT_SOURCE_DIR}/histories/CMakeLists.txt ${CMAKE_CURRENT_SOURCE_DIR}/pair/CMakeLists.txt)
foreach(list IN LISTS test_dirs)
  get_filename_component(dir ${list} DIRECTORY)
  add_subdirectory(${dir})
endforeach()
