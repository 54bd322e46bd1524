// Any command takes --managers and --tls, so the code that reads one of them notes it here, for unused_input.h.
//
// The notes belong to the process, since a command may have several `struct cli`. Any thread may call these.
#pragma once

enum connection_option { CONNECTION_MANAGERS, CONNECTION_TLS, CONNECTION_OPTIONS };

void connection_use_note(enum connection_option option);
bool connection_use_has(enum connection_option option);
