// The versions of the replicated state and of the messages, by which the programs of two releases run side by side.
//
// A program knows the schemas from SCHEMA_OLDEST to SCHEMA_KNOWN. The site is at one of them, and its managers write
// nothing that a later one has brought. So each manager can be replaced by the next release, and by the previous one
// again. When all are new, `anantactl cluster finalize` raises the site to the schema that they know, which ends the
// rollback. A new site begins at the schema that all of its managers know (manager/io/formation.h).
//
// A leader raises an older site to SCHEMA_OLDEST before it serves. So only the replay of a stored log knows the schemas
// before it (common/model/replay).
//
// A release adds at most one schema. It needs one if an older program would misunderstand the new one, as with a new
// kind of object, or a command that has another effect. A field that older programs may ignore needs none, because
// objects keep it for those that know it (common/wire/pb_unknown.h).
#pragma once

#include <stdint.h>

#include "common/base/error.h"

// The counters by which a manager reports the schema that it knows, and the leader that of all connected nodes.
#define SCHEMA_COUNTER "schema_known"
#define SCHEMA_NODES_COUNTER "schema_known_by_nodes"

#define SCHEMA_OLDEST 16
#define SCHEMA_OLDEST_RELEASE "0.7.0" // the first release that knows it
#define SCHEMA_EXPLICIT 17 // of 0.8.0: a site's inherited values are ordinary settings (objects/inherited.h)
#define SCHEMA_OWNER_REPORTS 17 // an earlier owner stays until its agent reports (objects/owner_report.h)
#define SCHEMA_CLOSED_VMS 17 // a tenant's VM begins closed, and a NIC has one policy (manager/core/state/nic_rules.h)
#define SCHEMA_GUARANTEES 17 // each tenant has a share of what the managers hand out (manager/core/state/guarantee.h)
#define SCHEMA_VM_LISTS 17 // a VM has an origin, and a plain one may leave its address open (objects/vm_origin.h)

#ifndef SCHEMA_KNOWN // tests build managers that know less or more
#define SCHEMA_KNOWN 17
#endif

// Refuses a program that knows less than SCHEMA_OLDEST. Returns ERR_VERSION, with a sentence that names the program,
// such as "mux mux1", its version, and both ways to upgrade. `version` is "" if the program has not named it.
int schema_refuse_old(struct error *err, const char *program, const char *version);
