ananta_fuzz_target(backup-name SOURCES fuzz_backup_name.c DEPENDS io)
