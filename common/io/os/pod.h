// What anantactl must know about programs that `ananta-kubernetes run` keeps running in pods, in place of systemd.
//
// Such a program runs while its configuration file exists, and restarts when that file changes. Three files lie beside
// it.
#pragma once

#include <stdlib.h>

#define POD_LOCK_SUFFIX ".lock" // locked while the program runs
#define POD_NEXT_SUFFIX ".next" // locked by a new pod that wants to take over
#define POD_COPY_SUFFIX ".merged" // the configuration with the pod's further fields

#define POD_SITE_MARK "cluster-site" // in /etc/ananta: the ID of the site that this node has last belonged to
#define POD_NODE_FILE "cluster-node" // beside it: {metadata: {labels}, guest}, for the pod of the mux

// All nodes share this operator. Its certificate is replaced daily, so its access tokens may outlast that.
#define POD_SITE_OPERATOR "kubernetes"
#define POD_SITE_TOKEN_DAYS 365

// Returns true if this process belongs to a site that runs in a Kubernetes cluster.
static inline bool pod_is_of_site(void)
{
	return getenv("ANANTA_SITE_POD") != nullptr;
}
