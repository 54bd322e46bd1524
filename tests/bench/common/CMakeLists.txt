ananta_library(bench_common SOURCES machine.c samples.c zipf.c DEPENDS base m)
