#pragma once

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/io/os/program.h"

// Answers --help or a wrong command line, and returns the exit status.
static inline int kube_print_usage(int argc, char **argv, const char *usage)
{
	const bool is_asked = argc == 2 && strcmp(argv[1], "--help") == 0;
	fputs(usage, is_asked ? stdout : stderr);
	return is_asked ? EXIT_SUCCESS : PROGRAM_EXIT_CONFIG;
}
