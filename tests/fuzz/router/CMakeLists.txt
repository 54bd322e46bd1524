ananta_fuzz_target(router SOURCES fuzz_router.c DEPENDS manager_cli)
