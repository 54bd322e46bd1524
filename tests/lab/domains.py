"""Calls libvirt's hook in a host of a lab, as libvirt does."""

from harness import REPOSITORY


def command(lab, host, *settings):
    directory = f"{lab.directory}/{host}"
    return ("env", f"ANANTA_AGENT_SOCKET={directory}/agent.sock", f"ANANTA_LIBVIRT_DIR={directory}/libvirt",
            f"ANANTA_LIBVIRT_DEFINITIONS={directory}/definitions", *settings, f"{REPOSITORY}/deploy/libvirt/hook")


def hook(lab, host, name, operation, xml, *settings):
    return lab.exec(host, *command(lab, host, *settings), name, operation, "begin", "-", stdin=xml, check=False)


def sweep(lab, host):
    """As systemd does when a definition changes."""
    lab.exec(host, *command(lab, host), "--sweep")


def domain(address, mac, interface, attributes=""):
    return f"""<domain><metadata><a:vm xmlns:a="urn:ananta:libvirt:1"><a:dip address="{address}" {attributes}/></a:vm></metadata>
<devices><interface type="ethernet"><mac address="{mac}"/><target dev="{interface}"/></interface></devices></domain>"""


def member(vm, network, *nics):
    """A domain whose addresses the managers choose. Each NIC is a number of two digits, for its MAC and its tap."""
    dips = "".join(f'<a:dip network="{network}" mac="02:00:00:00:00:{n}"/>' for n in nics)
    devices = "".join(f'<interface type="ethernet"><mac address="02:00:00:00:00:{n}"/><target dev="vnet{n}"/></interface>' for n in nics)
    return f'<domain><metadata><a:vm xmlns:a="urn:ananta:libvirt:1" name="{vm}">{dips}</a:vm></metadata><devices>{devices}</devices></domain>'
