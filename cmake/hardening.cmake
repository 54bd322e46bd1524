# Debian's hardening flags (dpkg-buildflags of Debian 13, hardening=+all) for every target, with a higher level of _FORTIFY_SOURCE and zeroed locals.

if(ANANTA_X86)
  set(ANANTA_PROTECT_BRANCHES -fcf-protection)
  set(ANANTA_PROTECT_RETURNS -fcf-protection=return)
else()
  set(ANANTA_PROTECT_BRANCHES -mbranch-protection=standard)
endif()
add_compile_options(-fstack-protector-strong -fstack-clash-protection ${ANANTA_PROTECT_BRANCHES} -Wformat -Werror=format-security)
add_link_options(-Wl,-z,relro,-z,now,-z,noexecstack)
add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:$<IF:$<BOOL:$<TARGET_PROPERTY:ANANTA_ALONE>>,-static-pie,-pie>>)

# The checked functions of the C library need the optimiser, and they would hide calls from the sanitizers.
# Zeroed locals limit the harm of a variable that is read too early. Mark a large buffer on a hot path __attribute__((uninitialized)).
if(CMAKE_BUILD_TYPE MATCHES "Rel" AND NOT ANANTA_SANITIZE)
  add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3 -ftrivial-auto-var-init=zero)
endif()

# The files that run for each packet, as regular expressions. Stack canaries, checked copies, zeroed locals and branch targets would cost them
# instructions (tests/bench/check-instructions). They keep the mark for shadow stacks, which is free, and which a program loses if one of its files lacks it.
set(ANANTA_PACKET_LOOP
    "common/base/siphash\\.c"
    "common/packet/[^/]+"
    "mux/core/(path|path/burst|pins|overload)/[^/]+"
    "mux/core/tables/vias\\.c"
    "mux/dpdk/(loop|rx_batch)\\.c"
    "hostagent/core/config/(config_owners|config_snat|config_vips|owners)\\.c"
    "hostagent/core/(path|chain|snat|walls)/[^/]+"
    "hostagent/core/flows/(dip_flows|flow_[a-z]+)\\.c"
    "hostagent/core/path/(scalar|burst|ingress|lookup|resolve|filter|commit|output|conntrack|fastpath)/[^/]+"
    "hostagent/dpdk/(loop|loop_send)\\.c"
    "tests/bench/(mux/main|agent/agent_bench)\\.c") # the benchmarks' stand-ins for the loops

# These files also run in the loops, and have arrays for a whole burst or batch. They keep every check, and only their locals are not zeroed.
set(ANANTA_BURST_ARRAYS
    "common/bpf/cache/[^/]+"
    "common/dpdk/(frame|packet|vhost)_[a-z]+\\.c"
    "(mux|hostagent)/dpdk/(captured|exchange|frame_uplink|loop_[a-z]+)\\.c"
    "hostagent/core/(path/cache|path/network|shards)/[^/]+")

function(ananta_spare_packet_loop)
  list(JOIN ANANTA_PACKET_LOOP "|" pattern)
  list(JOIN ANANTA_BURST_ARRAYS "|" with_arrays)
  foreach(source IN LISTS ARGN)
    file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${source})
    if(path MATCHES "^(${pattern})$")
      set_property(SOURCE ${source} APPEND PROPERTY COMPILE_OPTIONS
                   -fno-stack-protector -fno-stack-clash-protection ${ANANTA_PROTECT_RETURNS} -U_FORTIFY_SOURCE)
    endif()
    if(path MATCHES "^(${pattern}|${with_arrays})$")
      set_property(SOURCE ${source} APPEND PROPERTY COMPILE_OPTIONS -ftrivial-auto-var-init=uninitialized)
    endif()
  endforeach()
endfunction()
