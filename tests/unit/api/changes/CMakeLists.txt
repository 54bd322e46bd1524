ananta_test(api-dry-runs PURE SOURCES test_dry_runs.c DEPENDS test_objects test_vips manager_api)
ananta_test(api-changes VIRTUAL SOURCES test_changes.c DEPENDS test_cluster test_ctl manager_api)
ananta_test(api-read-sets PURE SOURCES test_read_sets.c DEPENDS test_objects test_vips manager_api)
