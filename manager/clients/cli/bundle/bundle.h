// anantactl report: one archive for a bug report.
//
// Each part is the output of a command, anantactl's own included, in a process of its own. So a part that hangs, crashes or grows too large costs only
// itself. No private key is ever copied.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Collects the report and writes the archive to `path`, or to a dated file name if `path` is NULL. A report with
// missing parts is a success.
enum status bundle_write(struct cli *cli, const char *path);
