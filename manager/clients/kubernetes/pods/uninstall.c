// `stop` runs before the DaemonSet that cleans the nodes, and `wait` after it. Neither waits for a node that is down.
#include <stdcountof.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/program.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/api/blocking.h"
#include "manager/clients/kubernetes/decode/decode.h"
#include "manager/clients/kubernetes/pods/pods.h"
#include "manager/clients/kubernetes/pods/usage.h"

#define NAME "ananta-kubernetes uninstall"
#define PROGRAMS \
	"labelSelector=app.kubernetes.io/name+in+(ananta-controller,ananta-manager,ananta-mux,ananta-agent,ananta-egress)"

enum { LOOK_MS = 500 };

SCOPED_PTR_DEFINE(struct kube_service *, kube_service_destroy)

static const char usage[] = "usage: " NAME " stop CLASS | wait\n"
							"In the hooks of `helm uninstall`: `stop` ends Ananta's pods and releases their Services.\n"
							"`wait` returns when the nodes are clean.\n";

static const char *const workloads[] = { "deployments/ananta-controller", "daemonsets/ananta-egress",
	                                     "daemonsets/ananta-agent", "daemonsets/ananta-mux",
	                                     "daemonsets/ananta-manager" };

// Lists the Nodes that are down, as the keys of the object *ret_names.
static int list_down_nodes(struct kube_blocking *api, json_t **ret_names, struct error *err)
{
	json_auto_t *list = nullptr;
	TRY(kube_blocking_request(api, "GET", nullptr, &list, err, "/api/v1/nodes"));
	const json_t *items = json_object_get(list, "items");
	*ret_names = json_object();
	for (size_t i = 0; i < json_array_size(items); i++)
		if (kube_answer_is_node_down(json_array_get(items, i)))
			json_object_set_new(*ret_names, kube_answer_metadata(json_array_get(items, i), "name"), json_true());
	return 0;
}

// Counts the selected pods on nodes that are up, and those on the other nodes.
static int count_pods(struct kube_blocking *api, const char *selector, json_int_t counts[2], struct error *err)
{
	json_auto_t *down = nullptr;
	json_auto_t *list = nullptr;
	TRY(list_down_nodes(api, &down, err));
	TRY(kube_blocking_request(api, "GET", nullptr, &list, err, "/api/v1/namespaces/%s/pods?%s", api->namespace,
	                          selector));
	const json_t *items = json_object_get(list, "items");
	counts[0] = counts[1] = 0;
	for (size_t i = 0; i < json_array_size(items); i++) {
		const char *node = kube_answer_text(json_object_get(json_array_get(items, i), "spec"), "nodeName");
		counts[json_object_get(down, node) != nullptr]++;
	}
	return 0;
}

static bool has_class(const char *classes, const char *class)
{
	for (struct list_reader l = { .rest = classes }; list_next(&l);)
		if (strcmp(l.item, class) == 0)
			return true;
	return false;
}

// Notes the Service's addresses in an annotation, so that the next installation gives it the same ones again.
static void note_addresses(const struct kube_service *s, json_t *metadata)
{
	char text[KUBE_FAMILIES][IP_ADDR_TEXT_BYTES] = { "", "" };
	for (uint32_t i = 0; i < s->n_ingress && i < KUBE_FAMILIES; i++)
		ip_addr_format(&s->ingress[i].addr, text[i]);
	if (s->n_ingress > 0)
		json_object_set_new(metadata, "annotations",
		                    json_pack("{s:s++}", KUBE_LAST_ADDRESSES, text[0], s->n_ingress > 1 ? "," : "", text[1]));
}

// Removes Ananta's finalizer and status from a Service. Without a controller, the finalizer would keep the Service from
// ever being deleted.
static int release_service(struct kube_blocking *api, const json_t *object, const char *class, struct error *err)
{
	SCOPED_PTR(kube_service_destroy) struct kube_service *s = nullptr;
	const char *own_class = kube_answer_text(json_object_get(object, "spec"), "loadBalancerClass");
	TRY(kube_service_decode(object, &s, err));
	if (!s->has_finalizer || (own_class[0] != '\0' && !has_class(class, own_class)))
		return 0;
	json_t *patch = json_pack("{s:{s:[s]}, s:{s:{s:n}, s:[{s:s, s:s}]}}", "metadata",
	                          "$deleteFromPrimitiveList/finalizers", KUBE_FINALIZER, "status", "loadBalancer",
	                          "ingress", "conditions", "type", KUBE_CONDITION, "$patch", "delete");
	note_addresses(s, json_object_get(patch, "metadata"));
	log_info("service-released", "service=%s/%s", s->meta.namespace, s->meta.name);
	const int code = kube_blocking_request(api, "PATCH", patch, nullptr, err,
	                                       "/api/v1/namespaces/%s/services/%s/status", s->meta.namespace, s->meta.name);
	return code == ERR_NOT_FOUND ? 0 : code;
}

static int stop_and_release(struct kube_blocking *api, const char *class, struct error *err)
{
	for (size_t i = 0; i < countof(workloads); i++) {
		const int code = kube_blocking_request(api, "DELETE", nullptr, nullptr, err, "/apis/apps/v1/namespaces/%s/%s",
		                                       api->namespace, workloads[i]);
		if (code != 0 && code != ERR_NOT_FOUND)
			return code;
	}
	for (;; clock_sleep(LOOK_MS)) {
		json_int_t counts[2];
		TRY(count_pods(api, PROGRAMS, counts, err));
		if (counts[0] == 0)
			break;
	}
	json_auto_t *list = nullptr;
	TRY(kube_blocking_request(api, "GET", nullptr, &list, err, "/api/v1/services"));
	const json_t *items = json_object_get(list, "items");
	for (size_t i = 0; i < json_array_size(items); i++)
		TRY(release_service(api, json_array_get(items, i), class, err));
	return 0;
}

static int await_cleaning(struct kube_blocking *api, struct error *err)
{
	for (;; clock_sleep(LOOK_MS)) {
		json_int_t counts[2];
		json_auto_t *set = nullptr;
		TRY(count_pods(api, "labelSelector=app.kubernetes.io/name%3Dananta-clean", counts, err));
		TRY(kube_blocking_request(api, "GET", nullptr, &set, err, "/apis/apps/v1/namespaces/%s/daemonsets/ananta-clean",
		                          api->namespace));
		const json_t *status = json_object_get(set, "status");
		const json_int_t n_wanted = json_integer_value(json_object_get(status, "desiredNumberScheduled"));
		const json_int_t n_clean = json_integer_value(json_object_get(status, "numberReady"));
		if (n_wanted > 0 && n_clean + counts[1] >= n_wanted)
			return 0;
	}
}

int kube_uninstall_main(int argc, char **argv)
{
	static struct kube_blocking api;
	struct error err = {};
	const bool stops = argc == 3 && strcmp(argv[1], "stop") == 0;
	if (!stops && (argc != 2 || strcmp(argv[1], "wait") != 0))
		return kube_print_usage(argc, argv, usage);
	int code = kube_blocking_init(&api, &err);
	if (code == 0)
		code = stops ? stop_and_release(&api, argv[2], &err) : await_cleaning(&api, &err);
	return code == 0 ? EXIT_SUCCESS : program_fail(NAME, code, &err);
}
