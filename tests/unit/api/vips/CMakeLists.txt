ananta_test(api-vips VIRTUAL SOURCES test_vip_reads.c DEPENDS test_cluster test_ctl test_vips manager_api)
ananta_test(api-private-addresses VIRTUAL SOURCES test_private_addresses.c DEPENDS test_cluster test_ctl manager_cli)
