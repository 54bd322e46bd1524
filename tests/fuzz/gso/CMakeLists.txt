ananta_fuzz_target(gso SOURCES fuzz_gso.c DEPENDS packet)
