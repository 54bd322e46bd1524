// anantactl host drain|undrain, and the state that `host evacuate` leaves.
#pragma once

#include "manager/cli/shell/command.h"

enum status drain_host(struct cli *cli, const char *host);
enum status undrain_host(struct cli *cli, const char *host);

// The host and its DIPs, into cli->state. Refuses a host that is not known.
NODISCARD enum status host_drain_fetch(struct cli *cli, const char *host);

// After host_drain_fetch. A drained host stays drained, and a cluster that is not finalized keeps no such state.
NODISCARD enum status host_drain_note_evacuation(struct cli *cli, const char *host);
