ananta_test(kubernetes-egress PURE SOURCES test_egress.c DEPENDS kube_egress_core)
