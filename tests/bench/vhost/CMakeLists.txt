add_library(port-cost-driver MODULE nic.c traffic.c)
set_target_properties(port-cost-driver PROPERTIES PREFIX "" SUFFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
