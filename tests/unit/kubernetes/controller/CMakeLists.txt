ananta_test(kube-controller PURE SOURCES test_controller.c DEPENDS kube_controller)
