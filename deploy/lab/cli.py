"""The command line of the lab: `lab COMMAND ...`."""

import argparse
import json
import os
import shlex
import signal
import sys
import time

import control
import frr
import guest_image
import guests
import lifecycle
import loopback
import members
import migration
import namespaces
import places
import processes
import story
import timers
import topology

DESCRIPTION = "A small data centre in network namespaces: managers, muxes, hosts with VMs, routers and clients."
EPILOG = f"""\
Nodes are called router1.., mgr1.., mux1.., host1.., vm1-1 (host 1, VM 1).., client1.., gateway1, and fabric (the wires).
A leaf-spine adds spine1, spine2, leaf1 to leaf4, and office1.
Emulated machines are VMs, too: with two VMs on each host the first guest is vm1-3.
Programs come from ANANTA_BIN, or {', or '.join(places.BINARIES)}.
The manual's page internals/lab.md says more.
"""


def parser():
    which = "which lab (default: ANANTA_LAB, else 'lab')"
    common = argparse.ArgumentParser(add_help=False)
    common.add_argument("--name", metavar="PREFIX", default=argparse.SUPPRESS, help=which)
    root = argparse.ArgumentParser(prog=places.NAME, description=DESCRIPTION, epilog=EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter)
    root.add_argument("--name", metavar="PREFIX", help=which)
    commands = root.add_subparsers(dest="command", metavar="COMMAND", required=True)

    def add(name, text, function, node=False, program=False):
        command = commands.add_parser(name, help=text, description=text[0].upper() + text[1:] + ".", parents=[common])
        command.set_defaults(function=function)
        if node:
            command.add_argument("node", metavar="NODE")
        if program:
            command.add_argument("--program", metavar="NAME", help="a program other than the node's main one (a mux also has 'bird')")
        return command

    demo = add("demo", "recreate the lab 'demo', publish a service in it, and break parts of it", lambda lab, args: story.run(lab, not args.down))
    demo.add_argument("--down", action="store_true", help="remove the lab at the end")

    up = add("up", "create a lab and wait until it works", cmd_up)
    defaults = topology.Sizes()
    for name, of in (("managers", ""), ("muxes", ""), ("hosts", ""), ("vms", " per host"), ("clients", ""), ("routers", "")):
        value = getattr(defaults, name)
        up.add_argument(f"--{name}", type=int, default=value, metavar="N", help=f"number of {name}{of} (default {value})")
    up.add_argument("--clusters", type=int, default=1, metavar="N",
                    help="number of independent clusters behind the same routers, each with its own managers, muxes and hosts (default 1)")
    up.add_argument("--servers", type=int, default=0, metavar="N", help="number of machines whose mux and agent share the uplink with nginx (default 0)")
    up.add_argument("--shared-uplinks", type=int, default=0, metavar="N", help="the first N muxes and hosts share the uplink with their kernel (default 0)")
    up.add_argument("--host-bgp", action="store_true", help="hosts announce the addresses of their VMs by BGP")
    up.add_argument("--networks", nargs="?", choices=topology.NETWORK_ROUTING, const="bgp", default="",
                    help="prepare for private networks. Routers find their members by the hosts' BGP (the default), by proxy_arp or by locators")
    up.add_argument("--leaf-spine", nargs="?", choices=topology.NODE_LINKS, const="routed", default="",
                    help="put muxes and hosts into two racks, each with two leaves below two spines. Their links are routed by default")
    up.add_argument("--router-software", choices=topology.ROUTER_PROGRAMS, default=defaults.router_software, help="of a leaf-spine (default %(default)s)")
    up.add_argument("--no-login", dest="login", action="store_false", help="in a leaf-spine, muxes and hosts get no login NIC with the default routes")
    up.add_argument("--guests", type=int, default=0, metavar="N", help="number of emulated virtual machines, spread over the hosts (default 0)")
    up.add_argument("--driver", choices=("auto", "af_xdp", "af_packet"), default=lifecycle.Options.driver, help="the uplinks' driver (default %(default)s)")
    up.add_argument("--mtu", type=int, default=0, metavar="N", help="the MTU of all links, up to 9000 (default: 1600 in the fabric, 1500 for clients and VMs)")
    up.add_argument("--bare", action="store_true", help="wires, BIRD and nginx only: no manager, mux or agent")
    up.add_argument("--no-gateway", dest="gateway", action="store_false", help="no HTTP API and no console")
    up.add_argument("--gateway-port", type=int, default=0, metavar="N",
                    help=f"the port of the API and the console on {loopback.ADDRESS} (default: the first free one from {loopback.PORTS[0]})")
    up.add_argument("--preload", metavar="FILE", default="", help="a library to preload into the managers (LD_PRELOAD), to inject faults")
    up.add_argument("--timers", choices=timers.BY_NAME, default="production",
                    help="steady: no failure is noticed within 10 s, for a busy machine or a debugger (default production)")
    up.add_argument("--tmpfs", action="store_true", help="keep the lab's files, Raft logs included, in memory")
    up.add_argument("--xdp", action="store_true", help="the muxes forward by XDP")
    up.add_argument("--big-mib", type=int, default=lifecycle.Options.big_mib, metavar="N", help="the size of the VMs' /big (default %(default)s)")
    up.add_argument("--timeout", type=float, default=60, metavar="SECONDS", help="give up after this time (default 60)")
    up.add_argument("-q", "--quiet", action="store_true", help="no progress")

    add("down", "remove a lab, or the remains of a crashed one", cmd_down)
    for name, text, function in (("status", "show nodes and their programs", cmd_status), ("list", "show the labs that exist", cmd_list)):
        add(name, text, function).add_argument("-o", dest="output", choices=("text", "json"), default="text")
    console = add("console", "print a link that signs in to the lab's web console once", cmd_console)
    console.add_argument("--role", metavar="ROLE", help="operator (default), viewer, placer or tenant")
    console.add_argument("--tenant", metavar="NAME", help="see the lab as this tenant")
    execute = add("exec", "run a command inside a node", cmd_exec, node=True)
    execute.add_argument("argv", nargs=argparse.REMAINDER, metavar="-- COMMAND ...")
    shell = add("shell", "an interactive shell inside a node (default mgr1), with anantactl at hand", cmd_shell)
    shell.add_argument("node", nargs="?", default="mgr1", metavar="NODE")
    logs = add("logs", "print the log of a node", cmd_logs, node=True, program=True)
    logs.add_argument("-f", "--follow", action="store_true", help="keep printing new lines")
    kill = add("kill", "send a signal to the node's program", cmd_kill, node=True, program=True)
    kill.add_argument("signal", nargs="?", default="KILL", metavar="SIGNAL", help="name or number (default KILL)")
    start = add("start", "start the node's program again", cmd_start, node=True, program=True)
    start.add_argument("--bin", metavar="DIR", help="run the node's programs from DIR from now on, for example another version")
    add("partition", "cut a node off silently: links stay up, nothing gets through", cmd_partition, node=True)
    add("heal", "end a partition", cmd_heal, node=True)
    cut = add("cut", "break one cable of a node", lambda lab, args: lab.cut(lab.node(args.node), args.to, args.silent), node=True)
    cut.add_argument("--silent", action="store_true", help="lose all frames, but keep the carrier")
    mend = add("mend", "repair a cable", lambda lab, args: lab.mend(lab.node(args.node), args.to), node=True)
    for command in cut, mend:
        command.add_argument("to", metavar="TO", help="the node or the segment at its other end, such as spine1, rack1 or fabric")
    add("migrate", "move a VM to another host while it runs", cmd_migrate, node=True).add_argument("host", metavar="HOST")
    join = add("join", "make a VM a member of a private network, in place of its plain DIPs", cmd_join, node=True)
    join.add_argument("network", metavar="NETWORK", help="one that 'anantactl network create' has made")
    join.add_argument("--tenant", metavar="NAME", required=True, help="the network's tenant")
    join.add_argument("--address", action="append", default=[], metavar="ADDRESS", help="a private address (default: the lowest free ones)")
    return root


def cmd_up(lab, args):
    began = time.monotonic()

    def say(text):
        if not args.quiet:
            print(f"  {time.monotonic() - began:5.1f} s  {text}", flush=True)

    sizes = topology.Sizes(**{name: getattr(args, name) for name in topology.Sizes().as_dict()})
    lab.up(sizes, lifecycle.Options(**{name: getattr(args, name) for name in vars(lifecycle.Options())}), args.timeout, say)
    if not args.quiet:
        print(f"lab '{lab.prefix}' is up after {time.monotonic() - began:.1f} s")
        if lab.topo.sizes.gateway:
            print(f"sign in to its console: {lab.sign_in_link()}")
            print(f"the link works once; '{places.command()} console --name {lab.prefix}' prints another")


def cmd_console(lab: lifecycle.Lab, args: argparse.Namespace) -> None:
    print(lab.sign_in_link(*(["--role", args.role] if args.role else []), *(["--tenant", args.tenant] if args.tenant else [])))


def cmd_down(lab, _):
    print(f"lab '{lab.prefix}' is down" if lab.down() else f"there is no lab '{lab.prefix}'")


def cmd_status(lab, args):
    lab.require()
    nodes = [node_status(lab, node) for node in lab.topo.nodes.values()]
    if args.output == "json":
        print(json.dumps(nodes, indent=2))
        return
    rows = [("NODE", "NAMESPACE", "ADDRESS", "PROGRAM", "PID", "STATE")]
    for node in nodes:
        cut = " (partitioned)" if node["partitioned"] else ""
        for p in node["programs"] or [{"program": "-", "pid": None, "state": "-"}]:
            rows.append((node["node"], node["namespace"], node["address"] or "-", p["program"], str(p["pid"] or "-"), p["state"] + cut))
    print_table(rows)


def node_status(lab, node):
    """What `lab status -o json` says of a node."""
    programs = []
    for name in node.programs:
        process = lab.process(node, name)
        pid = process.pid()
        programs.append({"program": name, "pid": pid, "state": process.state(), "cpu_seconds": processes.cpu_seconds(pid) if pid else 0.0})
    return {"node": node.name, "namespace": node.namespace, "address": node.address or node.address6, "cluster": node.cluster or None,
            "partitioned": lab.is_partitioned(node), "programs": programs}


def cmd_list(_, args):
    labs = []
    for prefix in lifecycle.all_prefixes():
        lab = lifecycle.Lab(prefix)
        labs.append({"name": prefix, "complete": lab.topo is not None, "namespaces": len(namespaces.of_lab(prefix)), **lab.settings.get("sizes", {})})
    if args.output == "json":
        print(json.dumps(labs, indent=2))
    elif labs:
        sizes = topology.Sizes().as_dict()
        print_table([("NAME", "NAMESPACES", *(name.upper() for name in sizes))]
                    + [(row["name"], str(row["namespaces"]), *(str(row.get(name, "?")) for name in sizes)) for row in labs])
    else:
        print("no lab is up")


def cmd_exec(lab, args):
    argv = args.argv[1:] if args.argv[:1] == ["--"] else args.argv
    if not argv:
        raise lifecycle.LabError("exec: which command? (lab exec NODE -- COMMAND ...)")
    if (node := lab.node(args.node)).kind == "guest":
        return lab.guest(node).attend(shlex.join(argv))
    return _become(lab, node, argv)


def cmd_shell(lab, args):
    node = lab.node(args.node)
    if node.kind == "guest":
        return lab.guest(node).attend("sh -i")
    rc_file = f"{lab.directory}/shellrc"
    with open(rc_file, "w", encoding="utf-8") as file:
        file.write(f"PS1='{lab.prefix}:$LAB_NODE# '\n")
    os.environ["LAB_NODE"] = node.name
    return _become(lab, node, ["bash", "--noprofile", "--rcfile", rc_file, "-i"])


def _become(lab, node, argv):
    command = namespaces.inside(node.namespace, *argv)
    sys.stdout.flush()
    os.execvpe(command[0], command, lab.environment(node.cluster))


def cmd_logs(lab, args):
    process = lab.process(lab.node(args.node), args.program)
    if not os.path.exists(process.log):
        raise lifecycle.LabError(f"{args.node} has no log yet")
    os.execvp("tail", ["tail", "-n", "+1", *(["-f"] if args.follow else []), process.log])


def cmd_kill(lab, args):
    lab.kill(lab.node(args.node), _signal_number(args.signal), args.program)


def _signal_number(text):
    try:
        return signal.Signals(int(text)) if text.isdigit() else signal.Signals["SIG" + text.upper().removeprefix("SIG")]
    except (KeyError, ValueError) as error:
        raise lifecycle.LabError(f"there is no signal '{text}'") from error


def cmd_start(lab, args):
    lab.start(lab.node(args.node), args.program, args.bin)


def cmd_migrate(lab, args):
    migration.Migration(lab, lab.node(args.node), lab.node(args.host)).run()


def cmd_join(lab: lifecycle.Lab, args: argparse.Namespace) -> None:
    options = [word for address in args.address for word in ("--address", address)]
    print(*members.join(lab, lab.node(args.node), args.network, args.tenant, options).dips)


def cmd_partition(lab, args):
    lab.partition(lab.node(args.node))


def cmd_heal(lab, args):
    lab.heal(lab.node(args.node))


def print_table(rows):
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    for row in rows:
        print("  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip())


def _interrupted(number, _):
    lifecycle.uninterrupted()  # a hang-up often comes twice, and so does Ctrl-C
    if number == signal.SIGINT:
        raise KeyboardInterrupt
    raise SystemExit(128 + number)


def main(argv):
    args = parser().parse_args(argv)
    if args.name is None:
        args.name = "demo" if args.command == "demo" else os.environ.get("ANANTA_LAB") or "lab"
    # As exceptions, so that an interrupted `up` takes away what it has made.
    if signal.getsignal(signal.SIGINT) != signal.SIG_IGN:
        signal.signal(signal.SIGINT, _interrupted)
    signal.signal(signal.SIGTERM, _interrupted)
    signal.signal(signal.SIGHUP, _interrupted)
    processes.allow_many_descriptors()
    try:
        return args.function(lifecycle.Lab(args.name), args) or 0
    except (lifecycle.LabError, topology.TopologyError, namespaces.NamespaceError, processes.ProcessError, control.Refused, guests.GuestError,
            guest_image.ImageError, migration.MigrationError, frr.FrrError) as error:
        print(f"{places.NAME}: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print(f"{places.NAME}: interrupted", file=sys.stderr)
        return 130
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 141
