#include "manager/core/health/foreign_nodes.h"

#include "common/base/text.h"

struct waiting_node {
	char name[NAME_BYTES];
	bool is_registered;
	uint32_t first_s;
	uint32_t last_s;
};

void foreign_nodes_fini(struct foreign_nodes *f)
{
	name_table_fini(&f->waiting[0]);
	name_table_fini(&f->waiting[1]);
	*f = (struct foreign_nodes){};
}

uint32_t foreign_nodes_count(const struct foreign_nodes *f)
{
	return f->waiting[0].n + f->waiting[1].n;
}

bool foreign_nodes_has(const struct foreign_nodes *f, bool is_mux, const char *name)
{
	return name_table_lookup(&f->waiting[is_mux], name) != nullptr;
}

// A stray node may be the first to find a new leader, so at first the registered nodes count as present.
bool foreign_nodes_need_restore(const struct foreign_nodes *f, struct own_nodes own)
{
	const uint32_t n = foreign_nodes_count(f);
	return n > own.n_subscribed && (f->now_s >= FOREIGN_SETTLE_S || n + f->n_registered > own.n_registered);
}

bool foreign_nodes_on_attempt(struct foreign_nodes *f, const struct foreign_attempt *a, struct own_nodes own)
{
	const uint32_t n_before = foreign_nodes_count(f);
	struct waiting_node *node = name_table_insert(&f->waiting[a->is_mux], a->name, sizeof *node);
	if (node == nullptr)
		return false;
	if (foreign_nodes_count(f) > n_before)
		node->first_s = f->now_s;
	node->last_s = f->now_s;
	f->n_registered = f->n_registered - node->is_registered + a->is_registered;
	node->is_registered = a->is_registered;
	if (foreign_nodes_need_restore(f, own))
		f->served_s = 0;
	return f->served_s >= FOREIGN_SETTLE_S && f->now_s - node->first_s >= FOREIGN_WAIT_S;
}

void foreign_nodes_remove(struct foreign_nodes *f, bool is_mux, const char *name)
{
	struct waiting_node *node = name_table_lookup(&f->waiting[is_mux], name);
	if (node == nullptr)
		return;
	f->n_registered -= node->is_registered;
	name_table_remove(&f->waiting[is_mux], node);
}

void foreign_nodes_step(struct foreign_nodes *f, struct own_nodes own)
{
	f->now_s++;
	f->served_s += own.has_vips && own.n_subscribed > 0 && foreign_nodes_count(f) == 0;
	for (int role = 0; role < 2; role++)
		for (uint32_t i = f->waiting[role].n; i-- > 0;) {
			const struct waiting_node *node = f->waiting[role].items[i];
			if (f->now_s - node->last_s >= FOREIGN_FORGET_S)
				foreign_nodes_remove(f, role == 1, node->name);
		}
}
