"""Runs the benchmark on Debian's kernel, which has IPVS. The emulated machine's clock advances by 1 ns with each instruction."""

import dataclasses

import other_kernels

from . import cells

KERNEL = "6.1"
MODULES = ("nft_chain_nat", "nft_nat", "nft_hash", "nf_conntrack_netlink", "ip_vs", "ip_vs_rr")
UNITS = {"ns": "instructions", "us": "1,000 instructions", "ms a GB": "instructions a KB"}
TIMEOUT_S = 3 * 3600


def measure(arguments: list[str]) -> list[cells.Cell]:
    with other_kernels.boot(KERNEL, more_modules=MODULES) as guest:
        output = guest.run(other_kernels.inside("tests/bench/machine-cost", "--json", *arguments), timeout_s=TIMEOUT_S).stdout
    return [dataclasses.replace(cell, unit=UNITS[cell.unit]) for cell in cells.from_json(output.splitlines()[-1])]
