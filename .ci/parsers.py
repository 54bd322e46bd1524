"""One parser for each kind of value: finds C code that reads numbers, addresses or lists by itself."""

import re
from collections.abc import Iterator

from sentences import TOKEN, arguments, without_comments

LIBC, LIST, STRICT = "the C library's parsers", "commas", "the strict parsers"
ADVICE = {
    LIBC: "use quantity_parse, typed_addr_parse, typed_host_parse or list_next",
    LIST: "use list_next (common/base/list_reader.h)",
    STRICT: "they read only what Ananta wrote. For input, use options_get_number, quantity_parse or a typed_ parser",
}
# What people type arrives here. Elsewhere, the strict parsers read stored keys and messages.
FRONT_ENDS = ("manager/clients/cli/", "manager/clients/api/", "manager/clients/rpc/", "manager/config/",
              "manager/clients/documents/", "manager/clients/gateway/", "manager/clients/http/", "manager/clients/kubernetes/",
              "common/bgp/", "common/io/json/fields_json.c", "common/io/json/json_reader.c", "common/io/node/node_config.c",
              "hostagent/io/config", "mux/io/config")
KERNEL = "the kernel's text"
OURS = "text that Ananta wrote"
PEER = "a manager's address, which is stored and compared as text"
# For each rule, the files that may break it, and why.
EXCEPTIONS: dict[str, dict[str, str]] = {
    LIBC: {
        "common/model/ip_addr.c": "the parser of addresses",
        **dict.fromkeys(("common/dpdk/card/card_facts.c", "common/dpdk/card/card_numa.c", "common/dpdk/port_fds.c",
                         "common/io/netlink/netlink_links.c", "common/io/node/watchdog_process.c", "common/bpf/loader/inspect.c",
                         "manager/clients/cli/doctor/local_checks.c"), KERNEL),
        **dict.fromkeys(("common/io/rpc/manager_list.c", "common/model/stored_causes.c", "common/model/vip.c", "manager/audit/audit_key.c",
                         "common/io/record/series.c", "common/wire/backup_file.c", "common/io/os/backup_dir.c"), OURS),
        **dict.fromkeys(("common/bgp/bird.c", "manager/clients/cli/doctor/local_bgp.c", "manager/clients/cli/site/facts.c",
                         "manager/clients/cli/site/services.c", "manager/clients/kubernetes/egress/table.c"),
                        "the output of BIRD, nft or systemctl"),
        **dict.fromkeys(("common/io/os/pci_address.h", "common/dpdk/eal.c"), "PCI addresses"),
        "manager/raft/log_check.c": "the names of libraft's files",
        "manager/clients/http/syntax.c": "percent-encoding",
        "common/bpf/loader/filter_set.c": KERNEL,
    },
    LIST: {
        "common/base/list_reader.c": "the parser of lists",
        **dict.fromkeys(("common/base/quantity.c", "common/model/typed_addr.c", "manager/clients/cli/shell/typed_names.c"),
                        "it refuses a comma"),
        "manager/clients/cli/shell/completion.c": "it completes the last item of an unfinished list",
        "common/dpdk/card/card_numa.c": KERNEL,
        **dict.fromkeys(("common/dpdk/uplink/failover_watch.c", "common/dpdk/port.c", "common/io/node/node_config.c"), "DPDK's device arguments"),
        **dict.fromkeys(("common/io/json/json_text.c", "manager/clients/documents/yaml_source.c",
                         "manager/clients/gateway/request/arguments.c", "manager/clients/http/syntax.c",
                         "manager/clients/gateway/request/proxies.c", "manager/clients/gateway/request/sign_on.c",
                         "manager/clients/kubernetes/core/watch/splitter.c"),
                        "the syntax of JSON, YAML or HTTP"),
        **dict.fromkeys(("manager/clients/api/vips/vip_list.c", "manager/clients/cli/bundle/secrets.c",
                         "manager/clients/cli/addresses/dip_view.c", "manager/core/health/refused_peers.c"), OURS),
    },
    STRICT: {
        **dict.fromkeys(("manager/clients/api/audit/audit_window.c", "manager/clients/api/base/page.c",
                         "manager/clients/api/events/events_operations.c", "manager/clients/api/plan/versions.c",
                         "manager/clients/api/snat/snat_leases.c"), "cursors"),
        **dict.fromkeys(("common/io/node/node_config.c", "manager/clients/api/status/evaluate_managers.c",
                         "manager/clients/cli/doctor/local_peers.c", "manager/clients/cli/site/enrol.c",
                         "manager/clients/cli/kubernetes/cluster_add.c", "manager/clients/cli/shell/context.c",
                         "manager/clients/cli/site/request.c", "manager/config/config.c",
                         "manager/clients/kubernetes/identity/inquiry.c", "manager/clients/kubernetes/secret/secret.c",
                         "manager/clients/kubernetes/site/observe.c", "manager/clients/api/status/servers.c",
                         "manager/clients/cli/site/facts.c"), PEER),
        **dict.fromkeys(("manager/clients/cli/vips/changes/apply_print.c", "manager/clients/cli/check/evidence.c",
                         "manager/clients/cli/site/steps.c", "manager/clients/cli/fastpath/fastpath_show.c",
                         "manager/clients/cli/shell/member_names.c", "manager/clients/documents/json_values.c",
                         "manager/clients/kubernetes/site/values.c"), OURS),
        **dict.fromkeys(("manager/clients/kubernetes/api/access.c", "manager/clients/kubernetes/api/transfer.c",
                         "manager/clients/kubernetes/core/watch/follower.c", "manager/clients/kubernetes/decode/decode.c",
                         "manager/clients/kubernetes/decode/service.c", "manager/clients/kubernetes/egress/intake.c"),
                        "what the API server or a kubeconfig says"),
        **dict.fromkeys(("manager/clients/cli/shell/terminal.c", "manager/clients/cli/site/services.c",
                         "manager/clients/rpc/manager_names.c", "manager/clients/http/listener.c",
                         "manager/clients/kubernetes/egress/table.c", "manager/clients/cli/resolver/unbound.c"), "the output of another program"),
        **dict.fromkeys(("manager/clients/gateway/request/sender.c", "manager/clients/http/syntax.c"), "the syntax of HTTP"),
        **dict.fromkeys(("common/io/json/json_reader.c", "manager/clients/documents/yaml_tree.c",
                         "manager/clients/gateway/request/arguments.c"),
                        "it recognises plain digits, and leaves the rest to quantity_parse"),
        **dict.fromkeys(("common/io/json/fields_json.c", "manager/clients/cli/cluster/member_commands.c"),
                        "an identifier in plain digits: a community, a protocol or a manager"),
        **dict.fromkeys(("manager/clients/documents/pool_json.c", "manager/clients/api/search/search.c"),
                        "it asks whether a name or a search term is an address"),
    },
}
LIBC_CALL = re.compile(r"\b(strto(?:u?ll?|[ui]max|l?d|f)|ato(?:i|ll?|f)|[sf]scanf|inet_(?:pton|aton|addr)|strtok(?:_r)?|strsep)\s*\(")
STRICT_CALL = re.compile(r"\b(text_parse_u64|ip_(?:addr|prefix|endpoint)_parse)\s*\(")
SEARCH_CALL = re.compile(r"\b(strc?spn|strr?chr|strchrnul|strpbrk|strstr|memchr|span_cut|cut_at)\s*\(")
COMMA_COMPARISON = re.compile(r"[=!]= ','|case ','")


def has_comma(code: str, given: str) -> bool:
    """Is there a comma in a literal among these arguments, or in a constant that they name?"""
    constants = [value for name, value in re.findall(r'(?:#define|const char) (\w+)(?:\[\] =)? ("[^"\n]*")', code) if re.search(rf"\b{name}\b", given)]
    return any(token[0] in "\"'" and "," in token for token in [*TOKEN.findall(given), *constants])


def findings(path: str, code: str) -> Iterator[tuple[str, int]]:
    """The rule and the line number of each place where the file parses by itself."""
    code = without_comments(code)
    found = [(LIBC, call) for call in LIBC_CALL.finditer(code)]
    found += [(LIST, call) for call in SEARCH_CALL.finditer(code) if has_comma(code, arguments(code, call.end()))]
    found += [(LIST, comparison) for comparison in COMMA_COMPARISON.finditer(code)]
    found += [(STRICT, call) for call in STRICT_CALL.finditer(code) if path.startswith(FRONT_ENDS)]
    for rule, match in found:
        yield rule, code.count("\n", 0, match.start()) + 1


def breaches(sources: dict[str, str]) -> Iterator[str]:
    """`sources` has the text of each file."""
    unused = {(rule, path) for rule, paths in EXCEPTIONS.items() for path in paths}
    for path, code in sources.items():
        for rule, number in findings(path, code):
            unused.discard((rule, path))
            if path not in EXCEPTIONS[rule]:
                yield f"{path}:{number}: reads a value with {rule}; {ADVICE[rule]}"
    for rule, path in sorted(unused):
        yield f"{path}: does not use {rule}; remove it from the exceptions in .ci/parsers.py"
