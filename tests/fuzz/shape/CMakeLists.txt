ananta_fuzz_target(shape SOURCES fuzz_shape.c DEPENDS manager_api)
