// The promises of a pair. They look only at the events, the clients and the output of `status`.
#pragma once

// Call it when the site has settled. It reports each violation to report.h.
void invariants_check(void);
