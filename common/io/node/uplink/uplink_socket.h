// How `anantactl doctor --local` gets a fresh proof from a running mux or agent, which works without any manager.
//
// The program listens on an abstract socket that is named after its tap. To connect is to ask. The answer is one status
// message that has only the uplinks. Threads: any.
#pragma once

#include "common/wire/message.h"

// Returns a socket that listens under the tap's name, or -1 if the name is taken or no descriptor is left.
int uplink_socket_listen(const char *tap);

// Sends the status to the clients that are waiting on the listening socket `fd`.
void uplink_socket_answer(int fd, const struct node_status *status);

// Requests the uplinks' status from the program that has this tap. The caller releases *ret_reply with message_fini.
// Returns ERR_NOT_FOUND if no program listens. The other errors are ERR_IO and ERR_MALFORMED.
NODISCARD int uplink_socket_ask(const char *tap, uint32_t timeout_ms, struct message *ret_reply, struct error *err);
