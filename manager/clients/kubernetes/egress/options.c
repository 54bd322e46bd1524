#include "manager/clients/kubernetes/egress/options.h"

#include <getopt.h>
#include <stdcountof.h>
#include <stdlib.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/io/os/program.h"
#include "common/model/settings.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"
#include "manager/clients/kubernetes/decode/reader.h"

static const char help[] =
	"usage: " EGRESS_PROGRAM " --node NAME [OPTIONS]\n"
	"       " EGRESS_PROGRAM " --clean-up\n\n"
	"Lets this node's pods leave with the address of their Service, if it has the annotation ananta.io/egress.\n"
	"Its nftables rules stay when it stops.\n"
	"While it runs, ANANTA_REDIRECTS=PORT:TARGET,... leads unused TCP ports of the node to others.\n\n"
	"  --node NAME            this node's name in Kubernetes\n"
	"  --kubeconfig FILE      default: the pod's service account\n"
	"  --context NAME         default: the kubeconfig's current context\n"
	"  --class NAME           the controller's loadBalancerClass; default: " KUBE_CLASS "\n"
	"  --default-class        includes all Services without a class, not only those that the controller serves\n"
	"  --never PREFIX,...     destinations that are not translated, besides nodes, their podCIDRs and Services;\n"
	"                         default: the private ranges of both families\n"
	"  --exempt PREFIX,...    adds to that list\n"
	"  --namespace NAME       reads and translates only the pods of this namespace; repeat it for up to 16\n"
	"  --listen ADDRESS:PORT  serve /metrics, /healthz and /readyz\n"
	"  --clean-up             remove the rules, and exit. With --listen, first wait\n"
	"                         up to a minute for the program on that port to end\n"
	"  --check-config         check these options, and exit\n"
	"  --help                 print this text\n";

static const struct option table[] = {
	{ "node", required_argument, nullptr, 'n' },
	{ "kubeconfig", required_argument, nullptr, 'k' },
	{ "context", required_argument, nullptr, 'x' },
	{ "class", required_argument, nullptr, 'c' },
	{ "default-class", no_argument, nullptr, 'd' },
	{ "never", required_argument, nullptr, 'N' },
	{ "exempt", required_argument, nullptr, 'e' },
	{ "namespace", required_argument, nullptr, 's' },
	{ "listen", required_argument, nullptr, 'l' },
	{ "clean-up", no_argument, nullptr, 'u' },
	{ "help", no_argument, nullptr, 'h' },
	{ "check-config", no_argument, nullptr, 'K' },
	{ 0 },
};

static int add_prefix(struct egress_options *o, const struct ip_prefix *prefix, struct error *err)
{
	if (o->config.n_exempt == EGRESS_EXEMPT_MAX)
		return error_set(err, ERR_LIMIT, "at most %u prefixes can be exempt, including the default ones",
		                 EGRESS_EXEMPT_MAX);
	o->exempt[o->config.n_exempt++] = *prefix;
	return 0;
}

static int add_prefixes(struct egress_options *o, const char *list, struct error *err)
{
	for (struct list_reader l = { .rest = list_is_none(list) ? "" : list }; list_next(&l);) {
		struct ip_prefix prefix;
		TRY(typed_prefix_parse_any(l.item, &prefix, err));
		if (!ip_prefix_is_clean(&prefix))
			return error_set(err, ERR_INVALID, "%s has bits beyond its length", l.item);
		TRY(add_prefix(o, &prefix, err));
	}
	return 0;
}

// Adds the default prefixes of the setting snat.never, and IPv6's unique local addresses, which most pod networks use.
static int add_default_prefixes(struct egress_options *o, struct error *err)
{
	const struct cluster_settings settings = cluster_settings_default();
	TRY(add_prefixes(o, "fc00::/7", err));
	for (uint32_t i = 0; i < settings.n_no_snat; i++)
		TRY(add_prefix(o, &settings.no_snat[i], err));
	return 0;
}

static int set_node(struct egress_options *o, const char *name, struct error *err)
{
	const size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-");
	if (n == 0 || n >= KUBE_NAME_BYTES || name[n] != '\0')
		return error_set(err, ERR_INVALID, "must be 1 to %u of a-z 0-9 . -, got \"%s\"", KUBE_NAME_BYTES - 1, name);
	o->config.node = name;
	return 0;
}

static int add_namespace(struct egress_options *o, const char *name, struct error *err)
{
	if (!text_is_name(name))
		return error_set(err, ERR_INVALID, "must be the name of a namespace, got \"%.70s\"", name);
	if (o->n_namespaces == KUBE_EGRESS_NAMESPACES_MAX)
		return error_set(err, ERR_LIMIT, "can be given at most %d times", KUBE_EGRESS_NAMESPACES_MAX);
	o->namespaces[o->n_namespaces++] = name;
	return 0;
}

static int read_redirects(struct egress_redirects *redirects, struct error *err)
{
	const char *list = getenv("ANANTA_REDIRECTS");
	for (struct list_reader l = { .rest = list != nullptr ? list : "" }; list_next(&l);) {
		struct typed_ports ports;
		if (typed_ports_parse(l.item, &ports, err) != 0 || ports.target == 0 || redirects->n == EGRESS_REDIRECTS_MAX)
			return error_set(err, ERR_INVALID, "ANANTA_REDIRECTS: must be up to %d pairs like 8443:7408",
			                 EGRESS_REDIRECTS_MAX);
		redirects->items[redirects->n++] = (struct egress_redirect){ .port = ports.first, .target = ports.target };
	}
	return 0;
}

static int apply_option(struct egress_options *o, int option, const char *value, struct error *err)
{
	switch (option) {
	case 'n': return set_node(o, value, err);
	case 's': return add_namespace(o, value, err);
	case 'k': o->kubeconfig = value; return 0;
	case 'x': o->context = value; return 0;
	case 'c': o->config.class = value; return 0;
	case 'd': o->config.is_default_class = true; return 0;
	case 'l': return http_listen_parse(value, 0, &o->listen, err);
	case 'u': o->cleans_up = true; return 0;
	case 'K': o->checks_only = true; return 0;
	case 'N':
		o->has_never = true;
		if (list_count(value) == 0 && !list_is_none(value))
			fputs(EGRESS_PROGRAM ": warning: --never is empty, so traffic to private addresses is translated too; "
			                     "if that is intended, write none\n",
			      stderr);
		return add_prefixes(o, value, err);
	default: return add_prefixes(o, value, err);
	}
}

// Prints a usage error, and returns false. `problem` is NULL if getopt has printed the problem already.
static bool refuse_usage(const char *problem, int *ret_status)
{
	if (problem != nullptr)
		fprintf(stderr, EGRESS_PROGRAM ": %s\n", problem);
	fputs("try `" EGRESS_PROGRAM " --help`\n", stderr);
	*ret_status = PROGRAM_EXIT_CONFIG;
	return false;
}

bool egress_options_parse(int argc, char **argv, struct egress_options *o, int *ret_status)
{
	struct error err;
	const char *values[countof(table)] = {};
	*o = (struct egress_options){ .config = { .class = KUBE_CLASS, .exempt = o->exempt } };
	for (int option, row = 0; (option = getopt_long(argc, argv, "", table, &row)) != -1;) {
		if (option == '?')
			return refuse_usage(nullptr, ret_status);
		if (option == 'h') {
			fputs(help, stdout);
			*ret_status = EXIT_SUCCESS;
			return false;
		}
		if (table[row].has_arg && option != 'N' && option != 'e' && option != 's') // the lists add up
			values[row] = program_take_value(EGRESS_PROGRAM, table[row].name, values[row], optarg);
		if (apply_option(o, option, optarg, &err) != 0) {
			(void)error_prefix(&err, "--%s: ", table[row].name);
			return refuse_usage(err.text, ret_status);
		}
	}
	if (optind < argc)
		return refuse_usage("too many arguments", ret_status);
	if (o->config.node == nullptr && !o->cleans_up)
		return refuse_usage("--node NAME is missing", ret_status);
	if (read_redirects(&o->redirects, &err) != 0)
		return refuse_usage(err.text, ret_status);
	if (!o->has_never && add_default_prefixes(o, &err) != 0)
		return refuse_usage(err.text, ret_status);
	return true;
}
