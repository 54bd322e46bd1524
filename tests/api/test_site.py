"""The gateway as it is deployed: its certificate, its way to the managers, its place in a lab, and the commands of its guide."""

import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import tempfile
import threading

from api.case import ApiTest
from classes import long_tier
from harness import REPOSITORY, STEADY_DEADLINE_S, Labs, document, endpoint, eventually, lifecycle, namespaces


class Shell(contextlib.ExitStack):
    """A bash in an empty folder with a link to deploy. Its anantactl asks the lab."""

    def __init__(self, lab):
        super().__init__()
        home = self.enter_context(tempfile.TemporaryDirectory())
        os.symlink(f"{REPOSITORY}/deploy", f"{home}/deploy")
        self.bash = self.enter_context(subprocess.Popen(
            ["bash", "-e"], cwd=home, env={**lifecycle.Lab(lab.prefix).environment(), "HOME": home, "LC_ALL": "C.UTF-8", "no_proxy": "127.0.0.1"},
            text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True))
        self.callback(os.killpg, self.bash.pid, signal.SIGKILL)
        self.run(f'anantactl() {{ nsenter --net={namespaces.NETNS_DIR}/{lab.prefix}-mgr1 anantactl "$@"; }}')

    def run(self, commands):
        """What they print."""
        print(f"{{ {commands}\n}} < /dev/null; printf '\\nthe end\\n'", file=self.bash.stdin, flush=True)
        deadline = threading.Timer(STEADY_DEADLINE_S, os.killpg, (self.bash.pid, signal.SIGKILL))
        deadline.start()
        self.callback(deadline.cancel)
        said = ""
        for line in self.bash.stdout:
            if line == "the end\n":
                deadline.cancel()
                return said
            said += line
        raise AssertionError(f"this fails or hangs:\n{commands}\n{said}")


def serve_https(lab):
    """Returns the URL, and the directory of the certificate."""
    url = lab.gateway_url.replace("http:", "https:")
    tls = lab.ask("pki", "issue", "gateway/secure", "--authority", f"{lab.directory}/authority", "--address", "127.0.0.1,::1,lb.localhost")["dir"]
    lab.configure("gateway1", "gateway", plain=False, url=url, tls=tls)
    return url, tls


def curl(*arguments):
    return subprocess.run(["curl", "-sS", "--fail-with-body", "--noproxy", "*", "--max-time", "30", *arguments], capture_output=True, text=True, check=True)


def port_of(lab):
    return int(lab.gateway_url.rpartition(":")[2])


class Guide(ApiTest):
    def vips(self):
        return [row["vip"] for row in self.lab.ask("vip", "list")]

    def test_the_commands_of_the_guide_print_what_it_says(self):
        url, tls = serve_https(self.lab)
        page = pathlib.Path(REPOSITORY, "docs/guides/api.md").read_text(encoding="utf-8")
        page = page.replace("https://192.0.2.11:8443", url).replace("/etc/ananta/gateway-tls", tls)
        self.assertIn(f"ANANTA_URL={url} ", page)
        shell = self.enterContext(Shell(self.lab))
        for block in re.findall(r"^```sh\n(.*?)^```", page, re.S | re.M):
            if "ansible-playbook" in block:
                self.run_playbook(shell, *block.splitlines())
            else:
                said, promised = shell.run(block), re.findall(r"# prints: (.*)", block)
                self.assertEqual([line for line in said.splitlines() if line in promised], promised, block + said)

    def run_playbook(self, shell, check, apply):
        others = self.vips()
        self.lab.apply({**document("203.0.113.31", endpoint(["vm1-1"]), tenant="shop"), "owner": "ansible"})
        self.assertRegex(shell.run(check), r'(?s)"action": "create".* changed=1 ')
        self.assertEqual(self.vips(), [*others, "203.0.113.31"])
        self.assertIn(" changed=1 ", shell.run(apply))
        self.assertEqual(self.vips(), [*others, "203.0.113.30"])
        self.assertIn(" changed=0 ", shell.run(apply))


class Deployment(ApiTest):
    def small_lab(self):
        lab = Labs.make("g", has_gateway=True, managers=1, muxes=0, hosts=0, clients=0)
        self.addCleanup(lab.down)
        return lab

    def test_an_expired_certificate_is_renewed_with_its_names_and_served_without_a_restart(self):
        lab = self.small_lab().up()
        authority = f"{lab.directory}/authority"
        url, tls = serve_https(lab)
        browser = ssl.create_default_context(cafile=f"{authority}/ca.crt")
        browser.verify_flags |= ssl.VERIFY_X509_STRICT

        def shown():
            with socket.create_connection(("127.0.0.1", port_of(lab))) as raw, browser.wrap_socket(raw, server_hostname="lb.localhost") as secure:
                return secure.getpeercert()

        first, first_key = shown(), pathlib.Path(tls, "tls.key").read_bytes()
        token = lab.ask("access", "create", "reader", "--role", "viewer")["token"]
        lab.kill("gateway1")
        expired = lab.exec("mgr1", "sh", "-c", f"openssl x509 -x509toreq -in {tls}/tls.crt -key {tls}/tls.key -copy_extensions copy | "
                           f"openssl x509 -req -CA {authority}/ca.crt -CAkey {authority}/ca.key -copy_extensions copy -days 0").stdout
        pathlib.Path(tls, "tls.crt").write_text(expired, encoding="ascii")
        self.assertEqual(lab.ask("pki", "show", tls)[0]["state"], "expired")
        lab.configure("mgr1", "manager", issuer={"dir": lab.ask("pki", "delegate", "--authority", authority)["dir"]})
        lab.start("gateway1")
        eventually(lambda: curl("--cacert", f"{authority}/ca.crt", "--oauth2-bearer", token, f"{url}/v1/vips"), "curl trusts the gateway again")
        self.assertEqual(shown()["subjectAltName"], first["subjectAltName"])
        self.assertIn("Ananta issuer", json.dumps(shown()["issuer"]))
        self.assertNotEqual(pathlib.Path(tls, "tls.key").read_bytes(), first_key)

    def test_a_gateway_outlives_the_only_manager_that_its_file_names(self):
        follower = next(n for n in (2, 3) if self.lab.leader() != f"mgr{n}")
        saved = pathlib.Path(self.lab.directory, "authority/gateway-gateway1/managers")
        eventually(saved.exists, "the gateway has saved the managers")
        self.lab.kill(f"mgr{follower}")
        self.lab.configure("gateway1", "gateway", managers=[f"10.0.0.{10 + follower}:7400"])
        eventually(lambda: self.viewer.get("/v1/vips"), "the gateway finds the leader")

    @long_tier
    def test_each_lab_has_a_port_of_its_own_until_it_is_down(self):
        lab = self.small_lab()
        with self.assertRaisesRegex(AssertionError, f"port {port_of(self.lab)} is in use"):
            lab.up("--gateway-port", port_of(self.lab))
        self.assertNotIn(lab.prefix, lifecycle.all_prefixes())
        self.lab.kill("gateway1")
        said = lab.lab("up", "--tmpfs", "--managers", 1, "--muxes", 0, "--hosts", 0).stdout
        port = port_of(lab)
        self.assertNotEqual(port, port_of(self.lab))
        for printed, role in ((said, "operator"), (lab.lab("console", "--role", "viewer").stdout, "viewer")):
            url, code = re.search(r"(http://\S+)/#code=(\S+)", printed).groups()
            self.assertIn("<title>", curl(url).stdout)
            session = curl("-H", f"Origin: {url}", "--json", json.dumps({"code": code}), f"{url}/v1/session").stdout
            self.assertEqual(json.loads(session)["role"], role)
        lab.down()
        socket.create_server(("127.0.0.1", port)).close()
