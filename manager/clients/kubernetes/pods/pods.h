// Small jobs of the Helm chart's pods.
#pragma once

// ananta-kubernetes run: keeps a program running in a container, as common/io/os/pod.h describes.
int kube_run_main(int argc, char **argv);
// The same, in the small program of run_main.c if that is installed.
int kube_run_exec(int argc, char **argv);

// ananta-kubernetes uninstall: the hooks of `helm uninstall`.
int kube_uninstall_main(int argc, char **argv);
