"""What managers answer about a state that a release has left, and whether later ones say the same."""

QUESTIONS = ("export -", "vip list", "dip list", "mux list", "host list", "snat list", "events", "settings show", "cluster status",
             "group list", "grant list", "tenant list", "pki list", "audit --since 1", "pool list", "gateway list", "settings history", "dip list --all",
             "network list", "vm list")
# Questions about each row of a list.
OF_EACH = {"vip list": ("vip show {vip}", "vip history {vip}"), "group list": ("group show {tenant}/{group}", "group history {tenant}/{group}"),
           "dip list": ("dip show {dip}",), "pool list": ("pool show {pool}", "pool history {pool}"),
           "network list": ("network history {network} --tenant {tenant}",)}
# What managers see for themselves, and what follows from how often they were started.
OBSERVED = {"state", "health", "host_gone", "leader", "replicas", "subscribers", "queues"}

RETIRED = "compatibility"  # a group of settings that this version no longer has


def without_retired(answer):
    """Returns a release's answer without the retired settings, and without their changes in the history."""
    if isinstance(answer, dict):
        return {key: without_retired(value) for key, value in answer.items() if key != RETIRED}
    if isinstance(answer, list):
        return [without_retired(item) for item in answer if not (isinstance(item, dict) and item.get("field") == f"{RETIRED}.release")]
    return answer


def stored(answer):
    """The answer without what was only so at that time."""
    if isinstance(answer, dict):
        return {key: stored(value) for key, value in answer.items() if key not in OBSERVED and value is not None}
    return [stored(value) for value in answer] if isinstance(answer, list) else answer


def answer_to(managers, question):
    """Of events and of the audit record what is from before these managers began, and of identities those without a certificate in use: the
    rest is other each time."""
    answer = stored(managers.ask(*question.split()))
    if question == "cluster status":
        return {"cluster_id": answer["cluster_id"]}
    if question == "events":
        return {str(event["seq"]): event for event in answer if event["time"] < managers.began}
    if question.startswith("audit"):
        return [record for record in answer if record["time"] < managers.began]
    return [row for row in answer if "fingerprint" not in row] if question == "pki list" else answer


def ask(managers, questions):
    """{question: answer}"""
    return {question: answer_to(managers, question) for question in questions}


def names_in(row):
    """A private VIP is named by its address and its network."""
    return {**row, "vip": f"{row['private']}%{row['in']}"} if "private" in row else row


def ask_all(managers):
    of_each = [question.format(**names_in(row)) for listing, questions in OF_EACH.items() for row in managers.ask(*listing.split())
               for question in questions]
    return ask(managers, [*QUESTIONS, *of_each])


def differences(was, now, where):
    """What is gone or other than it was. What is new is not a fault, except elements of lists."""
    if isinstance(was, dict) and isinstance(now, dict):
        for key, value in was.items():
            if key in now:
                yield from differences(value, now[key], f"{where}.{key}")
            else:
                yield f"{where}.{key}: is gone"
    elif isinstance(was, list) and isinstance(now, list) and len(was) == len(now):
        for i, (value, other) in enumerate(zip(was, now)):
            yield from differences(value, other, f"{where}[{i}]")
    elif was != now:
        yield f"{where}: is {short(now)}, and was {short(was)}"


def short(value):
    text = repr(value)
    return text if len(text) <= 100 else f"{text[:100]}..."


def compare(was, now):
    """Everything that differs. The oldest events may have made room for new ones."""
    oldest = min(map(int, now["events"]), default=0)
    events = {seq: event for seq, event in was["events"].items() if int(seq) >= oldest}
    for question, answer in {**was, "events": events}.items():
        yield from differences(answer, now[question], question)
    if not events:
        yield "events: none is left"
