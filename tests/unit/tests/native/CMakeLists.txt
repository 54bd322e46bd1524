ananta_test(native PURE SOURCES test_native.c DEPENDS native_filters test_support test_vips)
ananta_test(native-maps REAL SOURCES test_maps.c ../../common/dpdk/netns.c DEPENDS native_filters)
