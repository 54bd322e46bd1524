"""Calls libvirt's hook in a host of a lab, as libvirt does."""

from harness import REPOSITORY


def hook(lab, host, name, operation, xml, *settings):
    directory = f"{lab.directory}/{host}"
    return lab.exec(host, "env", f"ANANTA_AGENT_SOCKET={directory}/agent.sock", f"ANANTA_LIBVIRT_DIR={directory}/libvirt", *settings,
                    f"{REPOSITORY}/deploy/libvirt/hook", name, operation, "begin", "-", stdin=xml, check=False)


def domain(address, mac, interface):
    return f"""<domain><metadata><a:vm xmlns:a="urn:ananta:libvirt:1"><a:dip address="{address}"/></a:vm></metadata>
<devices><interface type="ethernet"><mac address="{mac}"/><target dev="{interface}"/></interface></devices></domain>"""
