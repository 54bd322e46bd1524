#include "common/base/error.h"
