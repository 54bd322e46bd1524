"""Prometheus's promtool, of Debian's package: the tool alone, since the package would start a server with each boot."""

import json
import os
import shutil
import subprocess
import tempfile

REPOSITORY = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
RULES = os.path.join(REPOSITORY, "deploy/prometheus/ananta.rules.yml")
KEPT = os.path.join(REPOSITORY, "build", "tools", "promtool")
GO_RUNTIME = {"GOGC": "800", "GOMAXPROCS": "1"}  # by default, the garbage collector takes a third of the time


def call(*argv, **more):
    return subprocess.run(argv, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", **more)


def download(directory):
    """Debian 13 has a package for the tool alone. Debian 12 ships it with the server."""
    has_own = "Filename:" in call("apt-cache", "show", "promtool").stdout
    return call("apt-get", "download", "promtool" if has_own else "prometheus", cwd=directory)


def fetch():
    with tempfile.TemporaryDirectory() as directory:
        done = download(directory)
        if done.returncode != 0:  # what apt knows may be old
            subprocess.run([f"{REPOSITORY}/deploy/install-deps", "--update"], check=False)
            done = download(directory)
        packages = [name for name in os.listdir(directory) if name.endswith(".deb")]
        if done.returncode != 0 or not packages:
            raise SystemExit(f"there is no promtool, and apt does not give it:\n{done.stdout}")
        unpacked = call("dpkg-deb", "--extract", packages[0], "x", cwd=directory)
        if unpacked.returncode != 0:
            raise SystemExit(unpacked.stdout)
        os.makedirs(os.path.dirname(KEPT), exist_ok=True)
        shutil.copy2(os.path.join(directory, "x", "usr", "bin", "promtool"), f"{KEPT}.{os.getpid()}")
        os.replace(f"{KEPT}.{os.getpid()}", KEPT)


def path():
    installed = shutil.which("promtool")
    if installed is None and not os.path.exists(KEPT):
        fetch()
    return installed or KEPT


def run(*argv):
    """What it says is wrong; "": nothing."""
    done = call(path(), *argv, env={**os.environ, **GO_RUNTIME})
    return "" if done.returncode == 0 else done.stdout


def compare_alerts(metrics, alerts, rules=RULES):
    """Runs the rules on the output of `anantactl metrics`, held for 20 minutes. Says how the alerts differ from these names; "": they do not."""
    samples = (line.rpartition(" ") for line in metrics.splitlines() if not line.startswith("#"))
    firing = {"expr": 'group by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "20m",
              "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in alerts]}
    test = {"interval": "1m", "input_series": [{"series": series, "values": f"{float(value):f}+0x20"} for series, _, value in samples],
            "promql_expr_test": [firing]}
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".json") as file:
        json.dump({"rule_files": [rules], "tests": [test]}, file)
        file.flush()
        return run("test", "rules", file.name)
