// Small jobs of the Helm chart's pods.
#pragma once

// Runs `ananta-kubernetes run`, which keeps a program running in a container, as common/io/os/pod.h describes.
int kube_run_main(int argc, char **argv);
// Replaces this process by the small program of run_main.c if that is installed, and otherwise calls kube_run_main.
int kube_run_exec(int argc, char **argv);

// Runs `ananta-kubernetes uninstall`, which implements the hooks of `helm uninstall`.
int kube_uninstall_main(int argc, char **argv);
