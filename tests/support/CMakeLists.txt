# Helpers that several test programs share; pure, so that fuzz targets and unit tests of the cores may use them.
ananta_pure_library(test_support SOURCES packet_builder.c packet_format.c DEPENDS base packet)
ananta_pure_library(test_vips SOURCES cloud.c vip_builder.c wall_builder.c DEPENDS model)
ananta_library(test_pki SOURCES test_pki.c DEPENDS tls)
ananta_library(test_newer SOURCES newer_vip.c DEPENDS wire)

# For programs that run many muxes and agents in one thread.
add_library(maglev_cache INTERFACE)
add_library(maglev_cache_object OBJECT maglev_cache.c)
target_link_libraries(maglev_cache INTERFACE maglev_cache_object $<TARGET_OBJECTS:maglev_cache_object> model)
target_link_options(maglev_cache INTERFACE -Wl,--wrap=maglev_build,--undefined=maglev_build)

# What a VIRTUAL test program links (virtual_time/virtual_time.h). The shared library is also preloaded into programs without sanitizers.
add_library(ananta-virtual-time SHARED virtual_time/interpose.c)
target_compile_options(ananta-virtual-time PRIVATE -fno-sanitize=all -U_FORTIFY_SOURCE)
target_link_options(ananta-virtual-time PRIVATE -fno-sanitize=all)
set_target_properties(ananta-virtual-time PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
add_library(timekeeper OBJECT virtual_time/process_tree.c virtual_time/timekeeper.c)
target_compile_options(timekeeper PRIVATE -fno-sanitize=all) # it runs after each jump of the clock
target_compile_definitions(timekeeper PRIVATE VIRTUAL_TIME_LIBRARY="$<TARGET_FILE:ananta-virtual-time>")
add_library(virtual_time INTERFACE)
target_link_libraries(virtual_time INTERFACE timekeeper $<TARGET_OBJECTS:timekeeper> ananta-virtual-time)
