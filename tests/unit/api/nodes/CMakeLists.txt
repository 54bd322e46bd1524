ananta_test(api-tags PURE SOURCES test_tags.c DEPENDS test_objects manager_api)
ananta_test(api-drains PURE SOURCES test_drains.c DEPENDS test_objects manager_api)
ananta_test(api-node-pages VIRTUAL SOURCES test_node_pages.c DEPENDS test_cluster test_vips)
ananta_test(api-server-quorum PURE SOURCES test_server_quorum.c DEPENDS test_objects manager_api)
