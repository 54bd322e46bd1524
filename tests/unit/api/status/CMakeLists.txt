ananta_test(api-status PURE SOURCES test_status.c DEPENDS test_cluster test_vips manager_api)
ananta_test(api-figures PURE SOURCES test_figures.c DEPENDS test_objects manager_api manager_io)
