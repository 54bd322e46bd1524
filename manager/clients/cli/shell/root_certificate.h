// Root's operator certificate on a server of `init` or `join`. No service may write it, so anantactl renews it itself
// once the machine's manager has got a new issuer or a renewed CA.
#pragma once

#include <stdbool.h>

#include "common/base/error.h"

// Does nothing for any other directory. True: it may have made a key, and `warning` is set if that has failed.
bool root_certificate_refresh(const char *tls_dir, struct error *warning);
