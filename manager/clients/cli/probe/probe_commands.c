// anantactl probe serve: answers the HTTP probes of this machine's agent with the last result of a check script.
// A request is not parsed and starts nothing, so no client can influence the script or make it run more often.
#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#include "common/io/os/log.h"
#include "common/io/os/scoped.h"
#include "common/io/os/socket_address.h"
#include "common/model/typed_port.h"
#include "manager/clients/cli/probe/script_runner.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/http/listener.h"

enum { INTERVAL_DEFAULT_MS = 1000, TIMEOUT_DEFAULT_MS = 5000, LEAST_MS = 100, MOST_MS = 3600000, REQUEST_WAIT_S = 5 };

struct script_server {
	struct script_runner runner;
	char path[PATH_MAX];
	int fd;
	uv_poll_t listener;
	uv_signal_t signals[2];
	enum script_status status; // 0 before the first result
	char response[2 * SCRIPT_REASON_BYTES + 128];
};

// A connection of this machine to itself has the same address at both ends.
static bool is_local(int fd, const struct sockaddr_storage *peer)
{
	struct sockaddr_storage own = {};
	if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){ sizeof own }) != 0)
		return false;
	const struct ip_addr ends[] = { socket_address_ip(&own), socket_address_ip(peer) };
	return ip_addr_equal(&ends[0], &ends[1]);
}

// Answers a probe. TCP_DEFER_ACCEPT has waited for the request, which is read only because unread data would turn the
// close into a reset.
static void on_connection(uv_poll_t *listener, int status, int events)
{
	const struct script_server *s = listener->data;
	char request[4096];
	struct sockaddr_storage peer = {};
	SCOPED_FD const int fd =
		accept4(s->fd, (struct sockaddr *)&peer, &(socklen_t){ sizeof peer }, SOCK_NONBLOCK | SOCK_CLOEXEC);
	if (fd >= 0 && is_local(fd, &peer) && read(fd, request, sizeof request) > 0)
		(void)send(fd, s->response, strlen(s->response), MSG_NOSIGNAL);
}

// Probes that come before the first result wait for it. The agent shows a reason phrase that begins with "Check: ".
static void on_result(enum script_status status, const char *reason, void *user)
{
	struct script_server *s = user;
	if (status != s->status)
		log_event(status == SCRIPT_FAILS ? LOG_WARN : LOG_INFO, "check-changed", "status=%d reason=\"%s\"", (int)status,
		          reason);
	s->status = status;
	text_format(s->response, sizeof s->response,
	            "HTTP/1.1 %d Check: %s\r\nContent-Type: text/plain\r\nContent-Length: %zu\r\n"
	            "Connection: close\r\n\r\n%s\n",
	            (int)status, reason, strlen(reason) + 1, reason);
	uv_poll_start(&s->listener, UV_READABLE, on_connection);
}

static void on_signal(uv_signal_t *signal, int number)
{
	uv_stop(signal->loop);
}

static int open_server(struct script_server *s, const struct options *o, const char *script, struct error *err)
{
	struct http_listen at = { .is_everywhere = true };
	if (typed_port_parse(options_get(o, "--port"), &at.port, err) != 0)
		return error_prefix(err, "--port: ");
	TRY(options_get_number(o, "--interval-ms", LEAST_MS, MOST_MS, &s->runner.interval_ms, err));
	TRY(options_get_number(o, "--limit-ms", LEAST_MS, MOST_MS, &s->runner.timeout_ms, err));
	if (access(script, X_OK) != 0)
		return error_set(err, ERR_INVALID, "SCRIPT: cannot run %s: %s", cli_shown(script), strerror(errno));
	text_format(s->path, sizeof s->path, "%s%s", script[0] == '/' ? "" : "./", script); // not a search of PATH
	TRY(http_listen_open(&at, &s->fd, err));
	(void)setsockopt(s->fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){ REQUEST_WAIT_S }, sizeof(int));
	return 0;
}

static enum status serve_script(struct cli *cli, const char *script)
{
	static struct script_server s;
	struct error err = {};
	s.runner = (struct script_runner){ .path = s.path,
		                               .interval_ms = INTERVAL_DEFAULT_MS,
		                               .timeout_ms = TIMEOUT_DEFAULT_MS,
		                               .on_result = on_result,
		                               .user = &s };
	if (open_server(&s, cli->options, script, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	log_set_level(LOG_INFO);
	uv_loop_t *loop = uv_default_loop();
	uv_poll_init(loop, &s.listener, s.fd);
	s.listener.data = &s;
	for (int i = 0; i < 2; i++) {
		uv_signal_init(loop, &s.signals[i]);
		uv_signal_start(&s.signals[i], on_signal, i == 0 ? SIGTERM : SIGINT);
	}
	script_runner_start(&s.runner, loop);
	uv_run(loop, UV_RUN_DEFAULT);
	script_runner_kill(&s.runner);
	return STATUS_DONE;
}

// clang-format off
const struct command probe_commands[] = {
	{ "probe", "serve", READS, TOPIC_SERVERS,
	  "run a check script repeatedly, and answer this machine's HTTP probes with its result",
	  "probe serve /etc/ananta-checks/8008 --port 8008", .run = serve_script, .refuses_empty_values = true,
	  OPERANDS(OPERAND("SCRIPT", VALUE_TEXT)),
	  OPTIONS(OPTION("--port", "N", VALUE_TEXT, "the TCP port that the VIP's probe names", .presence = REQUIRED),
	          OPTION("--interval-ms", "N", VALUE_NUMBER, "the pause between two runs (default: 1000)"),
	          OPTION("--limit-ms", "N", VALUE_NUMBER, "kill a run after so long, as a failure (default: 5000)")) },
	{ 0 },
};
// clang-format on
