// Listening TCP sockets for HTTP servers.
#pragma once

#include "common/model/ip_addr.h"

struct http_listen {
	bool is_everywhere; // in both families
	struct ip_addr addr;
	uint16_t port;
};

// ADDRESS:PORT, :PORT or *:PORT. With a default port, also ADDRESS. ERR_INVALID.
NODISCARD int http_listen_parse(const char *text, uint16_t default_port, struct http_listen *ret_listen,
                                struct error *err);

// ERR_IO names the address.
NODISCARD int http_listen_open(const struct http_listen *at, int *ret_fd, struct error *err);

// Prefers a socket that the service manager has passed (sd_listen_fds(3)).
NODISCARD int http_listen_inherit_or_open(const struct http_listen *at, int *ret_fd, struct error *err);
bool http_listen_is_inherited(void);
