// Root's operator certificate on a server of `init` or `join`. No service may write it, so anantactl renews it itself
// once the machine's manager has got a new issuer or a renewed CA.
#pragma once

#include "common/base/error.h"

// Reissues root's certificate if its ca.crt differs from the manager's. It does nothing if `tls_dir` is any other
// directory than root's. Returns true if it may have made a key, and sets `warning` if the renewal has failed.
bool root_certificate_refresh(const char *tls_dir, struct error *warning);
