#include "common/io/node/uplink/uplink_socket.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "common/io/os/scoped.h"

enum { WAITING_MAX = 8, REPLY_BYTES_MAX = 4096 };

static int open_socket(const char *tap, bool listens)
{
	struct sockaddr_un name = { .sun_family = AF_UNIX };
	text_format(name.sun_path + 1, sizeof name.sun_path - 1, "ananta-uplink-%s", tap);
	const socklen_t n = (socklen_t)(sizeof name.sun_family + 1 + strlen(name.sun_path + 1));
	const struct sockaddr *address = (const struct sockaddr *)&name;
	SCOPED_FD int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -1;
	if (listens ? bind(fd, address, n) == 0 && listen(fd, WAITING_MAX) == 0 : connect(fd, address, n) == 0)
		return fd_take(&fd);
	return -1;
}

int uplink_socket_listen(const char *tap)
{
	return open_socket(tap, true);
}

void uplink_socket_answer(int fd, const struct node_status *status)
{
	const struct message reply = { .type = MESSAGE_STATUS_REPLY, .status = *status };
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	size_t n = 0;
	const bool has_reply = message_encode(&reply, &bytes, &n) == 0;
	for (int i = 0; i <= WAITING_MAX; i++) {
		SCOPED_FD const int client = accept4(fd, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (client < 0)
			break;
		if (has_reply)
			(void)send(client, bytes, n, MSG_NOSIGNAL);
	}
}

int uplink_socket_ask(const char *tap, uint32_t timeout_ms, struct message *ret_reply, struct error *err)
{
	uint8_t bytes[REPLY_BYTES_MAX];
	SCOPED_FD const int fd = open_socket(tap, false);
	if (fd < 0)
		return error_set(err, ERR_NOT_FOUND, "the program does not listen");
	(void)poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, (int)timeout_ms);
	const ssize_t n = recv(fd, bytes, sizeof bytes, 0);
	if (n <= 0)
		return error_set(err, ERR_IO, "the program does not answer");
	TRY(message_decode(bytes, (size_t)n, ret_reply, err));
	if (ret_reply->type == MESSAGE_STATUS_REPLY)
		return 0;
	message_fini(ret_reply);
	return error_set(err, ERR_MALFORMED, "the answer is no status");
}
