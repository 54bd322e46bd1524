ananta_program(card-bench SOURCES generator.c main.c DEPENDS dpdk_io)
