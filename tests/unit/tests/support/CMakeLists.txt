ananta_test(virtual-time VIRTUAL SOURCES test_virtual_time.c DEPENDS PkgConfig::UV Threads::Threads)
