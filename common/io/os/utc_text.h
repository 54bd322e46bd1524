// Formats a time without a buffer. The text lives until the end of the enclosing block (common/model/value_text.h).
#pragma once

#include "common/io/os/utc.h"

#define UTC_TEXT(ms) utc_format(ms, (char[UTC_TEXT_BYTES]){})
