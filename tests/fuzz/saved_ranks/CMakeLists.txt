ananta_fuzz_target(saved-ranks SOURCES fuzz_saved_ranks.c DEPENDS agent_core)
