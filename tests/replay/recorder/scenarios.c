#include "tests/replay/recorder/scenarios.h"

void record_scenarios()
{
}
