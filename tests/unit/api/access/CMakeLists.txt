ananta_test(api-access-rules PURE SOURCES test_access_rules.c DEPENDS test_objects wire)
ananta_test(api-callers VIRTUAL SOURCES test_callers.c DEPENDS test_inner_manager)
ananta_test(api-cluster-access VIRTUAL SOURCES test_cluster_access.c DEPENDS test_cluster test_ctl)
ananta_test(api-audit-window PURE SOURCES test_audit_window.c DEPENDS manager_api)
