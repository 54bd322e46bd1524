"""Released files that people write: config/ has documents with every field that a program reads, config/least/ the same with those alone that it needs.

"mux-device.json" is a document of the kind "mux": a second one has what excludes something of the first.
"""

import bisect
import concurrent.futures
import copy
import filecmp
import glob
import json
import os
import re
import subprocess
import tempfile

import commands

PROGRAMS = {"manager": "ananta-manager", "mux": "ananta-mux", "agent": "ananta-agent", "vip": "anantactl", "settings": "anantactl", "group": "anantactl",
            "network": "anantactl", "pool": "anantactl", "apply": "anantactl", "gateway": "ananta-gateway", "kubernetes": "ananta-kubernetes"}

# At the top, these would make a document one of another kind.
KINDS_KEYS = {"vip", "vips", "group", "groups", "rules", "settings", "network", "networks", "subnets"}
# Fields that a program reads, and that no document needs to have.
NOT_RECORDED = {*(("settings", key) for key in ("endpoints", "status", "tenant", "private", "addresses")),  # these make it a document of another kind
                *(("network", key) for key in ("endpoints", "status", "private", "snat", "vm")),
                *(("pool", key) for key in ("name", "status", "private", "tenant")),
                ("kubernetes", "join")}  # it names a Secret, so tokens.py checks it


class Reader:
    """Has documents read by the programs."""

    def __init__(self, binaries, release):
        self.runner = commands.Runner(binaries, release)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.runner.scratch.cleanup()

    def complaint(self, path, kind):
        """What is wrong with a document; "" when nothing is."""
        if kind == "context":
            return self.complaint_of_context(path)
        if kind == "kubeconfig":
            return self.complaint_of({"cluster": "prod", "managers": ["127.0.0.1:1"], "tls": "/nonexistent", "kubeconfig": path}, "kubernetes")
        if PROGRAMS[kind] == "anantactl":  # the file is read before a manager is asked, and there is none
            code, said = self.runner.run(f"anantactl {'' if kind == 'apply' else kind} apply -f {path}")
            return "" if code == 3 else said or f"exit code {code}"
        code, said = self.runner.run(f"{PROGRAMS[kind]} --config {path} --check-config")
        return "" if code == 0 else said or f"exit code {code}"

    def complaint_of_context(self, path):
        """A user's context.json, or what `context create` printed."""
        with open(path, encoding="utf-8") as file:
            context = json.load(file)
        with tempfile.TemporaryDirectory(dir=self.runner.scratch.name) as home:
            if "tls.key" in context:
                words = ["import", "-f", self.runner.with_certificates(path, home)]
            else:
                words = ["show"]
                commands.put_context(path, home)
            done = subprocess.run([f"{self.runner.binaries}/anantactl", "-o", "json", "context", *words], env={"XDG_CONFIG_HOME": home},
                                  stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        wanted = {key: context[key] for key in ("managers", "tls") if key in context}
        return "" if done.returncode == 0 and wanted.items() <= json.loads(done.stdout).items() else f"{done.stderr.strip()}{done.stdout.strip()}"

    def complaints(self, paths):
        with concurrent.futures.ThreadPoolExecutor(max_workers=commands.AT_ONCE) as pool:
            return list(pool.map(lambda path: self.complaint(path, kind_of(path)), paths))

    def complaint_of(self, document, kind):
        """The same, without waiting for a manager: a new release has hundreds of documents tried."""
        with tempfile.NamedTemporaryFile("w", dir=self.runner.scratch.name, prefix=f"{kind}.", suffix=".json") as file:
            json.dump(document, file)
            file.flush()
            if PROGRAMS[kind] != "anantactl":
                return self.complaint(file.name, kind)
            code, said = self.runner.run(f"anantactl vip check {file.name}")
            return "" if code == 0 else said


def kind_of(path):
    return re.match("[a-z]+", os.path.basename(path)).group()


def problems(binaries, release, later=()):
    """A document that one of the `later` releases has unchanged is left to that one."""
    names = glob.glob("config/**/*.*", root_dir=release, recursive=True)
    repeated = {name for other in later for name in filecmp.cmpfiles(release, other, names, shallow=False)[0]}
    return refused(binaries, release, sorted(f"{release}/{name}" for name in names if name not in repeated))


def refused(binaries, release, paths):
    with Reader(binaries, release) as reader:
        for path, complaint in zip(paths, reader.complaints(paths)):
            if complaint:
                yield f"{os.path.relpath(path, release)}: is refused: {complaint}"


# --- for a new release

def objects(value, path=()):
    """Every object in a document, with its path; of lists the first element stands for all."""
    if isinstance(value, dict):
        yield path, value
        for key, inner in value.items():
            yield from objects(inner, (*path, key))
    elif isinstance(value, list) and value:
        yield from objects(value[0], (*path, 0))


def fields(value, where=""):
    """Every field in a document, named as if it stood in the first element of each list."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield f"{where}.{key}".removeprefix(".")
            yield from fields(inner, f"{where}.{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from fields(inner, f"{where}[0]")


def at(document, path):
    for step in path:
        document = document[step]
    return document


def least(reader, document, kind):
    """What is left when all is taken out that the program does without."""
    document = copy.deepcopy(document)
    for path, _ in list(objects(document)):
        try:
            inner = at(document, path)
        except KeyError:
            continue  # it went with what it was in
        for key in list(inner):
            if key == "vip" and "name" not in inner:  # `vip check` does without both, but only a tenant can apply that
                continue
            value = inner.pop(key)
            if reader.complaint_of(document, kind):
                inner[key] = value
    return document


def known_words(binaries, kind):
    """Every string of a program that might be a field's name."""
    with open(f"{binaries}/{PROGRAMS[kind]}", "rb") as file:
        return {word.decode() for word in re.findall(rb"(?<=\0)[a-z][a-z0-9_]{1,30}(?=\0)", file.read())}


def fields_missing(reader, document, path, kind, words):
    """What a program reads in one object of a document, and the object has not.

    All words of the program are put into it, with a value that no field has. The program complains of the first field that it reads, which is taken
    out again; of those that it does not know it complains only when it has read all others, and of "nonsense" first.
    """
    where = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in path).removeprefix(".") + ("." if path else "")

    def first_named(added):
        changed = copy.deepcopy(document)
        at(changed, path).update({word: [0] for word in ["nonsense", *added]})
        complaint = reader.complaint_of(changed, kind)
        named = re.search(r"\.json: " + re.escape(where) + "([a-z0-9_]+)", complaint)
        assert named or not complaint, f"{kind}: {where}: {complaint}"
        return named.group(1) if named else "nonsense"  # no complaint: of "status" of a VIP nothing is read

    missing, left = [], sorted(words - set(at(document, path)) - (set() if path else KINDS_KEYS))
    while (word := first_named(left)) != "nonsense":
        if word not in left:  # a field that the object has excludes one of the words
            word = left[bisect.bisect_left(range(len(left)), True, key=lambda n: first_named(left[:n + 1]) != "nonsense")]
        missing.append(where + word)
        left.remove(word)
    return missing


def has_free_keys(path):
    """Returns true for an object whose keys are labels, the names of pools or annotations. kubernetes.json records the annotations."""
    return path[-1:] in (("labels",), ("matchLabels",), ("pool_namespaces",), ("pools",)) or path[:1] in (("defaults",), ("pool_defaults",))


def write(binaries, release):
    """Makes config/least/ of config/. Returns what is missing in config/: fields that the programs read and no document has."""
    os.makedirs(f"{release}/config/least", exist_ok=True)
    missing, present = set(), set()
    with Reader(binaries, release) as reader:
        for path in sorted(glob.glob(f"{release}/config/*.json")):
            kind = kind_of(path)
            if kind == "context":  # anantactl writes it
                continue
            with open(path, encoding="utf-8") as file:
                document = json.load(file)
            words = known_words(binaries, kind)
            present |= {(kind, field) for field in fields(document)}
            if kind != "apply":  # it holds documents of the other kinds
                places = [where for where, _ in objects(document) if not has_free_keys(where)]
                missing |= {(kind, field) for where in places for field in fields_missing(reader, document, where, kind, words)}
            with open(f"{release}/config/least/{os.path.basename(path)}", "w", encoding="utf-8") as file:
                json.dump(least(reader, document, kind), file, indent=2)
                file.write("\n")
    return [f"config/{kind}.json: has no {field}" for kind, field in sorted(missing - present - NOT_RECORDED)]
