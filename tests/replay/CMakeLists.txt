ananta_library(test_recording SOURCES recording.c DEPENDS manager_io proto)

file(GLOB recorder_sources CONFIGURE_DEPENDS recorder/*.c)
ananta_program(replay-recorder SOURCES ${recorder_sources} DEPENDS test_recording test_objects test_vips)
set_target_properties(replay-recorder PROPERTIES EXCLUDE_FROM_ALL TRUE)

# Each archive holds one directory, named after the release that has recorded it.
set(logs ${CMAKE_CURRENT_BINARY_DIR}/logs)
file(GLOB archives CONFIGURE_DEPENDS *.tar.xz)
set(unpack COMMAND ${CMAKE_COMMAND} -E rm -rf ${logs} COMMAND ${CMAKE_COMMAND} -E make_directory ${logs})
foreach(archive IN LISTS archives)
  list(APPEND unpack COMMAND ${CMAKE_COMMAND} -E chdir ${logs} ${CMAKE_COMMAND} -E tar xf ${archive})
endforeach()
add_custom_command(OUTPUT logs.stamp ${unpack} COMMAND ${CMAKE_COMMAND} -E touch logs.stamp DEPENDS ${archives} COMMENT "Unpacking the recorded logs")

ananta_test(replay PURE SOURCES test_replay.c logs.stamp DEPENDS test_recording)
target_compile_definitions(test-replay PRIVATE LOGS="${logs}")

# tests/replay/flip links it into its own copy of the test.
add_library(replay_flip OBJECT EXCLUDE_FROM_ALL flip.c)
