add_executable(agent-bench agent_bench.c large.c options.c report.c site.c site_config.c world.c)
target_link_libraries(agent-bench PRIVATE agent_core bench_common test_support test_vips)
