ananta_test(base PURE SOURCES test_base.c DEPENDS base)
ananta_test(siphash PURE SOURCES test_siphash.c DEPENDS base)
ananta_test(wide-compare PURE SOURCES test_wide_compare.c DEPENDS base)
ananta_test(memory-meter PURE SOURCES test_memory_meter.c DEPENDS base)
