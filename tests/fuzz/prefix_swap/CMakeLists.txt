ananta_fuzz_target(prefix-swap SOURCES fuzz_prefix_swap.c DEPENDS packet)
