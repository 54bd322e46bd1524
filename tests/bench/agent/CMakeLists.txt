add_executable(agent-bench agent_bench.c large.c options.c report.c site.c site_config.c world.c)
target_link_libraries(agent-bench PRIVATE agent_core bench_common io test_support test_vips)
