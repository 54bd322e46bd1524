// on-virtual-time COMMAND...: runs any dynamically linked program on the virtual clock
// (tests/support/virtual_time/virtual_time.h).
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(int argc, char **argv)
{
	if (argc > 1)
		execvp(argv[1], argv + 1);
	perror("on-virtual-time");
	return EXIT_FAILURE;
}
