ananta_library(mux_rig SOURCES mux_rig.c ../random_frames.c DEPENDS cache_rig mux_fixture)
ananta_test(cache-mac-paths PURE SOURCES test_mac_paths.c DEPENDS mux_rig)
ananta_test(cache-mux-load PURE SOURCES test_mux_load.c DEPENDS mux_rig)
ananta_test(cache-mux-punts PURE SOURCES test_mux_punts.c DEPENDS mux_rig)
ananta_test(cache-next-hops PURE SOURCES test_next_hops.c DEPENDS mux_rig)

# tests/unit/common/bpf/builds.h explains these pairs.
set(native_build ../../common/bpf/native_build.c)
set(all_builds ../../common/bpf/all_builds.c ../../common/dpdk/netns.c)
set(of_mux test_mux_filters.c ../../../golden/world_mux.c DEPENDS mux_rig golden_table)
ananta_test(cache-mux-filters PURE SOURCES ${native_build} ${of_mux})
ananta_test(cache-mux-filters-kernel REAL SOURCES ${all_builds} ${of_mux})
