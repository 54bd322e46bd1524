// `ananta-kubernetes run` as a program of its own. A node runs four of them, and the libraries of the controller would
// cost each one 1.7 MB.
#include "manager/clients/kubernetes/pods/pods.h"

int main(int argc, char **argv)
{
	return kube_run_main(argc, argv);
}
