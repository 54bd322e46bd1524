// Warns of certificates that expire soon.
#pragma once

#include "manager/io/service.h"

// Raises the event that the certificate of `whose` expires in this many days.
void certificate_watch_tell(struct server *s, const char *whose, uint64_t days);

extern const struct service certificate_watch_hooks;
