ananta_fuzz_target(gateway SOURCES fuzz_gateway.c site.c DEPENDS gateway test_cluster)
if(TARGET fuzz-gateway)
  target_link_options(fuzz-gateway PRIVATE -Wl,--wrap=allowance_begin)
endif()
