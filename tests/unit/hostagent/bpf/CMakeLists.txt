ananta_library(agent_rig SOURCES agent_rig.c DEPENDS cache_rig agent_fixture)
ananta_test(cache-agent-punts PURE SOURCES test_agent_punts.c DEPENDS agent_rig)
ananta_test(cache-flow-records PURE SOURCES test_flow_records.c DEPENDS agent_rig)
ananta_test(cache-vms PURE SOURCES test_vms.c DEPENDS agent_rig)
ananta_test(filter-redirects PURE SOURCES test_redirects.c DEPENDS agent_rig)

# tests/unit/common/bpf/builds.h explains these pairs.
set(native_build ../../common/bpf/native_build.c)
set(all_builds ../../common/bpf/all_builds.c ../../common/dpdk/netns.c)
set(of_agent test_agent_filters.c ../../../golden/world_agent.c DEPENDS agent_rig agent_io golden_table)
ananta_test(cache-agent-filters PURE SOURCES ${native_build} ${of_agent})
ananta_test(cache-agent-filters-kernel REAL SOURCES ${all_builds} ${of_agent})
ananta_test(cache-first-packets PURE SOURCES ${native_build} test_first_packets.c DEPENDS agent_rig)
ananta_test(cache-first-packets-kernel REAL SOURCES ${all_builds} test_first_packets.c DEPENDS agent_rig)
