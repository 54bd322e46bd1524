ananta_fuzz_target(move SOURCES fuzz_move.c DEPENDS agent_fixture)
