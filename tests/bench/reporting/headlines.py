"""Writes the sentences that hold all measured figures of the README. Each has its own line, as tests/readme-promises.txt needs it."""

from typing import Callable

from . import balance, cost, lab_tests, ports, survival
from .part import number
from .record import OURS, Figures, Run
from .runner import BUSY


def of_survival(figures: Figures) -> str:
    slow_s, fast_s = survival.PERIODS_S
    ours, beamer, glb, maglev = (survival.range_text(figures, design, fast_s) for design in (OURS, "beamer", "glb", "maglev"))
    return (f"Ananta breaks **{ours} of {survival.CONNECTIONS:,}** simulated connections while balancers die and a tenth of the backends change "
            f"every {fast_s} s.\n"
            f"Our imitations break {maglev} for Maglev, {glb} for GLB and {beamer} for Beamer, depending on the routers' hash.\n"
            f"Such fast changes are their weak spot: Beamer breaks only {survival.range_text(figures, 'beamer', slow_s)} "
            f"if the backends change every {slow_s} s.\n"
            f"Of {survival.CONNECTIONS:,} long connections, which last 3 to 12 times `drain_s` while backends are added, fail and return, "
            f"Ananta breaks **{survival.most_of_lasting(figures)}**.")


def of_agent(figures: Figures) -> str:
    few, many = (number(ports.ratio(figures[load], "ovs")) for load in ("inbound", "many-flows"))
    return f"With DPDK, the agent needs **{few} times the CPU time of OVS-DPDK** to deliver a packet to a VM through NAT, or {many} times with 400,000 flows."


def of_balance(figures: Figures) -> str:
    rows = [figures[f"slow-75 {uplink}"] for uplink in balance.UPLINKS]
    by_hash, by_load = (max(row[f"{name} lost"].median for row in rows) for name in ("hash", "load"))
    return (f"When one of eight backends is slow, balancing by load cuts the requests that time out **from {by_hash:.0f} % to {by_load:.2g} %**.\n"
            f"Its 99th percentile is {span([row['ratio'].median for row in rows])} times that of HAProxy's `leastconn`, at 75 % load.")


def of_paper(figures: Figures) -> str:
    fastpath = figures["fastpath"]
    return (f"In the paper's experiments, the muxes carry only **{fastpath['packets'].median:.0f} of the {fastpath['without'].median:,.0f} packets** "
            "of an upload between VMs, because the hosts then talk directly.\n"
            f"Only {figures['defaults']['percent'].median:.2f} % of outbound connections ask the managers for ports. The paper reports 1 % in production.")


def of_cost(times: Figures, instructions: Figures) -> str:
    nftables = span([cost.total_ratio(times, load, "nftables") for load in cost.MAIN_LOADS])
    ipvs = span([cost.total_ratio(instructions, load, "ipvs") for load in cost.MAIN_LOADS])
    remark = "".join(dict.fromkeys(cost.total_remark(figures, load) for figures in (times, instructions) for load in cost.MAIN_LOADS))
    return (f"With BPF, balancer and backend together need **{nftables} times the CPU time of nftables' NAT** for small requests.\n"
            f"They need {ipvs} times the instructions of IPVS{remark}.")


def of_failover(figures: Figures) -> str:
    ours, keepalived = (lab_tests.seconds_text([row[who] for row in figures.values()]) for who in (OURS, "keepalived"))
    return f"Two or three servers fail over in **{ours}**, and keepalived with its defaults takes {keepalived}."


def span(values: list[float]) -> str:
    return " to ".join(dict.fromkeys(map(number, (min(values), max(values)))))


def timed(run: Run, write: Callable[..., str], *parts: str) -> str:
    """Returns the sentences about these parts, with a warning if the machine was busy."""
    text = write(*(run.parts[name].figures for name in parts))
    if run.was_busy or any(BUSY in run.parts[name].own_run for name in parts):
        return text + " The machine was busy."
    return text


def as_markdown(run: Run) -> str:
    items = [of_survival(run.parts["survival"].figures), timed(run, of_agent, "vhost"), timed(run, of_balance, "balance"),
             of_paper(run.parts["paper"].figures), timed(run, of_cost, "cost", "counted"), timed(run, of_failover, "failover")]
    return "".join("- " + item.replace("\n", "\n  ") + "\n" for item in items)
