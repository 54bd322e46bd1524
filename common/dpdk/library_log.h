// DPDK's log lines become events of ours.
//
// Drivers also log while they receive or send, and writing a line can block. So a worker's line is only kept, for the control thread to write.
// One line is kept at a time, and further ones are counted.
#pragma once

// Before the EAL starts.
void library_log_redirect(void);

// Writes the line that a worker has left, if any. Control thread.
void library_log_flush(void);
