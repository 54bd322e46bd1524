// Lists the machine's listening TCP sockets and unconnected UDP sockets, by sock_diag(7). Threads: as netlink.h.
#pragma once

#include "common/model/routes/takeover.h"

// The items are for memory_free, also after a failure. ERR_IO, ERR_NO_MEMORY.
NODISCARD int netlink_list_listeners(struct listeners *ret_listeners, struct error *err);
