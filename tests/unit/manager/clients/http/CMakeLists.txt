ananta_test(manager-page-server VIRTUAL SOURCES test_page_server.c DEPENDS test_ports metrics_page)
