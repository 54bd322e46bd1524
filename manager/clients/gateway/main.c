// ananta-gateway: reads its configuration, starts the gateway, and waits for a signal.
#include <malloc.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/program.h"
#include "common/io/node/reload.h"
#include "common/model/value_text.h"
#include "manager/clients/gateway/gateway.h"
#include "manager/clients/http/tls.h"

#define NAME "ananta-gateway"

enum { DESCRIPTORS_A_WORKER = 20, DESCRIPTORS_SPARE = 64, CONNECTIONS_LEAST = 8 };

struct program {
	uv_loop_t loop;
	struct program_signals signals;
	struct reload reload;
	struct gateway *gateway;
};

// A second signal ends the program at once.
static void on_signal(uv_signal_t *handle, int number)
{
	struct program *p = handle->data;
	log_info("stopping", "signal=%d", number);
	gateway_stop(p->gateway);
	reload_stop(&p->reload);
	program_close_signals(&p->signals);
}

// Lowers the limit of connections, so that HTTP clients cannot use up the descriptors that the workers need.
static void limit_to_descriptors(struct gateway_config *config)
{
	const rlim_t reserved = (rlim_t)config->n_workers * DESCRIPTORS_A_WORKER + DESCRIPTORS_SPARE;
	struct rlimit limit;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){ limit.rlim_max, limit.rlim_max }) == 0)
		limit.rlim_cur = limit.rlim_max;
	const rlim_t room = limit.rlim_cur > reserved ? (limit.rlim_cur - reserved) / 2 : 0;
	if (room >= config->limits.connections)
		return;
	config->limits.connections = room > CONNECTIONS_LEAST ? (uint32_t)room : CONNECTIONS_LEAST;
	log_warn("few-descriptors", "connections=%u text=\"raise the limit of open files for more\"",
	         config->limits.connections);
}

static int run_gateway(struct gateway_config *config, const char *path)
{
	struct program p = {};
	struct error err = {};
	limit_to_descriptors(config);
	mallopt(M_ARENA_MAX, 2); // each arena keeps the memory of its largest operation
	mallopt(M_MMAP_THRESHOLD, 1 << 20); // bodies and answers grow without a copy, and go back to the kernel
	signal(SIGPIPE, SIG_IGN);
	reload_init(&p.reload, path);
	program_init_loop(&p.loop);
	const int code = gateway_create(&p.loop, config, &p.gateway, &err);
	if (code == 0) {
		(void)malloc_trim(0); // the tree of the OpenAPI description
		program_watch_signals(&p.signals, &p.loop, on_signal, &p);
		reload_start(&p.reload, &p.loop, &(struct reload_hooks){});
		log_info("started", "listen=%s url=\"%s\" version=%s",
		         http_listen_is_inherited() ? "inherited" : IP_ENDPOINT_TEXT(&config->listen.addr, config->listen.port),
		         config->url, ANANTA_VERSION);
		program_tell_ready();
	}
	uv_run(&p.loop, UV_RUN_DEFAULT);
	uv_loop_close(&p.loop);
	reload_fini(&p.reload);
	if (code != 0)
		return program_fail(NAME, code, &err);
	log_info("stopped", "version=%s", ANANTA_VERSION);
	return EXIT_SUCCESS;
}

static int print_error(const struct error *err, int status)
{
	fprintf(stderr, "%s" NAME ": %s\n", log_priority(LOG_ERROR), err->text);
	return status;
}

// The name is empty if the certificate cannot be loaded.
static struct identity read_identity(const struct gateway_config *config)
{
	struct credentials *credentials = nullptr;
	struct identity who = { .role = IDENTITY_GATEWAY };
	if (credentials_load(config->tls_dir, &credentials, &(struct error){}) == 0)
		who = credentials_certificate(credentials)->identity;
	credentials_unref(credentials);
	return who;
}

static int read_config(const char *path, struct gateway_config *config, struct error *err)
{
	TRY(gateway_config_read_file(path, config, err));
	const struct identity who = read_identity(config);
	if (who.role == IDENTITY_GATEWAY)
		return 0;
	return error_set(err, ERR_INVALID,
	                 "%s: tls: a gateway needs a certificate of the role gateway, but %s has that of %s", path,
	                 config->tls_dir, IDENTITY_TEXT(&who));
}

// If the gateway's own certificate is missing, the configuration may be meant for another machine. The certificate for
// HTTPS is then not required either.
static int check_certificates(const struct gateway_config *config)
{
	const struct identity who = read_identity(config);
	struct http_tls *tls = nullptr;
	struct error err = {};
	if (who.name[0] != '\0' && !config->is_plain && http_tls_create(config->certificate, config->key, &tls, &err) != 0)
		return print_error(&err, EXIT_FAILURE);
	http_tls_destroy(tls);
	return program_check_credentials(NAME, config->tls_dir, who.role, who.name[0] != '\0' ? who.name : "NAME");
}

int main(int argc, char **argv)
{
	struct program_options o;
	struct gateway_config config = {};
	struct error err = {};
	int status;
	if (!program_parse_options(argc, argv, NAME, "Serves the HTTP API, the web console and the metrics of a site.",
	                           nullptr, 0, &o, &status))
		return status;
	if (read_config(o.config, &config, &err) != 0)
		return print_error(&err, o.checks_only ? EXIT_FAILURE : PROGRAM_EXIT_CONFIG);
	if (!o.checks_only)
		return run_gateway(&config, o.config);
	status = check_certificates(&config);
	return status == EXIT_SUCCESS && o.reloads ? reload_request(NAME, o.config) : status;
}
