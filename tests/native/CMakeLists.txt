ananta_library(native_filters SOURCES diverted.c frame.c machine.c map.c object.c DEPENDS mux_filters agent_filters)
ananta_optimise_under_asan(native_filters)

# `target` builds the BPF object.
function(compile_natively role source target object)
  set(output ${CMAKE_CURRENT_BINARY_DIR}/${role}_filters.c)
  add_custom_command(OUTPUT ${output}
    COMMAND ${CMAKE_COMMAND} -DNM=${CMAKE_NM} -DOBJECT=${object} -DSOURCE=${source} -DPREFIX=native_${role} -DOUTPUT=${output}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/symbols.cmake
    DEPENDS ${target} symbols.cmake)
  set_source_files_properties(${output} PROPERTIES INCLUDE_DIRECTORIES ${CMAKE_CURRENT_SOURCE_DIR}/include
                              COMPILE_OPTIONS "-Wno-missing-prototypes;-Wno-unknown-pragmas")
  target_sources(native_filters PRIVATE ${output})
endfunction()

compile_natively(mux mux/bpf/filters.c mux_filters ${CMAKE_BINARY_DIR}/mux/mux_filters.bpf.o)
compile_natively(agent hostagent/bpf/filters.c agent_filters ${CMAKE_BINARY_DIR}/hostagent/agent_filters.bpf.o)

file(STRINGS diverted.c diverted REGEX "^DIVERT")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS diverted.c)
list(TRANSFORM diverted REPLACE "^[^,]+, ([a-z_]+),.*" "-Wl,--wrap=\\1,--undefined=__wrap_\\1")
target_link_options(native_filters INTERFACE ${diverted})
