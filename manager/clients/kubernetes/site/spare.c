// The spare controller. Kubernetes takes six minutes to replace the pods of a lost node, and all the controller's pods
// may have been on lost nodes. The spare is one more replica, which competes for the same Lease.
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/site/round.h"

#define CONTROLLER "ananta-controller" // the Deployment and the ConfigMap
#define SPARE_DIR SITE_SCRATCH "/spare-controller"
#define CONFIG_FILE "kubernetes.json"

// The pod has the node's network, so the spare opens no port.
static int write_config(struct kube_blocking *api, struct error *err)
{
	json_auto_t *map = nullptr;
	TRY(kube_blocking_request(api, "GET", nullptr, &map, err, "/api/v1/namespaces/%s/configmaps/" CONTROLLER,
	                          api->namespace));
	json_auto_t *config = json_loads(kube_answer_text(json_object_get(map, "data"), CONFIG_FILE), 0, nullptr);
	json_object_del(config, "listen");
	json_object_set_new(config, "join", json_string(SPARE_DIR));
	const bool is_written = json_dump_file(config, SPARE_DIR "/" CONFIG_FILE, 0) == 0;
	return is_written ? 0 : error_set(err, ERR_IO, "the ConfigMap " CONTROLLER " cannot be copied to " SPARE_DIR);
}

// The controller finds its certificate or a token in its own Secret.
static int start_spare(const struct site_round *r, struct site_spare *spare, struct error *err)
{
	const char *const *argv = SITE_WORDS("ananta-kubernetes", "--config", SPARE_DIR "/" CONFIG_FILE);
	const char *const files[][2] = {
		{ "managers", kube_answer_text(r->record, "managers") },
		{ "cluster", SITE_TENANT },
		{ "pool", kube_answer_text(r->values, "pool") },
	};
	(void)mkdir(SPARE_DIR, 0700);
	for (size_t i = 0; i < countof(files); i++)
		TRY(credentials_write_text(SPARE_DIR, files[i][0], files[i][1], false, err));
	TRY(write_config(&r->process->api, err));
	pid_t pid;
	const int number = posix_spawnp(&pid, argv[0], nullptr, nullptr, (char *const *)argv, environ);
	if (number != 0)
		return error_set(err, ERR_IO, "%s: %s", argv[0], strerror(number));
	spare->pid = pid;
	spare->began_ms = clock_ms(CLOCK_MONOTONIC);
	log_warn("spare-controller-started", "text=\"no controller renews its Lease\"");
	return 0;
}

// A controller's identity begins with its host's name.
static bool is_on_this_host(const char *holder)
{
	char host[HOST_NAME_MAX + 1] = "";
	(void)gethostname(host, sizeof host - 1);
	return strncmp(holder, host, strlen(host)) == 0 && holder[strlen(host)] == '_';
}

static int read_deployment(struct kube_blocking *api, struct site_spare_facts *f, struct error *err)
{
	json_auto_t *deployment = nullptr;
	if (kube_blocking_request(api, "GET", nullptr, &deployment, err,
	                          "/apis/apps/v1/namespaces/%s/deployments/" CONTROLLER, api->namespace) != 0)
		return err->code == ERR_NOT_FOUND ? 0 : err->code;
	f->wants_pods = json_integer_value(json_object_get(json_object_get(deployment, "spec"), "replicas")) > 0;
	f->has_ready_pod = json_integer_value(json_object_get(json_object_get(deployment, "status"), "readyReplicas")) > 0;
	return 0;
}

// Returns false if there is nothing to decide.
static bool read_facts(const struct site_round *r, struct site_spare *spare, struct site_spare_facts *f)
{
	char holder[SITE_HOLDER_BYTES];
	struct kube_blocking *api = &r->process->api;
	const char *name = kube_answer_text(r->failover, "controller_lease");
	const struct lease_reading lease = site_read_lease(r, api->namespace, name, holder);
	if (lease.duration_ms == 0)
		return false;
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	// The holder renews after 2/15 of the duration.
	f->is_lease_overdue = lease_age_note(&spare->lease, lease.version, now_ms) >= lease.duration_ms / 5;
	f->has_other_holder = holder[0] != '\0' && !is_on_this_host(holder);
	f->running_s = (now_ms - spare->began_ms) / 1000;
	return (f->is_running || f->is_lease_overdue) && read_deployment(api, f, &(struct error){}) == 0;
}

void site_keep_spare(const struct site_round *r)
{
	struct site_spare *spare = &r->process->spare;
	struct error err = {};
	if (spare->pid != 0 && waitpid(spare->pid, nullptr, WNOHANG) != 0)
		*spare = (struct site_spare){};
	struct site_spare_facts f = { .is_running = spare->pid != 0 };
	if (!f.is_running && !r->leads && !r->watches_kubelets)
		return;
	if (r->failover != nullptr && !read_facts(r, spare, &f))
		return;
	const bool is_needed = site_needs_spare(&f);
	if (is_needed && !f.is_running && start_spare(r, spare, &err) != 0)
		log_warn("site-warning", "text=\"%s\"", err.text);
	if (!is_needed && f.is_running) {
		log_info("spare-controller-stopped", "text=\"it is no longer needed\"");
		kill(spare->pid, SIGTERM);
	}
}
