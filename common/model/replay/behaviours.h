#pragma once

#include "common/model/objects/compatibility.h"

#define replay_has(store, behaviour) compatibility_has(store, behaviour)

static inline const char *replay_name_release(uint8_t setting)
{
	if (setting == COMPATIBILITY_DEFAULT)
		return "default";
	return setting == COMPATIBILITY_CURRENT ? "current" : releases[release_of_setting(setting)].name;
}
