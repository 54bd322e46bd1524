// A state file as a program has left it.
#pragma once

#include "common/io/node/store_file.h"

static inline int test_save_store(const struct state_dir *dir, const struct store *store,
                                  const struct snat_image *leases, struct error *err)
{
	struct state_snapshot all = { .version = store->version, .snat = *leases }; // borrowed
	int code = store_get_all(store, &all.objects);
	if (code == 0)
		code = store_file_write(dir, &all, err);
	change_list_fini(&all.objects);
	return code;
}
