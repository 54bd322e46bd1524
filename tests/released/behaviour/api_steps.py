"""Random HTTP requests, from a release's OpenAPI description."""

import re

from behaviour.bodies import NOUNS, Bodies
from behaviour.cluster import Request
from behaviour.values import P_BAD, P_OTHER, quoted

# The kind of {name}, by the route's first segment.
PATH_KINDS = {"pools": "pool", "groups": "group", "muxes": "mux", "hosts": "host", "grants": "tenant", "servers": "server"}
P_PARAMETER = 0.15
# Parameters that come with another probability.
PARAMETERS = {
    "GET /v1/tokens": {"limit": 0, "cursor": 0},  # these lists are in the order of random IDs, hashes and ports, so one page must have all
    "GET /v1/groups": {"limit": 0, "cursor": 0},
    "GET /v1/join-tokens": {"limit": 0, "cursor": 0},
    "GET /v1/snat/leases": {"limit": 1, "cursor": 0},
    "GET /v1/audit": {"what": 1, "cursor": 0},  # its cursor is a time, and it records refusals only up to a rate
    "DELETE /v1/snat/leases": {"dip": 0.7, "vip": 0.3, "port": 0.3},
}


class ApiSteps:
    callers = {"operator/check": 68, "tenant/shop": 13, "tenant/bank": 7, "placer/nova": 5, "viewer/eve": 4, "a random token": 2, "nobody": 1}

    def __init__(self, description):
        self.description = description
        self.operations = {f"{method.upper()} {route}": operation for route, item in description["paths"].items() for method, operation in item.items()}

    def make(self, name, values, caller):
        if name == "DELETE /v1/session":  # it may end the caller's token
            caller = "a random token"
        bodies = Bodies(self.description, values)
        operation, route = self.operations[name], name.split()[1]
        area = route.split("/")[2]
        path = re.sub(r"\{(\w+)\}", lambda match: quoted(path_value(values, area, match.group(1))), route)
        parameters = operation.get("parameters", [])
        query = make_query(name, [parameter for parameter in parameters if parameter["in"] == "query"], bodies, path)
        headers = make_conditions([parameter["name"] for parameter in parameters if parameter["in"] == "header"], values, path)
        if caller != "nobody":
            headers["Authorization"] = f"Bearer {values.episode.tokens.get(caller) or values.alias('TOKEN')}"
        body = None
        if "requestBody" in operation:
            schema = operation["requestBody"]["content"]["application/json"]["schema"]
            body = bodies.as_text(bodies.body(schema, area))
            headers["Content-Type"] = "text/plain" if values.happens(P_BAD / 4) else "application/json"
        return Request(name, caller, path + query, headers, body)


def path_value(values, area, name):
    if name == "vip":
        return values.vip_reference()
    if name == "version":
        return values.version(NOUNS.get(area, "settings"))
    if name == "id":
        return values.alias("JOIN_ID") if area == "join-tokens" else values.alias("TOKEN_ID", "SESSION_ID")
    return values.of(PATH_KINDS[area] if name == "name" else name)


def make_query(name, parameters, bodies, path):
    values, area = bodies.values, path.split("/")[2]
    query = {}
    for parameter in parameters:
        if not (parameter.get("required") or values.happens(PARAMETERS.get(name, {}).get(parameter["name"], P_PARAMETER))):
            continue
        if parameter["name"] == "cursor":
            query["cursor"] = (values.episode.look_up(f"{path}?limit=1").json or {}).get("next") or "nonsense"
        else:
            query[parameter["name"]] = bodies.make(parameter["schema"], (area, parameter["name"]))
    if values.happens(P_BAD / 4):
        query["nonsense"] = 1
    return "?" + "&".join(f"{key}={quoted(value)}" for key, value in query.items()) if query else ""


def make_conditions(names, values, path):
    """If-Match with the object's present ETag, with an earlier one, or with a bad one."""
    if "If-None-Match" in names and values.happens(P_BAD):
        return {"If-None-Match": "*"}
    if "If-Match" not in names or not values.happens(0.25):
        return {}
    segments = path.split("/")
    object_path = "/v1/settings" if segments[2] in ("settings", "transactions") else "/".join(segments[:5 if segments[2] == "groups" else 4])
    etags = values.episode.etags_of(object_path.replace("/moves/", "/addresses/"))
    if not etags or values.happens(P_OTHER):
        return {"If-Match": values.chance.choice(["*", '"0"', '"1"', '"1", "2"', "nonsense"])}
    return {"If-Match": etags[-1] if values.happens(0.5) else values.chance.choice(etags)}
