// The agent's connection log: gives the workers their subjects, and has a thread of libuv's pool write their lines.
//
// While no VIP or tenant of the host asks for it, it has no queues, and only deletes its old files.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "hostagent/dpdk/data_plane.h"
#include "hostagent/io/connection_log/log_files.h"

struct connection_log;

// Returns NULL if out of memory.
struct connection_log *connection_log_create(uv_loop_t *loop, struct data_plane *dp,
                                             const struct log_files_config *config);

// Gives a configuration its subjects, before the workers get it. It was made from `store`. Returns ERR_NO_MEMORY if out
// of memory. This function and the next two do nothing if `log` is NULL.
NODISCARD int connection_log_prepare(struct connection_log *log, const struct store *store,
                                     struct agent_config *config);
// Lets go of the earlier subjects, once the workers have that configuration.
void connection_log_commit(struct connection_log *log);

constexpr uint32_t CONNECTION_LOG_N_COUNTERS = 2;
// Returns how many counters it has written.
uint32_t connection_log_read_counters(const struct connection_log *log,
                                      struct counter ret_values[CONNECTION_LOG_N_COUNTERS]);

// Closes the timer, so that the loop can end. NULL is fine.
void connection_log_stop(struct connection_log *log);
// Writes the last lines, and frees the log. The loop and the workers must have ended. NULL is fine.
void connection_log_destroy(struct connection_log *log);
