#include "manager/core/query/vip_census.h"
