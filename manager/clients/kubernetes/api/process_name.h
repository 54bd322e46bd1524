// A name that no other live process has, but that a restarted process gets again.
//
// It derives from the kernel's boot id, the network namespace, and the first free one of a row of abstract sockets there. The kernel frees
// that socket only when the process has ended. Where any of this is unavailable, the name is random.
#pragma once

#define KUBE_PROCESS_NAME_BYTES 256

struct kube_process_name {
	char text[KUBE_PROCESS_NAME_BYTES]; // PREFIX_SUFFIX
	int fd;
};

// Reserves a name that is unique among the processes with the same `scope`. A `prefix` of NULL or "" means the host's
// name.
void kube_process_name_init(struct kube_process_name *name, const char *prefix, const char *scope);
void kube_process_name_fini(struct kube_process_name *name);
