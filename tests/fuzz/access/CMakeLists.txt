ananta_fuzz_target(access SOURCES fuzz_access.c DEPENDS manager_api)
