"""Data that a release has left, opened by the programs as they are now: they must answer what that release did.

    backup.ananta     anantactl cluster backup
    data.tar.xz       log/            data_dir of one of three managers, with a Raft log alone
                      snapshot/       the same with a Raft snapshot, and the log behind it
                      export/         anantactl export
                      agent/, mux/    state_dir of an agent and of a mux (tests/lab/test_released.py)
                      boot-state      since 0.6.0: that agent's file for a boot without a leader
                      answers/        what the managers of that release answered about log, snapshot and backup
                      tokens/         another cluster, and the secrets of its tokens (tokens.py)
"""

import contextlib
import json
import os
import tarfile
import tempfile
import time

import answers
import commands
import managers

PARTS = ("log", "snapshot", "export", "agent", "boot-state", "mux", "answers", "tokens")
ANSWERED = ("log", "snapshot", "backup")
SETTLE_S = 30
# The site of 0.1.0 has set none of these, so it inherits them from that release.
INHERITED = {"0.1.0": {"walls.infrastructure": "open", "walls.dips": "open", "security.ownership": "open", "security.ip6_hash": "plain",
                       "walls.link_local": "open", "walls.other_addresses": "open", "mux.spread": "off", "hosts.graceful_restart": "off"}}


def of_nobody(member):
    """As it goes into the archive."""
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


@contextlib.contextmanager
def unpacked(release):
    with tempfile.TemporaryDirectory() as directory:
        with tarfile.open(f"{release}/data.tar.xz") as archive:
            archive.extraction_filter = getattr(tarfile, "data_filter", None)  # the Python of Debian 12 has none
            archive.extractall(directory)
        yield directory


@contextlib.contextmanager
def managers_on(binaries, log=None):
    """Running, on a copy of this log or without one."""
    with tempfile.TemporaryDirectory() as directory, managers.Managers(binaries, directory, log) as cluster:
        yield cluster


@contextlib.contextmanager
def managers_with(binaries, release, directory, name):
    """Running, with the data that the answers of this name are about."""
    with managers_on(binaries, None if name == "backup" else f"{directory}/{name}") as cluster:
        if name == "backup":
            cluster.anantactl("cluster", "restore", f"{release}/backup.ananta", "--old-certificates", "keep")
        yield cluster


def differences(cluster, was):
    """What managers answer otherwise, also when they have done what was due: a new leader tidies up histories that are out of date."""
    deadline = time.monotonic() + SETTLE_S
    while True:
        found = list(answers.compare(was, answers.ask(cluster, was)))
        if not found or time.monotonic() > deadline:
            return found


def run_lines(cluster, path, release, directory):
    """Runs the command lines of a file, and says which end with another exit code than it has."""
    for code, line in commands.read(path):
        done = cluster.run(*line.replace("CONFIG", f"{release}/config").replace("DATA", directory).split()[1:])
        if done.returncode != code:
            yield f"{line}: exit code {done.returncode}, and was {code}: {done.stderr.strip()}"


def exit_codes(binaries, release):
    """Yields the lines of answered.txt that end otherwise."""
    managers.make_network()
    with unpacked(release) as directory, managers_on(binaries, f"{directory}/log") as cluster:
        yield from run_lines(cluster, f"{release}/answered.txt", release, directory)


def inherited_values(cluster, release):
    """Yields the inherited values that a finalized site does not have as explicit settings."""
    settings = cluster.ask("settings", "show")
    for name, value in INHERITED.get(os.path.basename(release), {}).items():
        group, key = name.split(".")
        if settings.get(group, {}).get(key) != value:
            yield f"{name}: is {settings.get(group, {}).get(key)}, and should be {value}"


def export_changes(cluster, directory):
    """The release's export describes its log, so applying it changes nothing."""
    done = cluster.run("apply", "-f", f"{directory}/export", "--prune", "--dry-run")
    if done.returncode != 0:
        yield f"applying the export: exit code {done.returncode}: {done.stdout.strip()}{done.stderr.strip()}"


def problems_of(cluster, release, directory, name):
    with open(f"{directory}/answers/{name}.json", encoding="utf-8") as file:
        was = answers.without_retired(json.load(file))
    yield from differences(cluster, was)
    if name == "log":
        yield from export_changes(cluster, directory)

    cluster.anantactl("cluster", "finalize")
    found = list(inherited_values(cluster, release))
    if name == "log":  # the other two hold nearly the same state
        was.pop("settings history", None)  # the inherited values are a new version
        found += [*differences(cluster, was), *export_changes(cluster, directory)]
    yield from (f"after finalize: {problem}" for problem in found)


def problems(binaries, release):
    managers.make_network()
    with unpacked(release) as directory:
        for name in ANSWERED:
            try:
                with managers_with(binaries, release, directory, name) as cluster:
                    found = list(problems_of(cluster, release, directory, name))
            except AssertionError as error:
                found = [str(error)]
            yield from (f"{name}: {problem}" for problem in found)
