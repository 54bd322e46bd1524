if(NOT ANANTA_SANITIZE)
  ananta_program(tenant-bench SOURCES main.c cases.c DEPENDS test_inner_manager)
  ananta_program(tenant-memory SOURCES memory.c cases.c ../config/cores.c
                 DEPENDS maglev_cache test_objects test_vips manager_core agent_core mux_core wire)
  ananta_program(manager-memory SOURCES process.c cases.c DEPENDS test_cluster test_vips virtual_time)
endif()
