ananta_fuzz_target(capture SOURCES fuzz_capture.c ${PROJECT_SOURCE_DIR}/manager/clients/cli/check/evidence.c DEPENDS packet model)
