"""Only the replay knows old schemas: finds other code that includes common/model/replay, names a schema before SCHEMA_OLDEST, or reads
the release that a site behaves as. It also holds the replay to one spelling, which tests/replay/flip relies on.
"""

import re
from collections.abc import Iterator

FOLDER = "common/model/replay/"
NAMES = FOLDER + "old_schemas.h"
BEHAVIOURS = "common/model/objects/behaviours.h"
# The code that `cluster_state_apply` and a restore reach, and the readers of stored entries and snapshots.
REPLAY = (
    *(f"manager/core/{folder}/" for folder in ("access", "joining", "machines", "networks", "pools", "snat", "state", "tags", "trust")),
    *(f"common/model/{name}.c" for name in ("event_object", "vip", "objects/behaviours", "objects/inherited",
                                            "objects/site_size", "objects/spreading", "objects/store")),
    FOLDER, BEHAVIOURS, "common/wire/changes.c", "common/wire/pb_model.c", "manager/io/machine.c",
)
# These lie among the replay, but run only while a leader serves.
SERVING = tuple(f"manager/core/{name}.c" for name in (
    "machines/drained_server", "snat/snat_view", "state/audiences", "state/dirty_vips", "state/precheck", "state/rules_schema"))
# They declare the stored fields.
DECLARERS = ("common/model/fields.c", "common/model/settings.h", "common/model/objects/object.c", "common/model/objects/object.h")
RELEASE_FIELD = re.compile(r"\b(began_with|behaves_as)\b|(\.|->)compatibility\b")
NUMBERED = re.compile(r"schema\w* *[<>]=? *[1-9]\d*\b")


def is_replay(path: str) -> bool:
    is_shared_header = path.endswith(".h") and not path.endswith("_parts.h") and path not in (NAMES, BEHAVIOURS)
    return path.startswith(REPLAY) and path not in SERVING and not is_shared_header


def breaches(sources: dict[str, str]) -> Iterator[str]:
    names = "|".join(re.findall(r"^\t(SCHEMA_\w+) = ", sources[NAMES], re.MULTILINE))
    old_name = re.compile(rf"\b({names})\b|#include \"({FOLDER}|{BEHAVIOURS})")
    compared = re.compile(rf"[<>=]= *({names})\b|[<>] *({names})\b|\b({names}) *[<>]")
    for path, code in sources.items():
        replays = is_replay(path)
        for number, line in enumerate(code.splitlines(), 1):
            if NUMBERED.search(line.partition("//")[0]):
                yield f"{path}:{number}: compares a schema with a number; use its name"
            elif replays and compared.search(line):
                yield f"{path}:{number}: compares with an old schema; use replays_before"
            elif not replays and (old_name.search(line) or (path not in DECLARERS and RELEASE_FIELD.search(line))):
                yield f"{path}:{number}: only the replay may know a schema before SCHEMA_OLDEST, or a site's release"
