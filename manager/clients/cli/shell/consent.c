#include "manager/clients/cli/shell/consent.h"

#include <strings.h>
#include <unistd.h>

bool consent_can_ask(void)
{
	return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

enum status consent_ask(const struct options *o, const char *command, bool is_final)
{
	char answer[16] = "n";
	if (options_has(o, "--yes") || (!consent_can_ask() && !is_final))
		return STATUS_DONE;
	if (!consent_can_ask()) {
		cli_complain("%s: this cannot be undone; confirm it with --yes", command);
		return STATUS_USAGE;
	}
	fprintf(stderr, "Continue? %s ", is_final ? "[y/N]" : "[Y/n]");
	clearerr(stdin);
	if (fgets(answer, sizeof answer, stdin) != nullptr &&
	    (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0 || (answer[0] == '\n' && !is_final)))
		return STATUS_DONE;
	cli_complain("%s: nothing was changed", command);
	return STATUS_REFUSED;
}
