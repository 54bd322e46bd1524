if(NOT ANANTA_SANITIZE)
  ananta_program(manager-bench SOURCES manager_bench.c configure.c failover.c live_cloud.c options.c players.c scrapes.c storm.c world.c samples.c
    DEPENDS test_cluster test_vips)
  target_compile_definitions(manager-bench PRIVATE ANANTACTL="$<TARGET_FILE:anantactl>")
  add_dependencies(manager-bench anantactl)
endif()
