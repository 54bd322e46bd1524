// anantactl: the operator's command line.
#include <jansson.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/io/os/log.h"
#include "manager/clients/cli/shell/completion.h"
#include "manager/clients/cli/shell/dispatch.h"

#ifdef __x86_64__
// QEMU's default CPU lacks x86-64-v2, for which the program is built. This runs before any such instruction.
__attribute__((constructor, target("arch=x86-64"))) static void check_cpu(void)
{
	__builtin_cpu_init();
	if (__builtin_cpu_supports("sse4.2") && __builtin_cpu_supports("ssse3") && __builtin_cpu_supports("popcnt"))
		return;
	fputs("anantactl: Ananta needs an x86-64-v2 CPU (SSE 4.2, POPCNT). In a VM, set the CPU type to \"host\"\n",
	      stderr);
	_exit(STATUS_USAGE);
}
#endif

// Allocates for jansson. Most callers ignore its failures, so an export or a report would silently lack a part.
static void *allocate_or_exit(size_t n_bytes)
{
	void *p = malloc(n_bytes);
	if (p == nullptr) {
		fputs("anantactl: out of memory\n", stderr);
		_exit(STATUS_REFUSED);
	}
	return p;
}

int main(int argc, char **argv)
{
	struct options options;
	struct error err = { 0 };
	signal(SIGPIPE, SIG_IGN);
	json_set_alloc_funcs(allocate_or_exit, free);
	log_set_level(LOG_ERROR); // what goes wrong is said in one sentence at the end
	if (argc > 1 && strcmp(argv[1], COMPLETION_COMMAND) == 0) {
		completion_print(argc - 2, argv + 2);
		return STATUS_DONE;
	}
	if (options_parse(dispatch_table, argc - 1, argv + 1, &options, &err) != 0)
		return (int)dispatch_refuse(&options, &err);
	return (int)dispatch_run(&options);
}
