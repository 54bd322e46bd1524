ananta_library(fuzz_replay SOURCES fuzz/replay.c DEPENDS base)

# The tree of tests/unit mirrors the sources, and every folder in it that has a CMakeLists.txt takes part. A folder comes before its subfolders,
# which use its fixtures.
file(GLOB_RECURSE unit_lists CONFIGURE_DEPENDS unit/CMakeLists.txt)
file(GLOB first_lists CONFIGURE_DEPENDS support/CMakeLists.txt native/CMakeLists.txt)
file(GLOB other_lists CONFIGURE_DEPENDS property/CMakeLists.txt fuzz/*/CMakeLists.txt golden/CMakeLists.txt bench/*/CMakeLists.txt
     sim/CMakeLists.txt chaos/CMakeLists.txt histories/CMakeLists.txt pair/CMakeLists.txt replay/CMakeLists.txt)
set(test_dirs ${first_lists} ${unit_lists} ${other_lists})
foreach(list IN LISTS test_dirs)
  get_filename_component(dir ${list} DIRECTORY)
  add_subdirectory(${dir})
endforeach()
