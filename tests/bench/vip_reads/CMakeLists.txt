if(NOT ANANTA_SANITIZE)
  ananta_program(vip-reads-bench SOURCES vip_reads_bench.c DEPENDS test_cluster test_vips manager_api)
endif()
