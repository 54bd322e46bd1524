"""The modules of tests/bench/port-cost."""

import os
import pathlib

from cost import REPOSITORY

PROGRAMS = pathlib.Path(os.environ.get("ANANTA_BIN") or REPOSITORY / "build/release/bin").resolve()
DRIVER = PROGRAMS / "port-cost-driver"
