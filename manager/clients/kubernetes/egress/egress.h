// `ananta-kubernetes egress`: runs on every node, and gives the connections of its pods their Service's address as their source.
#pragma once

// argv[0] is "egress". Returns the exit code.
int kube_egress_main(int argc, char **argv);
