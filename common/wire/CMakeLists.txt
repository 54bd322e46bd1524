# The generated code is a target of its own: only this folder includes it.
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
find_program(PROTOC_C protoc-c REQUIRED)
file(MAKE_DIRECTORY ${generated})
add_custom_command(
  OUTPUT ${generated}/ananta.pb-c.c ${generated}/ananta.pb-c.h
  COMMAND ${PROTOC_C} --c_out=${generated} --proto_path=${CMAKE_SOURCE_DIR}/proto ananta.proto
  DEPENDS ${CMAKE_SOURCE_DIR}/proto/ananta.proto)
add_library(proto STATIC ${generated}/ananta.pb-c.c ${generated}/ananta.pb-c.h)
target_include_directories(proto PUBLIC ${generated})
target_compile_options(proto PRIVATE -w $<$<CONFIG:RelWithDebInfo>:-O1>) # it has only tables and wrappers
target_link_libraries(proto PUBLIC PkgConfig::PROTOBUF_C)

ananta_library(wire SOURCES access_records.c backup_file.c changes.c join_records.c membership.c message.c pb_fields.c pb_history.c pb_lease.c pb_model.c pb_unknown.c pb_unpack.c pb_vip.c records.c state_header.c usage.c DEPENDS model)
target_link_libraries(wire PRIVATE proto)
ananta_optimise_under_asan(wire)
