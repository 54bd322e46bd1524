if(NOT ANANTA_SANITIZE)
  ananta_program(overview-bench SOURCES overview_bench.c ../manager/players.c ../manager/samples.c DEPENDS test_cluster test_vips manager_api)
endif()
