"""Finds or installs programs that Debian lacks. They come from conda-forge."""

import dataclasses
import fcntl
import os
import pathlib
import shutil
import threading

PROVIDING = threading.Lock()  # jobs share PATH and micromamba's cache


@dataclasses.dataclass
class Bundle:
    title: str
    cache: str  # below ~/.cache
    programs: list[str]
    packages: list[str]


VERSION = "1.34"
KUBERNETES = Bundle(f"Kubernetes {VERSION}", f"ananta-kubernetes/{VERSION}-helm",
                    ["etcd", "kube-apiserver", "kube-controller-manager", "kube-proxy", "kubectl", "helm"],
                    ["etcd=3", "kubernetes-helm=4", *(f"kubernetes-{part}={VERSION}" for part in ("server", "node", "client"))])
ACTIONLINT = Bundle("actionlint", "ananta-actionlint/1", ["actionlint"], ["actionlint=1"])
OAUTH2_PROXY = Bundle("oauth2-proxy", "ananta-oauth2-proxy/7", ["oauth2-proxy"], ["oauth2-proxy>=7.15,<8"])
# The provider is in no PATH, so a tofu of the machine's own does not prevent the installation.
OPENTOFU = Bundle("OpenTofu", "ananta-opentofu/1", ["tofu", "terraform-provider-restapi"], ["opentofu=1", "terraform-provider-restapi=3"])


def provide(schedule, suite, bundle):
    """Puts the programs into PATH. If it cannot, it reports the suite as skipped or failed, and returns False."""
    missing = [name for name in bundle.programs if shutil.which(name) is None]
    if not missing:
        return True
    prefix = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", bundle.cache)
    is_installed = (prefix / "complete").exists()
    if not is_installed and shutil.which("micromamba") is None:
        schedule.report.add("skip", suite, text=f"PATH has no {', '.join(missing)}, and no micromamba to install them from conda-forge", is_wanted=True)
        return False
    with PROVIDING:
        if not is_installed and not install(schedule, prefix, bundle):
            return False
        os.environ["PATH"] = f"{prefix}/bin:{os.environ['PATH']}"
    return True


def install(schedule, prefix, bundle):
    prefix.parent.mkdir(parents=True, exist_ok=True)
    with open(prefix.parent / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # all clones share the cache
        if not (prefix / "complete").exists():
            shutil.rmtree(prefix, ignore_errors=True)  # what an interrupted run has left
            if not schedule.make(bundle.title, ["micromamba", "create", "-y", "-p", prefix, "--override-channels", "-c", "conda-forge", *bundle.packages]):
                return False
            (prefix / "complete").touch()
    return True
