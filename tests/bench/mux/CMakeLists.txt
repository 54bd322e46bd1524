if(NOT ANANTA_SANITIZE)
  ananta_program(mux-bench SOURCES main.c options.c report.c site/plan.c site/verdicts.c tables.c traffic.c worker.c
                 DEPENDS mux_heap bench_common mux_core dpdk_io test_support)
  ananta_program(path-probes-bench SOURCES paths.c DEPENDS mux_core test_support test_vips)
endif()
