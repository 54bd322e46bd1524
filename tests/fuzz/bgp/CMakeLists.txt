ananta_fuzz_target(bgp-book SOURCES fuzz_bgp_book.c DEPENDS packet)
ananta_fuzz_target(community SOURCES fuzz_community.c DEPENDS model)
