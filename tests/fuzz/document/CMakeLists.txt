ananta_fuzz_target(document SOURCES fuzz_document.c DEPENDS manager_cli)
