ananta_fuzz_target(vip-words SOURCES fuzz_vip_words.c DEPENDS manager_api)
