#pragma once

#include "manager/cli/changes/change_report.h"
