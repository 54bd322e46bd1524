// The option that names the addresses and domains for which a new CA is valid.
#pragma once

#include "common/base/text.h"
#include "common/tls/name_constraints.h"
#include "manager/clients/cli/shell/options.h"

// clang-format off
#define OPTION_CA_NAMES \
	OPTION("--ca-names", "LIST", VALUE_TEXT, \
	       "further domains and public prefixes of gateways, for which a new CA is valid", .is_list = true)
// clang-format on

// Writes the constraints of a new CA: the private addresses, and the option's names. Fails with ERR_INVALID.
static inline int ca_names_read(const struct options *o, char ret_constraints[NAME_CONSTRAINTS_BYTES],
                                struct error *err)
{
	text_copy(ret_constraints, NAME_CONSTRAINTS_BYTES, NAME_CONSTRAINTS_PRIVATE);
	if (name_constraints_extend(ret_constraints, options_get(o, "--ca-names"), err) != 0)
		return error_prefix(err, "--ca-names: ");
	return 0;
}
