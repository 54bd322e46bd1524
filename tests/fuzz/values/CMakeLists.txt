ananta_fuzz_target(values SOURCES fuzz_values.c DEPENDS model)
