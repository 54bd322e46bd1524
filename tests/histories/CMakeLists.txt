add_executable(on-virtual-time on_virtual_time.c)
target_link_libraries(on-virtual-time PRIVATE virtual_time base)

add_executable(ananta-subscriber subscriber.c)
target_link_libraries(ananta-subscriber PRIVATE io)

add_library(ananta-interrupt SHARED interrupt.c)
target_compile_options(ananta-interrupt PRIVATE -fno-sanitize=all -U_FORTIFY_SOURCE)
target_link_options(ananta-interrupt PRIVATE -fno-sanitize=all)
target_link_libraries(ananta-interrupt PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(ananta-interrupt PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)

add_executable(ananta-manager-short-logs ${PROJECT_SOURCE_DIR}/manager/main.c short_logs.c)
target_link_libraries(ananta-manager-short-logs PRIVATE manager_io)
target_link_options(ananta-manager-short-logs PRIVATE -Wl,--wrap=raft_set_snapshot_threshold,--wrap=raft_set_snapshot_trailing)

add_custom_target(histories DEPENDS on-virtual-time ananta-subscriber ananta-interrupt ananta-manager ananta-manager-short-logs anantactl-dynamic)
