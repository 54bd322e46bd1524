"""The keys of what `anantactl -o json` prints, and the metrics: of a data centre whose data a release has left.

outputs.txt has command lines, run in this order, each followed by its keys and their types: "  [].dips[].weight integer". "[]" is an element of a list.
A line may also be a request to the gateway, with JSON behind it: "PUT /v1/muxes/mux2/drain". Or it does something to the lab:
"lab stop mux2", "lab new-manager mgr3 4", "lab visit VIP". CONFIG and DATA are directories, as in answered.txt, and LAB is the lab's.
"""

import contextlib
import functools
import http.client
import json
import re
import shutil

from harness import Labs, eventually

TYPES = {dict: "object", list: "list", str: "string", bool: "true|false", int: "integer", float: "number", type(None): "null"}
STREAMS = ("top", "events --follow", "status --watch")  # they go on until they are ended
OLDEST = "OLDEST"  # stands for the oldest version that is kept of the VIP or group that the line names
COUNTED_BY = {"programs": "VERSION", "muxes.states": "STATE", "hosts.states": "STATE", "hosts.maintenance": "HOST"}  # objects whose keys are values
ADDRESS_IN_KEY = re.compile(r"(?<=^vip_)[0-9a-f.:]+(?=_)")
SAMPLE = re.compile(r"([a-z_0-9]+)(?:{(.*)})? \S+")


def keys_of(value, path="."):
    """(path, type) of everything in a document."""
    yield path, TYPES[type(value)]
    prefix = path.removeprefix(".")
    if isinstance(value, dict):
        for key, inner in value.items():
            name = COUNTED_BY.get(path) or ADDRESS_IN_KEY.sub("ADDRESS", key)
            yield from keys_of(inner, f"{prefix}.{name}" if prefix else name)
    elif isinstance(value, list):
        for inner in value:
            yield from keys_of(inner, f"{prefix}[]")


def documents_of(text):
    """One after the other, as streams have them."""
    decoder, at = json.JSONDecoder(), 0
    while text[at:].strip():
        at += len(text[at:]) - len(text[at:].lstrip())
        try:
            document, at = decoder.raw_decode(text, at)
        except json.JSONDecodeError:
            return  # cut off in the middle
        yield document


def keys_of_text(text):
    """{path: {type, ..}}"""
    keys = {}
    for document in documents_of(text):
        for path, kind in keys_of(document):
            keys.setdefault(path, set()).add(kind)
    return keys


def new_manager(lab, node, number):
    """What takes the place of a manager that was removed: its directory is empty, and it knows the others."""
    eventually(lambda: lab.status()[node]["programs"][0]["state"] == "dead", f"{node}, which was removed, ends")
    path = f"{lab.directory}/{node}/manager.json"
    with open(path, encoding="utf-8") as file:
        config = json.load(file)
    shutil.rmtree(config["data_dir"])
    config["cluster"] = [{**row, "id": int(number)} if row["id"] == config["id"] else row for row in config["cluster"]]
    lab.anantactl("pki", "issue", f"manager/{number}", "--authority", f"{lab.directory}/authority")
    config.update(id=int(number), tls=f"{lab.directory}/authority/manager-{number}")
    with open(path, "w", encoding="utf-8") as file:
        json.dump(config, file)
    lab.start(node)


def stop(lab, node):
    """Until the managers know it, too."""
    lab.kill(node, "TERM")
    if node.startswith("mux"):
        eventually(lambda: lab.ask("mux", "show", node)["state"] == "down", f"{node} is missed")
    else:
        eventually(lambda: any(row["host_gone"] for row in lab.ask("dip", "list") if row["host"] == node), f"{node} is missed")


def visit(lab, vip):
    """Sends requests to a VIP of two servers, once one of them is active and the other could take over."""
    def is_settled():
        [roles] = lab.ask("status")["vips"]["roles"]
        return {(server["role"], server["blocker"]) for server in roles["servers"]} == {("active", None), ("standby", None)}

    eventually(is_settled, f"{vip} has an active server and a standby")
    eventually(lambda: not lab.http(vip, 20)["errors"], f"{vip} answers")


def lab_of_servers():
    """Returns the running lab for the directory servers/ of a release. Only nodes on a shared uplink count the packets that the kernel carries."""
    return Labs.make("v", has_gateway=True, managers=1, muxes=0, hosts=0, servers=2, mtu=1500).up("--big-mib", 1)


def first_document(child):
    """Of a stream, which is ended then."""
    text = ""
    for line in child.stdout:
        text += line
        if any(True for _ in documents_of(text)):
            break
    child.terminate()
    return text


@functools.cache
def token_of(lab):
    return lab.ask("access", "create", "outputs")["token"]


def request(lab, method, target, body=None):
    with contextlib.closing(http.client.HTTPConnection(lab.gateway_url.removeprefix("http://"), timeout=120)) as connection:
        connection.request(method, target, body, {"Authorization": f"Bearer {token_of(lab)}", "Content-Type": "application/json"})
        answer = connection.getresponse()
        text = answer.read().decode()
    assert answer.status in (200, 201), f"{method} {target}: {answer.status} {text}"
    return text


def run(lab, line):
    """What a command line prints, or what the gateway answers."""
    program, *words = line.split()
    if program.isupper():
        return request(lab, *line.split(" ", 2))
    if program == "lab":
        {"stop": stop, "new-manager": new_manager, "visit": visit}[words[0]](lab, *words[1:])
        return ""
    if OLDEST in words:
        words[words.index(OLDEST)] = str(lab.ask(words[0], "history", words[2])[-1]["version"])
    argv = [program, "-o", "json", "--timeout", "60", *words]
    if " ".join(words) in STREAMS:
        return first_document(lab.spawn("mgr1", *argv))
    done = lab.exec("mgr1", *argv, check=False)
    lacks_a_node = done.returncode == 3 and "warning:" in done.stderr and done.stdout  # these labs have stopped nodes
    if done.returncode not in (0, 4, 5) and not lacks_a_node:
        raise AssertionError(f"{line}: exit code {done.returncode}: {done.stderr.strip()}")
    return done.stdout


def read(path):
    """[(command line, {path: {type, ..}})]"""
    lines, keys = [], {}
    with open(path, encoding="utf-8") as file:
        for text in file.read().splitlines():
            if text.startswith("  "):
                key, *types = text.split()
                keys[key] = set(types)
            elif text and not text.startswith("#"):
                keys = {}
                lines.append((text, keys))
    return lines


def filled(line, lab, release, data):
    return line.replace("CONFIG", f"{release}/config").replace("DATA", data).replace("LAB", lab.directory)


def problems(lab, release, data):
    """Runs all that outputs.txt has, one after the other."""
    for line, keys in read(f"{release}/outputs.txt"):
        said = run(lab, filled(line, lab, release, data))
        yield from (f"{line}: {problem}" for problem in gone(keys, keys_of_text(said)))


def write(lab, lines, release, data):
    """The release's outputs.txt, of these command lines."""
    outputs = [(line, keys_of_text(run(lab, filled(line, lab, release, data)))) for line in lines]  # a failure must not cut the file short
    with open(f"{release}/outputs.txt", "w", encoding="utf-8") as file:
        for line, keys in outputs:
            file.write(f"{line}\n" + "".join(f"  {key} {' '.join(sorted(types))}\n" for key, types in keys.items()))


def gone(was, now):
    """Keys that are not there any more, or of other types. Nothing is of any type: "null" says that there was nothing to say."""
    for key, types in was.items():
        if key not in now:
            yield f"{key}: is gone"
        elif types != {"null"} and not now[key] <= types | {"null"}:
            yield f"{key}: is {' or '.join(sorted(now[key]))}, and was {' or '.join(sorted(types))}"


def metrics_of(lab):
    """"counter ananta_host_drops_total{host,reason=runt}": values of labels that name machines and VIPs are left out."""
    text = lab.anantactl("metrics").stdout
    if lab.has_gateway:  # its page has the same metrics, and its own
        text += eventually(lambda: request(lab, "GET", "/metrics"), "the gateway reaches the managers")
    types = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.M))
    types |= {f"{name}_{part}": kind for name, kind in types.items() if kind == "histogram" for part in ("bucket", "sum", "count")}
    found = set()
    for name, labels in (match.groups() for match in map(SAMPLE.fullmatch, text.splitlines()) if match):
        pairs = re.findall(r'([a-z_]+)="([^"]*)"', labels or "")
        found.add(f"{types[name]} {name}{{{','.join(f'{label}={value}' if label in ('reason', 'queue') else label for label, value in pairs)}}}")
    return found


def write_metrics(lab, directory):
    with open(f"{directory}/metrics.txt", "w", encoding="utf-8") as file:
        file.writelines(f"{metric}\n" for metric in sorted(metrics_of(lab)))


def metrics_gone(lab, directory):
    """Returns the lines of metrics.txt that the lab no longer has."""
    with open(f"{directory}/metrics.txt", encoding="utf-8") as file:
        return set(file.read().splitlines()) - metrics_of(lab)
