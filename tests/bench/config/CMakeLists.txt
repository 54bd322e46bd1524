if(NOT ANANTA_SANITIZE)
  ananta_program(config-bench SOURCES main.c options.c agent_tables.c changes.c churn.c cluster.c cores.c mux_tables.c worker.c
                 DEPENDS agent_core manager_core wire test_vips mux_fixture dpdk_io bench_common Threads::Threads)
endif()
