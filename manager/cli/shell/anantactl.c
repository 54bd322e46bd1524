// anantactl: the operator's command line.
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "common/io/log.h"
#include "manager/cli/shell/completion.h"
#include "manager/cli/shell/dispatch.h"

// The program is built for x86-64-v3, and many VMs are set up with less. This runs before any instruction that they lack.
__attribute__((constructor, target("arch=x86-64"))) static void check_cpu(void)
{
	__builtin_cpu_init();
	if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi2") && __builtin_cpu_supports("fma"))
		return;
	fputs("anantactl: Ananta needs an x86-64-v3 CPU (AVX2, BMI2, FMA). In a VM, set the CPU type to \"host\"\n",
	      stderr);
	_exit(STATUS_USAGE);
}

int main(int argc, char **argv)
{
	struct options options;
	struct error err = { 0 };
	signal(SIGPIPE, SIG_IGN);
	log_set_level(LOG_ERROR); // what goes wrong is said in one sentence at the end
	if (argc > 1 && strcmp(argv[1], COMPLETION_COMMAND) == 0) {
		completion_print(argc - 2, argv + 2);
		return STATUS_DONE;
	}
	if (options_parse(argc - 1, argv + 1, &options, &err) != 0) {
		cli_complain("%s; try `anantactl --help`", err.text);
		return STATUS_USAGE;
	}
	if (options.warning[0] != '\0')
		cli_complain("warning: %s", options.warning);
	return (int)dispatch_run(&options);
}
