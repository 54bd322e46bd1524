ananta_test(flow-cache PURE SOURCES test_flow_cache.c DEPENDS cache packet test_support)
ananta_test(cache-mux PURE SOURCES test_mux_cache.c DEPENDS mux_fixture)
ananta_test(cache-agent PURE SOURCES test_agent_cache.c DEPENDS agent_fixture)
add_compile_definitions(TESTS_DIR="${CMAKE_SOURCE_DIR}/tests")
ananta_library(cache_rig SOURCES rig.c DEPENDS native_filters cache packet test_support test_vips)
ananta_optimise_under_asan(cache_rig)

# builds.h explains the two programs.
function(test_in_all_builds name)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
  ananta_test(${name} PURE SOURCES ${arg_SOURCES} native_build.c DEPENDS ${arg_DEPENDS} cache_rig)
  ananta_test(${name}-kernel REAL SOURCES ${arg_SOURCES} all_builds.c ../dpdk/netns.c DEPENDS ${arg_DEPENDS} cache_rig)
endfunction()

test_in_all_builds(cache-mux-filters SOURCES test_mux_filters.c ../mux/random_frames.c ../../golden/world_mux.c DEPENDS mux_fixture golden_table)
test_in_all_builds(cache-agent-filters SOURCES test_agent_filters.c ../../golden/world_agent.c DEPENDS agent_fixture golden_table)
test_in_all_builds(cache-first-packets SOURCES test_first_packets.c DEPENDS agent_fixture)
