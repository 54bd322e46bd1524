ananta_fuzz_target(secrets SOURCES fuzz_secrets.c DEPENDS manager_cli)
