// Listening TCP sockets for HTTP servers.
#pragma once

#include "common/model/ip_addr.h"

struct http_listen {
	bool is_everywhere; // in both families
	struct ip_addr addr;
	uint16_t port;
};

// Parses a listening address: ADDRESS:PORT, :PORT or *:PORT, and also ADDRESS if `default_port` is not 0. Returns
// ERR_INVALID for any other text.
NODISCARD int http_listen_parse(const char *text, uint16_t default_port, struct http_listen *ret_listen,
                                struct error *err);

// Opens a listening socket. On failure, returns ERR_IO and names the address.
NODISCARD int http_listen_open(const struct http_listen *at, int *ret_fd, struct error *err);

// Takes the listening socket that the service manager has passed (sd_listen_fds(3)), or else opens one.
NODISCARD int http_listen_inherit_or_open(const struct http_listen *at, int *ret_fd, struct error *err);
// Returns true if the service manager has passed sockets to this process.
bool http_listen_is_inherited(void);
