ananta_fuzz_target(attachment SOURCES fuzz_attachment.c DEPENDS manager_api)
