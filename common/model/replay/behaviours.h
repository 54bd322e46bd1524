#pragma once

#include "common/model/objects/compatibility.h"

#define replay_has(store, behaviour) compatibility_has(store, behaviour)
