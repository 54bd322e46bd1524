ananta_test(api-vips VIRTUAL SOURCES test_vip_reads.c DEPENDS test_cluster test_ctl test_vips manager_api)
