ananta_compile_filters(testbed ${CMAKE_CURRENT_SOURCE_DIR}/bpf/testbed.c)
add_custom_target(cost-testbed DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/testbed.bpf.o)
ananta_program(cost-server SOURCES server.c DEPENDS base)
add_dependencies(cost-server cost-testbed)
