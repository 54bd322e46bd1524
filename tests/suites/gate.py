"""The gate: the tests that .ci/run runs. They are the same for every commit, and must fit into 20 minutes on two cores with empty caches.

The gate has all of a plain tests/run, the tests of the README's promises, and those that this file adds. The release check runs the rest.
A name here has the form of tests/readme-promises.txt, so its start is enough.
"""

import functools
import pathlib
import unittest

from suites import unit
from suites.processes import REPOSITORY

# Of these suites, the gate has only the README's promises and the tests that are listed.
ONLY = {
    "lab-lengthy": ("lab test_failures.test_a_download_survives_the_restart_of_its_agent",),
    "lab-sharp": (
        "lab test_failures.",
        "lab test_leaf_spine.",
        "lab test_noticing.test_a_host_that_is_gone",
        "lab test_noticing.test_a_mux_that_is_killed",
        "lab test_noticing.test_a_service_that_dies",
        "lab test_noticing.test_draining_a_mux",
    ),
    "kubernetes": ("kubernetes test_manifests.", "kubernetes test_released.", "kubernetes test_services.", "kubernetes test_values."),
    "console-lab": (
        "console test_console.test_diffs_rates_and_json",
        "console test_console.test_each_form_works",
        "console test_console.test_it_publishes_two_vms",
    ),
}
# Of these, it has all tests but those that are listed, and those that need a build of the last release.
ALL_BUT = {
    "lab-ci": (
        "lab test_as_is.",
        "lab test_connection_list.",
        "lab test_filtered_site.",
        "lab test_guests.",
        "lab test_keepalived.test_a_haproxy",
        "lab test_lockout.",
        "lab test_machines.",
        "lab test_merging_nic.",
        "lab test_network_guests.",
        "lab test_network_routes.",
        "lab test_released.test_saved_states_of_0_2_0",
        "lab test_released.test_saved_states_of_0_3_0",
        "lab test_released.test_saved_states_of_0_4_0",
        "lab test_released.test_saved_states_of_0_5_0",
        "lab test_released.test_saved_states_of_0_6_0",
        "lab test_server_networks.",
        "lab test_shared_addresses.",
        "lab test_sharing.",
        "lab test_snat_as_is.",
        "lab test_uplink_proof.",
        "lab test_withdrawal.",
    ),
}
UPGRADE = "lab test_previous_release.test_an_upgrade_a_rollback_and_a_final_upgrade"  # the one test for which it builds that release
LENGTHY_PROGRAMS = {*unit.KERNEL_TWINS, "test-api-vips", "test-manager-cli-names", "test-manager-upgrade"}  # of unit.LENGTHY
# The broadest of the quick tests of the cores and the parsers. All fuzz targets run with sanitizers, too.
SANITIZED_PROGRAMS = {f"test-{name}" for name in """
    base json-reader values model model-network wire-txn wire-known-bytes tls packet packet6 packet-answers fragments fragments6 segments nd
    golden-mux mux-pipeline mux-pipeline6 mux-gate-burst mux-pins cache-mux
    golden-agent agent-config agent-inbound agent-outbound agent-snat agent-snat-paths agent-chained agent-fragmented agent-ip6 agent-members
    agent-moves agent-probes agent-tcp cache-agent cache-agent-punts filter-redirects
    manager-state manager-generations manager-rights manager-marks manager-moves manager-vip-json
    manager-site-plan api-access-rules kubernetes-decode kubernetes-mapping kubernetes-sync
""".split()}
ASAN_PRESET = "asan-quick"
ARGUMENTS = {"bench": ["--main"]}  # for suites that are one command
# The suites of which the release check must run the rest. The gate runs the doors without sanitizers.
IN_PART = {*ONLY, *ALL_BUT, *ARGUMENTS, "pure", "virtual", "sim-rest", "doors"}


def read_promises() -> dict[str, list[str]]:
    """The tests of each quotation in tests/readme-promises.txt."""
    promises: dict[str, list[str]] = {}
    for line in pathlib.Path(REPOSITORY, "tests", "readme-promises.txt").read_text(encoding="utf-8").splitlines():
        if line.startswith(" "):
            promises[next(reversed(promises))].append(line.strip())
        elif line and not line.startswith("#"):
            promises[line] = []
    return promises


@functools.cache
def promised_tests() -> tuple[str, ...]:
    return tuple(test for tests in read_promises().values() for test in tests)


def name_of(test: unittest.TestCase) -> str:
    folder, _, module = type(test).__module__.rpartition(".")
    return f"{folder or 'lab'} {module}.{test.id().rpartition('.')[2]}"


def version_of(test: unittest.TestCase) -> str:
    """The release whose programs a test of tests/lab needs, or ""."""
    return getattr(test, "version", "")


def has_lab_test(suite: str, test: unittest.TestCase) -> bool:
    name = name_of(test)
    if name.startswith((*promised_tests(), UPGRADE)):
        return True
    if suite in ONLY:
        return name.startswith(ONLY[suite])
    if suite in ALL_BUT:
        return not name.startswith(ALL_BUT[suite]) and not version_of(test)
    return True


def has_program(program: str) -> bool:
    return program not in unit.LENGTHY or program in LENGTHY_PROGRAMS or f"program {program}" in promised_tests()


def has_simulation(suite: str, options: list[str]) -> bool:
    return suite != "sim-rest" or f"sim {' '.join(options)}".startswith(promised_tests())
