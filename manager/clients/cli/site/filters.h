// Tests whether the network lets tunnels and direct replies pass, once a server has joined. Nothing here fails the
// join, because a site also works without them.
#pragma once

#include "manager/clients/cli/site/site.h"

struct filter_findings { // sentences; NULL: there is nothing to say
	const char *tunnels;
	const char *replies;
	const char *doubt; // why the test proves nothing
};

struct filter_findings filters_test(const struct site *s);
