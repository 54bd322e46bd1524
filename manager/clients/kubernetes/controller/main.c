// ananta-kubernetes: reads its configuration, starts the controller, and waits for a signal.
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/io/os/log.h"
#include "common/io/os/program.h"
#include "common/io/node/reload.h"
#include "common/model/value_text.h"
#include "manager/clients/kubernetes/api/access.h"
#include "manager/clients/kubernetes/controller/controller.h"
#include "manager/clients/kubernetes/egress/egress.h"
#include "manager/clients/kubernetes/pods/pods.h"
#include "manager/clients/kubernetes/site/site.h"

#define NAME "ananta-kubernetes"

struct program {
	uv_loop_t loop;
	struct program_signals signals;
	struct reload reload;
	struct controller *controller;
	struct error failure;
};

static void on_signal(uv_signal_t *handle, int number)
{
	struct program *p = handle->data;
	log_info("stopping", "signal=%d", number);
	controller_stop(p->controller);
}

static void on_end(const struct error *err, void *user)
{
	struct program *p = user;
	p->failure = err != nullptr ? *err : (struct error){};
	controller_destroy(p->controller);
	reload_stop(&p->reload);
	program_close_signals(&p->signals);
}

static int run_controller(const struct kube_config *config, const char *path)
{
	struct program p = {};
	reload_init(&p.reload, path);
	program_init_loop(&p.loop);
	signal(SIGPIPE, SIG_IGN);
	if (controller_create(&p.loop, config, on_end, &p, &p.controller, &p.failure) == 0) {
		program_watch_signals(&p.signals, &p.loop, on_signal, &p);
		reload_start(&p.reload, &p.loop, &(struct reload_hooks){});
		log_info("started", "cluster=%s class=%s version=%s", config->mapping.cluster, config->class, ANANTA_VERSION);
		program_tell_ready();
	}
	uv_run(&p.loop, UV_RUN_DEFAULT);
	uv_loop_close(&p.loop);
	reload_fini(&p.reload);
	if (p.failure.code != 0)
		return program_fail(NAME, p.failure.code, &p.failure);
	log_info("stopped", "cluster=%s", config->mapping.cluster);
	return EXIT_SUCCESS;
}

static int print_error(const struct error *err, int status)
{
	fprintf(stderr, "%s" NAME ": %s\n", log_priority(LOG_ERROR), err->text);
	return status;
}

// A missing file is only a warning, because the configuration may be meant for another machine.
static int check_kubeconfig(const struct kube_config *config, struct error *err)
{
	if (access(config->kubeconfig, F_OK) != 0) {
		fprintf(stderr, "%s" NAME ": warning: kubeconfig: %s does not exist on this machine\n", log_priority(LOG_WARN),
		        config->kubeconfig);
		return 0;
	}
	SCOPED(kube_access_fini) struct kube_access loaded = {};
	return kube_access_load(config->kubeconfig, config->context, &loaded, err);
}

// The certificate's name may differ from the tenant's: its grant connects the two.
static struct identity read_identity(const struct kube_config *config)
{
	struct credentials *credentials = nullptr;
	struct identity who = { .role = IDENTITY_TENANT };
	memcpy(who.name, config->mapping.tenant, sizeof who.name);
	if (config->join_dir[0] == '\0' && credentials_load(config->tls_dir, &credentials, &(struct error){}) == 0)
		who = credentials_certificate(credentials)->identity;
	credentials_unref(credentials);
	return who;
}

static int read_config(const char *path, struct kube_config *config, struct error *err)
{
	TRY(kube_config_read_file(path, config, err));
	const struct identity who = read_identity(config);
	if (who.role == IDENTITY_TENANT)
		return 0;
	return error_set(err, ERR_INVALID, "%s: tls: the controller needs a tenant's certificate, but %s has that of %s",
	                 path, config->tls_dir, IDENTITY_TEXT(&who));
}

static int check_config(const struct kube_config *config)
{
	struct error err = {};
	if (config->kubeconfig[0] != '\0' && check_kubeconfig(config, &err) != 0)
		return print_error(&err, EXIT_FAILURE);
	if (config->join_dir[0] != '\0')
		return EXIT_SUCCESS;
	const struct identity who = read_identity(config);
	return program_check_credentials(NAME, config->tls_dir, who.role, who.name);
}

// The jobs of the other pods.
static const struct {
	const char *name;
	int (*main)(int argc, char **argv);
} parts[] = {
	{ "egress", kube_egress_main },
	{ "run", kube_run_exec },
	{ "site", kube_site_main },
	{ "uninstall", kube_uninstall_main },
};

int main(int argc, char **argv)
{
	struct program_options o;
	int status;
	for (size_t i = 0; argc > 1 && i < countof(parts); i++)
		if (strcmp(argv[1], parts[i].name) == 0)
			return parts[i].main(argc - 1, argv + 1);
	if (!program_parse_options(argc, argv, NAME,
	                           "Gives Kubernetes Services of type LoadBalancer their VIPs.\n"
	                           "`" NAME " egress --help` describes the part that runs on every node.\n"
	                           "The Helm chart's pods also use `run`, `site` and `uninstall`.",
	                           nullptr, 0, &o, &status))
		return status;
	SCOPED(kube_config_fini) struct kube_config config = {};
	struct error err = {};
	if (read_config(o.config, &config, &err) != 0)
		return print_error(&err, o.checks_only ? EXIT_FAILURE : PROGRAM_EXIT_CONFIG);
	if (!o.checks_only)
		return run_controller(&config, o.config);
	status = check_config(&config);
	return status == EXIT_SUCCESS && o.reloads ? reload_request(NAME, o.config) : status;
}
