// The options that give a BGP password, to a machine or to a router.
#pragma once

#include "manager/clients/cli/shell/options.h"
#include "manager/config/bgp_password.h"

// clang-format off
#define OPTIONS_BGP_PASSWORD \
	OPTION("--password-file", "FILE", VALUE_TEXT, \
	       "a file with the BGP password, or \"-\" for standard input. By default the site's password"), \
	OPTION("--password", "TEXT", VALUE_TEXT, "the BGP password itself, which the process list then shows"), \
	FLAG("--no-password", "use no BGP password, so any machine of the rack can announce routes")
// clang-format on

// Reads the password, if one of the options is given. The message of ERR_INVALID begins with the option, and never
// quotes the password.
NODISCARD int password_options_read(const struct options *o, char ret_password[BGP_PASSWORD_BYTES], struct error *err);
