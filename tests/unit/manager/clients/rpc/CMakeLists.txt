ananta_test(manager-live-view PURE SOURCES test_live_view.c DEPENDS test_objects manager_api manager_io)
