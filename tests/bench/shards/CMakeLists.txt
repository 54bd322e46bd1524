add_executable(shards-bench main.c host.c ports.c ../agent/world.c ../agent/options.c ../../unit/common/dpdk/ring_port.c)
target_link_libraries(shards-bench PRIVATE agent_dpdk bench_common test_support test_vips rte_net_ring PkgConfig::CHECK)
