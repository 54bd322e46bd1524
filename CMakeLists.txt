cmake_minimum_required(VERSION 3.25)
project(ananta VERSION 0.7.0 LANGUAGES C)

include(cmake/ananta.cmake)

enable_testing()
add_subdirectory(common)
add_subdirectory(manager)
add_subdirectory(mux)
add_subdirectory(hostagent)
add_subdirectory(deploy)
add_subdirectory(tests)
