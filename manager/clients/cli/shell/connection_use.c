#include "manager/clients/cli/shell/connection_use.h"

#include <stdatomic.h>

static atomic_bool is_read[CONNECTION_OPTIONS];

void connection_use_note(enum connection_option option)
{
	is_read[option] = true;
}

bool connection_use_has(enum connection_option option)
{
	return is_read[option];
}
