ananta_program(clients-bench SOURCES main.c DEPENDS packet base)
