// How `anantactl doctor --local` gets a fresh proof from a running mux or agent, which works without any manager.
//
// The program listens on an abstract socket that is named after its tap. To connect is to ask. The answer is one status
// message that has only the uplinks. Threads: any.
#pragma once

#include "common/wire/message.h"

// -1: the name is taken, or there is no descriptor left.
int uplink_socket_listen(const char *tap);

// Answers those who are waiting.
void uplink_socket_answer(int fd, const struct node_status *status);

// *ret_reply is for message_fini. ERR_NOT_FOUND: nobody listens, as with 0.3.0. ERR_IO, ERR_MALFORMED.
NODISCARD int uplink_socket_ask(const char *tap, uint32_t timeout_ms, struct message *ret_reply, struct error *err);
