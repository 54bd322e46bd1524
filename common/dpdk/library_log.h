// DPDK's log lines become events of ours.
//
// Drivers also log while they receive or send, and writing a line can block. So a worker's line is only kept, for the control thread to write.
// One line is kept at a time, and further ones are counted.
#pragma once

// Redirects DPDK's log into the program's. Call it before the EAL starts.
void library_log_redirect(void);

// Logs the pending line of a worker, if there is one. The control thread calls it.
void library_log_flush(void);
