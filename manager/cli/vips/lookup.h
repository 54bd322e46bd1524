// Finds the pool and the backends that a command line names, or leaves out.
#pragma once

#include "manager/cli/shell/command.h"

// Adds all pools to cli->state.
NODISCARD int lookup_fetch_pools(struct cli *cli, struct error *err);

// Without a name it is the only pool, or the one called "default". ERR_NOT_FOUND.
NODISCARD int lookup_pool(const struct store *state, const char *name, const struct pool **ret_pool, struct error *err);

// Where the backends are looked for.
struct backend_scope {
	const struct store *state;
	const struct network *network; // NULL: anywhere
	const char *tenant; // those of other tenants do not count; NULL: all do
};

// Counts the DIPs of a family that bear the name. A server's own DIP bears that of its host.
uint32_t lookup_count_named(struct backend_scope in, const char *name, bool is_v4, struct ip_addr *ret_addr);

// Gives a named backend its address. If the name is "", it checks that the address exists. ERR_NOT_FOUND, ERR_CONFLICT.
NODISCARD int lookup_backend(struct backend_scope in, const char *name, struct ip_addr *addr, bool is_v4,
                             struct error *err);

// The same among the backends that this VIP can use, which need not exist yet. It replaces cli->state.
NODISCARD int lookup_backend_of_vip(struct cli *cli, const struct ip_addr *vip, const char *name,
                                    struct ip_addr *ret_dip, struct error *err);
