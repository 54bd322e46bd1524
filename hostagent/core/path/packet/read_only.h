// The last include of each file that only decides. Such a file gets a const agent and a const packet, and this closes the ways around
// `const`: casts, the writable frame, the agent's pointers, and functions that write through a const table. The compiler refuses them.
#pragma once

#pragma GCC diagnostic error "-Wcast-qual"
#pragma GCC poison agent_packet counter_add
#pragma GCC poison snat fastpath fragments refusals tallies entries addrs6 buckets links handles meters handshakes
#pragma GCC poison flow_table_lookup flow_table_addrs
#pragma GCC poison flow_table_config_version fastpath_flow_of client_flows_note
