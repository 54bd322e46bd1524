ananta_test(kubernetes-tenant-joins PURE SOURCES test_tenant_joins.c DEPENDS test_objects test_vips tls wire)
ananta_test(kubernetes-clusters VIRTUAL SOURCES test_clusters.c DEPENDS kube_identity test_cluster test_ctl)
ananta_test(kubernetes-dormant VIRTUAL SOURCES test_dormant.c DEPENDS test_cluster test_ctl)
