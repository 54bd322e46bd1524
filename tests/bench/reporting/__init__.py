"""The modules of tests/bench/report."""
