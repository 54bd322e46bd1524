ananta_test(kubernetes-controller PURE SOURCES test_controller.c DEPENDS kube_controller)
