// Starts and stops for programs that do not know SCHEMA_OWNERS.
#pragma once

#include "common/model/objects/object.h"

// Turns a VM's start into a plain attachment, and its stop into a deletion.
static inline void change_make_plain(struct change *c)
{
	c->is_delete = c->dip.move.step == MOVE_STOP;
	c->dip.move = (struct dip_move){ 0 };
}
