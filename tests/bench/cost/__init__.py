"""The modules of tests/bench/machine-cost. services.py, packets.py and scaling.py are its three parts."""

import pathlib
import sys

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
sys.path += [str(REPOSITORY / folder) for folder in ("tests/lab", "deploy/lab")]
