ananta_test(gateway-upkeep VIRTUAL SOURCES test_upkeep.c DEPENDS gateway test_cluster test_ctl)
