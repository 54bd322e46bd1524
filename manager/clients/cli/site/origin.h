// Which machine the site's files were made on. A clone has the same files, but another MAC address.
#pragma once

#include "manager/clients/cli/site/inputs.h"

enum site_origin origin_read(void);

// Notes the MAC address of this interface. An interface without one leaves no file.
NODISCARD int origin_write(const char *interface, struct error *err);
