# common/packet/offload and common/dpdk/vhost
ananta_test(gso PURE SOURCES test_gso.c DEPENDS packet test_support)
ananta_test(refragment PURE SOURCES test_refragment.c DEPENDS packet test_support)
ananta_test(large-watch PURE SOURCES test_large_watch.c DEPENDS packet test_support)
ananta_test(packed-ring PURE SOURCES test_packed_ring.c DEPENDS dpdk_io test_support)
ananta_test(vhost-setup REAL SOURCES test_vhost_setup.c DEPENDS dpdk_io test_support)
ananta_test(moderation PURE SOURCES test_moderation.c DEPENDS packet test_support)
