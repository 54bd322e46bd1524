// ananta-kubernetes site: makes its node a server of a site that runs in the cluster, and keeps it one.
//
// It does what an operator would do, with the same commands of anantactl. Each round reads everything afresh, takes one
// step (core/site/next_step.h), and looks after the whole site if this node's manager leads. A round can be killed at
// any point.
#pragma once

int kube_site_main(int argc, char **argv);
