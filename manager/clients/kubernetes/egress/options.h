// The command line of `ananta-kubernetes egress`.
#pragma once

#include "manager/clients/kubernetes/core/egress/redirects.h"
#include "manager/clients/kubernetes/monitor/monitor.h"

#define EGRESS_PROGRAM "ananta-kubernetes egress"
#define EGRESS_EXEMPT_MAX 256

struct egress_options { // must not move: `config` points into it
	struct egress_config config;
	struct ip_prefix exempt[EGRESS_EXEMPT_MAX];
	bool has_never;
	const char *kubeconfig;
	const char *context;
	struct http_listen listen;
	uint32_t n_namespaces; // 0: all
	const char *namespaces[KUBE_EGRESS_NAMESPACES_MAX];
	struct egress_redirects redirects;
	bool checks_only;
	bool cleans_up;
};

// Parses the command line, and returns true if the program should go on. Otherwise it has printed the help or an error,
// and the program ends with *ret_status.
bool egress_options_parse(int argc, char **argv, struct egress_options *o, int *ret_status);
