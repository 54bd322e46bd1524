// `ananta-kubernetes egress`: runs on every node, and gives the connections of its pods their Service's address as their source.
#pragma once

// Runs `ananta-kubernetes egress`, and returns the exit code. argv[0] is "egress".
int kube_egress_main(int argc, char **argv);
