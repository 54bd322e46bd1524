ananta_test(gateway-upkeep VIRTUAL SOURCES test_upkeep.c ${PROJECT_SOURCE_DIR}/manager/gateway/upkeep/upkeep.c DEPENDS test_cluster test_ctl)
