cmake_minimum_required(VERSION 4.4)
include(cmake/compiler.cmake)
project(ananta VERSION 0.8.0 LANGUAGES C)
ananta_check_compiler()

include(cmake/ananta.cmake)

enable_testing()
add_subdirectory(common)
add_subdirectory(manager)
add_subdirectory(mux)
add_subdirectory(hostagent)
add_subdirectory(deploy)
add_subdirectory(tests)
