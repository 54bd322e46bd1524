ananta_test(api-status PURE SOURCES test_status.c DEPENDS test_cluster test_vips manager_api)
