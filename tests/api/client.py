"""A gateway, and its callers. Each answer must fit the gateway's own OpenAPI description."""

import contextlib
import dataclasses
import functools
import gzip
import http.client
import json
import socket
import ssl
import urllib.parse

from api.description import Description, is_json

TIMEOUT_S = 90


class Gateway:
    """With a `proxy` (proxies.py), requests go through that. They come from the address `source`."""

    def __init__(self, url, proxy=None, source="127.0.0.1"):
        self.own_url = url
        self.url, self.certificate = (proxy.url, proxy.certificate) if proxy else (url, None)
        parts = urllib.parse.urlsplit(self.url)
        self.origin, self.prefix = f"{parts.scheme}://{parts.netloc}", parts.path
        options = {"host": parts.hostname, "port": parts.port, "timeout": TIMEOUT_S, "source_address": (source, 0)}
        self.new_connection = functools.partial(http.client.HTTPConnection, **options)
        if proxy:
            self.new_connection = functools.partial(http.client.HTTPSConnection, context=ssl.create_default_context(cafile=self.certificate), **options)
        with self.exchange("GET", "/v1/openapi.json") as response:
            self.description = json.loads(response.read())
        self.judge = judge_of(json.dumps({**self.description, "servers": []}))

    def connect(self):
        """Always to the gateway itself, because raw bytes test its own parser and limits."""
        parts = urllib.parse.urlsplit(self.own_url)
        return socket.create_connection((parts.hostname, parts.port), TIMEOUT_S)

    @contextlib.contextmanager
    def exchange(self, method, target, body=None, headers=None):
        # A proxy refuses a zero byte in a path by itself, in HTML.
        is_direct = "%00" in target.partition("?")[0]
        connection = http.client.HTTPConnection(self.own_url.removeprefix("http://"), timeout=TIMEOUT_S) if is_direct else self.new_connection()
        with contextlib.closing(connection):
            with contextlib.suppress(BrokenPipeError, ConnectionResetError):  # a refusal may come before the body is sent
                connection.request(method, self.prefix + target, body, headers or {})
            with connection.getresponse() as response:
                yield response


@functools.cache
def judge_of(text):
    """All labs of a process share one, which therefore knows all answers."""
    return Description(json.loads(text))


class WeakTag(str):
    """An ETag that a proxy has weakened. It is sent back as it came, and equals the strong one."""

    def __eq__(self, other):
        return isinstance(other, str) and self.removeprefix("W/") == other.removeprefix("W/")

    def __ne__(self, other):
        return not self == other

    def __hash__(self):
        return hash(self.removeprefix("W/"))


class Answer:
    def __init__(self, response, body):
        self.status = response.status
        self.headers = response.headers
        self.etag = self.headers["ETag"]
        if self.etag and self.headers["Content-Encoding"]:
            self.etag = WeakTag(self.etag)
        self.media_type = self.headers.get_content_type()
        self.body = body = gzip.decompress(body) if body and self.headers["Content-Encoding"] == "gzip" else body
        self.text = (body or b"").decode(errors="replace")
        self.json = json.loads(body) if body and is_json(self.media_type) else None

    def __getitem__(self, field):
        return self.json[field]


@dataclasses.dataclass
class Event:
    event: str
    id: str | None
    data: object


def events_of(lines):
    """Parses server-sent events whose data are JSON."""
    fields = {}
    for line in lines:
        if line := line.decode().rstrip("\r\n"):
            name, _, value = line.partition(":")
            fields[name] = fields.get(name, "") + value.removeprefix(" ")
            continue
        if "data" in fields:
            yield Event(fields.get("event", "message"), fields.get("id"), json.loads(fields["data"] or "null"))
        fields = {}


def target_of(path, query):
    words = {name.removesuffix("_"): json.dumps(value) if isinstance(value, bool) else value for name, value in query.items() if value is not None}
    return path + ("&" if "?" in path else "?") + urllib.parse.urlencode(words, quote_via=urllib.parse.quote) if words else path


class Caller:
    """Keywords that a method does not know make the query."""

    def __init__(self, gateway, token=None, name=""):
        self.gateway = gateway
        self.token = token
        self.name = name

    def request(self, method, path, /, body=None, *, expect=None, headers=None, if_match=None, **query):
        """`expect`: one status or several; by default any 2xx. A `body` of bytes is sent as it is. A header that is None is left out."""
        own = {"Content-Type": None if body is None else "application/json", "If-Match": f'"{if_match}"' if isinstance(if_match, int) else if_match}
        sent = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        target = target_of(path, query)
        with self.gateway.exchange(method, target, sent, self._headers(own, headers)) as response:
            return self._checked(method, target, Answer(response, response.read()), expect)

    get = functools.partialmethod(request, "GET")
    put = functools.partialmethod(request, "PUT")
    post = functools.partialmethod(request, "POST")
    patch = functools.partialmethod(request, "PATCH")
    delete = functools.partialmethod(request, "DELETE")

    def pages(self, path, /, **query):
        """The items of all pages."""
        items, cursors = [], [None]
        while True:
            page = self.get(path, cursor=cursors[-1], **query)
            items += page["items"]
            if page["next"] is None:
                return items
            assert page["next"] not in cursors, f"{path}: the cursor {page['next']} comes twice"
            cursors.append(page["next"])

    @contextlib.contextmanager
    def stream(self, path, /, *, headers=None, **query):
        """An iterator of Events."""
        target = target_of(path, query)
        with self.gateway.exchange("GET", target, None, self._headers({"Accept": "text/event-stream"}, headers)) as response:
            answer = self._checked("GET", target, Answer(response, None if response.status == 200 else response.read()), 200)
            assert answer.media_type == "text/event-stream", f"GET {target}: {answer.media_type} is no stream"
            yield events_of(response)

    def _headers(self, own, given):
        headers = {"Authorization": self.token and f"Bearer {self.token}", "Accept-Encoding": self.gateway.certificate and "gzip", **own, **(given or {})}
        return {name: value for name, value in headers.items() if value is not None}

    def _checked(self, method, target, answer, expect):
        faults = self.gateway.judge.faults(method, target.partition("?")[0], answer.status, answer.media_type, answer.body)
        if answer.status not in ([expect] if isinstance(expect, int) else expect or range(200, 300)):
            faults.insert(0, f"expected {expect or '2xx'}")
        if self.gateway.prefix and (location := answer.headers["Location"]):  # the tests know only the paths below the prefix
            path = location.removeprefix(self.gateway.origin)
            faults += [] if path.startswith(f"{self.gateway.prefix}/") else [f"the Location {location} lacks the prefix"]
            answer.headers.replace_header("Location", path.removeprefix(self.gateway.prefix))
        if faults:
            raise AssertionError("\n  ".join([f"{method} {target[:200]} as {self.name or 'a caller'}: {answer.status} {answer.text[:600]}", *faults[:12]]))
        return answer
