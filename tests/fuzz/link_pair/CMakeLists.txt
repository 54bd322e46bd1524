ananta_fuzz_target(link-pair SOURCES fuzz_link_pair.c DEPENDS packet)
