#include "manager/clients/http/listener.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#include "common/base/text.h"
#include "common/io/os/scoped.h"
#include "common/model/typed_port.h"
#include "common/model/value_text.h"

enum { FIRST_PASSED_FD = 3 };

int http_listen_parse(const char *text, uint16_t default_port, struct http_listen *ret_listen, struct error *err)
{
	struct typed_host host = {};
	const bool is_host = typed_host_parse(text, &host, nullptr) == 0 && host.scheme[0] == '\0' && host.protocol == 0;
	const bool is_everywhere =
		!host.has_addr && host.port != 0 && (host.name[0] == '\0' || strcmp(host.name, "*") == 0);
	const uint16_t port = host.port != 0 ? host.port : default_port;
	if (!is_host || port == 0 || !(host.has_addr || is_everywhere))
		return error_set(err, ERR_INVALID, "must be ADDRESS:PORT, or :PORT for all addresses, got \"%s\"", text);
	*ret_listen = (struct http_listen){ is_everywhere, host.addr, port };
	return 0;
}

// Returns the socket or a negative errno.
static int open_at(const struct ip_addr *addr, uint16_t port)
{
	struct sockaddr_storage where = {};
	if (ip_addr_is_v4(addr))
		uv_ip4_addr(IP_ADDR_TEXT(addr), port, (struct sockaddr_in *)&where);
	else
		uv_ip6_addr(IP_ADDR_TEXT(addr), port, (struct sockaddr_in6 *)&where);
	SCOPED_FD int fd = socket(where.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
	(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){ 0 }, sizeof(int));
	if (bind(fd, (struct sockaddr *)&where, sizeof where) != 0 || listen(fd, SOMAXCONN) != 0)
		return -errno;
	return fd_take(&fd);
}

int http_listen_open(const struct http_listen *at, int *ret_fd, struct error *err)
{
	struct ip_addr addr = at->addr;
	int fd = open_at(&addr, at->port);
	if (fd < 0 && at->is_everywhere) { // the kernel may lack IPv6
		addr = ip_addr_from_v4(0);
		fd = open_at(&addr, at->port);
	}
	if (fd < 0)
		return error_set(err, ERR_IO, "%s: %s", IP_ENDPOINT_TEXT(&addr, at->port), uv_strerror(fd));
	*ret_fd = fd;
	return 0;
}

static uint64_t read_variable(const char *name)
{
	uint64_t value = 0;
	const char *text = getenv(name);
	return text != nullptr && text_parse_u64(text, 0, INT32_MAX, &value) ? value : 0;
}

bool http_listen_is_inherited(void)
{
	return read_variable("LISTEN_PID") == (uint64_t)getpid();
}

int http_listen_inherit_or_open(const struct http_listen *at, int *ret_fd, struct error *err)
{
	if (!http_listen_is_inherited())
		return http_listen_open(at, ret_fd, err);
	int listens = 0;
	(void)getsockopt(FIRST_PASSED_FD, SOL_SOCKET, SO_ACCEPTCONN, &listens, &(socklen_t){ sizeof listens });
	if (read_variable("LISTEN_FDS") != 1 || !listens)
		return error_set(err, ERR_IO, "socket activation must pass exactly one listening socket");
	*ret_fd = FIRST_PASSED_FD;
	return 0;
}
