// Formats the fields of a certificate without a buffer. The text lives until the end of the enclosing block
// (common/model/value_text.h).
#pragma once

#include "common/tls/certificate.h"

#define CERTIFICATE_TIME_TEXT(s) certificate_format_time(s, (char[CERTIFICATE_TIME_BYTES]){})
#define CERTIFICATE_DAY_TEXT(s) certificate_format_day(s, (char[CERTIFICATE_TIME_BYTES]){})
#define CERTIFICATE_NAME_TEXT(name) certificate_format_name(name, (char[CERTIFICATE_NAME_BYTES]){})
