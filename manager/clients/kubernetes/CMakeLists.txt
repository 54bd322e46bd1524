# Each folder is one library. docs/internals/kubernetes.md shows how they depend on each other.
file(GLOB lists CONFIGURE_DEPENDS core/*/CMakeLists.txt */CMakeLists.txt)
# A pure library must come after those that it depends on.
file(GLOB first core/objects/CMakeLists.txt)
list(PREPEND lists ${first})
list(REMOVE_DUPLICATES lists)
foreach(list IN LISTS lists)
  get_filename_component(dir ${list} DIRECTORY)
  add_subdirectory(${dir})
endforeach()
