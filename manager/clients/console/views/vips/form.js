// The form that edits a VIP.

import { drawAndFind, h } from "../../base/dom.js";
import { capital, count } from "../../base/format.js";
import { Poll } from "../../data/poll.js";
import { isTenant, session } from "../../data/session.js";
import { icon } from "../../widgets/icons.js";
import { empty } from "../../widgets/parts.js";
import { Choices } from "../backends/choices.js";
import { SchemaForm } from "../editing/schema-form.js";
import {
  addEndpoint, endpointIndexOf, hasFixedNetwork, isFloating, numberOf, parseVip, preferredPool, PROBE_FIELDS, sharedPort,
  toggleBackend, translatesPort, withBackend, withBackendPort, withEndpoint, withFields, withFollowingPorts, withNetwork,
  withPool, withPorts, withPrivateAddress, withProbeType, withProtocol, withPublicAddress, withVm,
} from "./document.js";

/** @import {Child, Props} from "../../base/dom.js" */
/** @import {Draft} from "../../data/drafts.js" */
/** @import {Change} from "../../widgets/fields.js" */
/** @import {Endpoint, Vip} from "./document.js" */
/** @typedef {import("../../data/api.js").Shapes["Pool"]} Pool */
/** @typedef {{vip: Vip, stored?: Vip, pools: Pool[]}} Subject */

const PROTOCOLS = { tcp: "TCP", udp: "UDP", any: "Other protocols" };
const CLIENTS = { public: "Anybody", private: "Members only" };
const FAMILIES = { "": "Automatic", ipv4: "IPv4", ipv6: "IPv6" };
const LOOKS = {
  "vm.open": { title: "Open ports", item: "open port", fresh: { protocol: "tcp", ports: 22 },
    hint: "A VM with a closed firewall admits only these connections. A VM in security groups follows their rules instead." },
  "vm.open.protocol": { placeholder: "Any" },
  "vm.open.ports": { placeholder: "All" },
  "vm.open.prefix": { title: "Clients' prefix", placeholder: "Anybody" },
};
const LOGS = { "": "Off", all: "All connections" };
const AFFINITIES = { none: "None", client: "By client" };
const BALANCES = { hash: "By hash", load: "By load" };
const PROBES = {
  none: "None", tcp: "TCP", http: "HTTP", https: "HTTPS", tls: "TLS", grpc: "gRPC", grpcs: "gRPC over TLS", udp: "UDP",
  dns: "DNS", ntp: "NTP",
};
/** The label and the placeholder. @type {Record<string, string[] | undefined>} */
const PROBE_INPUTS = {
  port: ["Probe port", "Backend's"], path: ["Path", "/"], service: ["Service", "All"], send: ["Send", "Nothing"],
};

/** @param {Endpoint} endpoint */
const portsText = ({ protocol, port, ports }) =>
  (protocol === "any" ? PROTOCOLS.any : `${protocol.toUpperCase()} ${ports ?? port ?? ""}`);

/** Returns any address of the VIP's family, or "" if that is still open. @param {Subject} subject */
function familyOf({ vip, pools }) {
  const pool = pools.find((other) => other.pool === vip.pool && other.usage.length === 1);
  const backend = vip.endpoints?.flatMap(({ dips }) => dips).at(0)?.dip;
  const chosen = vip.family && { ipv4: "0.0.0.0", ipv6: "::" }[vip.family];
  return String(vip.vip || (vip.private !== "auto" && vip.private) || chosen || backend || pool?.addresses[0] || "");
}

export class Form extends SchemaForm {
  choices = new Choices();
  /** The endpoint that is open. */
  index = 0;
  /** The backends' port while the endpoint has no backend that could hold it. */
  firstPort = "";
  /** @type {(vip: Vip) => void} */
  change = () => {};
  /** A new endpoint as it was when its port got the focus, so that the keys in between leave no trace. @type {Endpoint | undefined} */
  #beforeTyping;
  /** The tenant of a new VIP. */
  #tenant = "";
  #networks = new Poll("/v1/networks", () => (this.#tenant ? { tenant: this.#tenant, brief: true, limit: 1000 } : null),
    { once: true });

  /** @param {Poll<"/v1/pools">} [pools] only a new VIP has them */
  constructor(pools) {
    super("put", "/v1/vips/{vip}", LOOKS);
    this.pools = pools;
  }

  /**
   * Opens the endpoint of a field, and filters for its backend.
   * @param {string | undefined} path @param {Draft} draft
   */
  reveal(path, { text }) {
    this.index = endpointIndexOf(path) ?? this.index;
    const backend = /\.dips\[(\d+)\]/.exec(path ?? "")?.[1];
    if (!drawAndFind(`field-${path}`) && backend) {
      this.choices.text = parseVip(text)?.endpoints?.[this.index].dips[Number(backend)]?.dip ?? "";
    }
  }

  /** A tenant without networks gets neither field. @param {Subject} subject */
  #network({ vip, pools }) {
    this.#tenant = vip.tenant ?? "";
    this.#networks.refresh(false);
    const names = (this.#networks.data?.items ?? []).map(({ network }) => [network, network]);
    const pool = preferredPool(pools, vip.tenant);
    return [
      (names.length > 0 || vip.in !== undefined) &&
        this.select("Network", "in", vip.in ?? "", { "": "None", ...Object.fromEntries(names) }, (name) =>
          this.change(withNetwork(vip, name, pool))),
      vip.in !== undefined &&
        this.select("Clients", "clients", vip.private === undefined ? "public" : "private", CLIENTS, (clients) =>
          this.change(clients === "private" ? withPrivateAddress(vip, "") : withPublicAddress(vip, pool))),
    ];
  }

  /** @param {Subject} subject */
  #address({ vip, pools }) {
    if (vip.private !== undefined) {
      return this.input("Private address", "private", vip.private === "auto" ? "" : vip.private,
        (text) => this.change(withPrivateAddress(vip, text)), { placeholder: "The next free one" });
    }
    const options = Object.fromEntries(pools.map(({ pool, usage }) => {
      const free = usage.reduce((sum, family) => sum + family.free, 0);
      return [pool, `${pool} (${free > 1e6 ? "many" : count(free)} free)`];
    }));
    const pool = vip.pool ?? (vip.vip === undefined ? "default" : "");
    return [
      this.select("Pool", "pool", pool, { ...options, "": "No pool" }, (name) => this.change(withPool(vip, name))),
      (vip.family || (vip.vip === undefined && pools.some((other) => other.pool === pool && other.usage.length > 1))) &&
        this.select("Family", "family", vip.family ?? "", FAMILIES, (family) => this.change(withFields(vip, { family }))),
      vip.vip !== undefined && this.input("Address", "vip", vip.vip, (text) => this.change({ ...vip, vip: text }),
        { placeholder: isTenant() && "The next free one" }),
    ];
  }

  /** A VIP keeps its tenant and its address, so only a new one has those fields. @param {Subject} subject */
  #identity(subject) {
    const { vip, stored } = subject;
    const tenants = Object.fromEntries((session.caller?.tenants ?? []).map((name) => [name, name]));
    /** @param {"name" | "tenant" | "connection_log"} name @returns {Change} */
    const set = (name) => (text) => this.change(withFields(vip, { [name]: text }));
    return h("div.inputs.roomy", {},
      this.input("Name", "name", vip.name, set("name")),
      !stored && [
        isTenant()
          ? this.select("Tenant", "tenant", vip.tenant ?? "", tenants, set("tenant"))
          : this.input("Tenant", "tenant", vip.tenant, set("tenant")),
        !isFloating(vip) && this.#network(subject),
        this.#address(subject),
      ],
      stored && this.select("Connection log", "connection_log", vip.connection_log ?? "", LOGS, set("connection_log")));
  }

  /** @param {number} index @param {string} focused the ID that gets the focus */
  #open(index, focused) {
    this.index = index;
    this.firstPort = "";
    drawAndFind(focused)?.focus();
  }

  /** @param {Vip} vip */
  #endpointButtons(vip) {
    const { endpoints = [] } = vip;
    const add = () => {
      this.change(addEndpoint(vip));
      this.#open(endpoints.length, `field-endpoints[${endpoints.length}].port`);
    };
    return h("div.row", { role: "group", "aria-label": "Ports" },
      endpoints.map((endpoint, i) => h("button", {
        id: `port${i}`, "aria-pressed": String(i === this.index), onclick: () => this.#open(i, `port${i}`),
      }, portsText(endpoint))),
      h("button.quiet", { key: "add", id: "add-port", onclick: add }, icon("plus"), vip.vm ? "Balance a port over other VMs" : "Add a port"));
  }

  /** @param {Subject} subject @param {Endpoint} endpoint @param {string} path @param {(endpoint: Endpoint) => void} change */
  #ports({ vip, stored }, endpoint, path, change) {
    const { dips, ports } = endpoint;
    const others = (vip.endpoints ?? []).filter((other) => other !== endpoint);
    const isNew = !stored?.endpoints?.some(({ name }) => name === endpoint.name);
    /** @type {Change} */
    const setBackendPort = (text) => {
      this.firstPort = text;
      change(withBackendPort(endpoint, numberOf(text)));
    };
    // A port that is wrong at all backends is this field's fault.
    const isShared = dips.length > 0 && dips.every(({ port }) => port === dips[0].port);
    return h("div.inputs", {},
      this.select("Protocol", `${path}.protocol`, endpoint.protocol, PROTOCOLS, (text) =>
        change(withProtocol(endpoint, text))),
      endpoint.protocol !== "any" &&
        this.input("Port or range", `${path}.${ports === undefined ? "port" : "ports"}`, ports ?? endpoint.port,
          (text) => change(this.#beforeTyping ? withFollowingPorts(this.#beforeTyping, text, others) : withPorts(endpoint, text)),
          { onfocus: () => (this.#beforeTyping = isNew ? endpoint : undefined) }),
      translatesPort(endpoint) && this.input("Backend port", isShared ? `${path}.dips[0].port` : "backend-port",
        dips.length ? sharedPort(dips) : this.firstPort, setBackendPort,
        { inputmode: "numeric", placeholder: dips.length ? !isShared && "Various" : endpoint.port }),
      this.input("Endpoint name", `${path}.name`, endpoint.name, (name) => change({ ...endpoint, name })));
  }

  /**
   * @param {Endpoint} endpoint
   * @param {string} path
   * @param {(endpoint: Endpoint) => void} change
   * @param {Endpoint} [stored]
   */
  #probe(endpoint, path, change, stored) {
    const { probe } = endpoint;
    const chosen = probe ? probe.type ?? "none" : "";
    return h("div.inputs", {},
      this.select("Probe", `${path}.probe.type`, chosen, { "": stored ? "Unchanged" : "Default", ...PROBES }, (type) =>
        change(withProbeType(endpoint, type, stored))),
      probe && chosen !== "none" && ["port", ...(PROBE_FIELDS[probe.type] ?? [])].map((name) => {
        const [title, placeholder] = PROBE_INPUTS[name] ?? [];
        /** @type {Change} */
        const set = (text) =>
          change({ ...endpoint, probe: withFields(probe, { [name]: name === "port" ? numberOf(text) : text }) });
        return title && this.input(title, `${path}.probe.${name}`, probe[name], set, { placeholder });
      }));
  }

  /** @param {Endpoint} endpoint @param {string} path @param {(endpoint: Endpoint) => void} change */
  #balancing(endpoint, path, change) {
    const hasBalance = endpoint.protocol === "tcp" || endpoint.balance !== undefined;
    const hasMinimum = endpoint.dips.some(({ backup, priority }) => backup || priority) || endpoint.min_backends !== undefined;
    return (hasBalance || hasMinimum) && h("div.inputs", {},
      hasBalance && this.select("Balance", `${path}.balance`, endpoint.balance ?? "hash", BALANCES, (balance) =>
        change(withFields(endpoint, { balance: balance === "hash" ? "" : balance }))),
      (hasBalance || endpoint.max_connections) && this.input("Limit of each backend", `${path}.max_connections`,
        endpoint.max_connections, (text) => change(withFields(endpoint, { max_connections: numberOf(text) })),
        { inputmode: "numeric", placeholder: "No limit" }, "connections"),
      (hasBalance || endpoint.max_client_connections) && this.input("Limit of each client", `${path}.max_client_connections`,
        endpoint.max_client_connections, (text) => change(withFields(endpoint, { max_client_connections: numberOf(text) })),
        { inputmode: "numeric", placeholder: "No limit" }, "connections at each backend"),
      hasMinimum && this.input("Backups serve below", `${path}.min_backends`, endpoint.min_backends,
        (text) => change(withFields(endpoint, { min_backends: numberOf(text) })),
        { inputmode: "numeric", placeholder: 1 }, "eligible backends"));
  }

  /** @param {Endpoint} endpoint @param {string} path @param {(endpoint: Endpoint) => void} change */
  #affinity(endpoint, path, change) {
    return h("div.inputs", {},
      this.select("Affinity", `${path}.affinity`, endpoint.affinity ?? "none", AFFINITIES, (affinity) =>
        change(withFields(endpoint, affinity === "none" ? { affinity: "", affinity_timeout_s: "" } : { affinity }))),
      endpoint.affinity === "client" && this.input("Keep a client for", `${path}.affinity_timeout_s`, endpoint.affinity_timeout_s,
        (text) => change(withFields(endpoint, { affinity_timeout_s: numberOf(text) })),
        { inputmode: "numeric", placeholder: 0 }, "seconds after its last connection"));
  }

  /** @param {Subject} subject @param {Endpoint} endpoint @param {string} path @param {Endpoint} [storedEndpoint] */
  #backends(subject, endpoint, path, storedEndpoint) {
    const { vip, stored } = subject;
    const picked = (vip.endpoints ?? []).flatMap(({ dips }) => dips);
    // Until an operator names a tenant, the first backend decides it.
    const isTenantOpen = !stored && !picked.length && !vip.in && vip.tenant === "default" && !isTenant();
    // So does it decide the network, until one is chosen.
    const network = vip.in ?? (stored || picked.length ? "" : undefined);
    /** @type {Map<string, number[]>} */
    const indexes = new Map();
    endpoint.dips.forEach(({ dip }, i) => indexes.set(dip, [...indexes.get(dip) ?? [], i]));
    const isShared = endpoint.dips.every(({ port }) => port === endpoint.dips[0].port);

    /** @param {string} dip */
    const toggle = (dip) => {
      const known = this.choices.lookup(dip);
      const tenant = (isTenantOpen && known?.tenant) || vip.tenant;
      const changed = toggleBackend(endpoint, known?.address ?? dip, storedEndpoint, numberOf(this.firstPort));
      this.firstPort = String(sharedPort(endpoint.dips) ?? this.firstPort);
      this.change(withEndpoint(withFields(vip, { tenant, in: vip.in ?? known?.network }), this.index, changed));
    };

    /** @param {string} dip @param {Child} name */
    const row = (dip, name) => {
      const instances = indexes.get(dip) ?? [];
      const marks = instances.length ? this.marks(`${path}.dips[${instances[0]}].dip`) : {};
      const box = h("label.choice", {},
        h("input", { type: "checkbox", ...marks, checked: instances.length > 0, onchange: () => toggle(dip) }), name);
      return instances.length ? [box, ...instances.flatMap((i) => inputsOf(dip, i))] : box;
    };

    /** @param {string} dip @param {number} i */
    const inputsOf = (dip, i) => {
      const at = `${path}.dips[${i}]`;
      const ownsPortError = i > 0 || !isShared;
      /** @param {"port" | "weight"} field @param {Props} props */
      const input = (field, props) => h("label.brief", {}, h("small", {}, capital(field)), h("input", {
        ...props, "aria-label": `${capital(field)} of ${this.choices.lookup(dip)?.vm ?? dip}`, inputmode: "numeric",
        value: endpoint.dips[i][field] ?? "",
        oninput: ({ target }) => this.change(withEndpoint(vip, this.index,
          withBackend(endpoint, i, { [field]: numberOf(target.value.trim()) }))),
      }));
      return [
        translatesPort(endpoint) && input("port", ownsPortError ? this.marks(`${at}.port`) : {}),
        input("weight", { ...this.marks(`${at}.weight`), placeholder: 1 }),
        h("label.brief", {}, h("small", {}, "Backup"), h("input", {
          type: "checkbox", role: "switch", ...this.marks(`${at}.backup`), checked: Boolean(endpoint.dips[i].backup || endpoint.dips[i].priority),
          "aria-label": `Backup role of ${this.choices.lookup(dip)?.vm ?? dip}`,
          onchange: ({ target }) => this.change(withEndpoint(vip, this.index,
            withBackend(endpoint, i, { backup: target.checked || undefined, priority: undefined }))),
        })),
        this.error(`${at}.dip`, `${at}.weight`, `${at}.backup`, ownsPortError ? `${at}.port` : ""),
      ];
    };

    const listed = [...(storedEndpoint?.dips ?? []), ...endpoint.dips].map(({ dip }) => dip);
    return h("fieldset.picker", { ...this.marks(`${path}.dips`), "aria-invalid": false, tabindex: -1 },
      h("legend", {}, "Backends ", h("small", {}, `${count(endpoint.dips.length)} picked`)),
      this.choices.describe(listed, { family: familyOf(subject), tenant: isTenantOpen ? undefined : vip.tenant, network }, row),
      this.error(`${path}.dips`));
  }

  /** @param {Subject} subject @param {Endpoint} endpoint */
  #endpoint(subject, endpoint) {
    const path = `endpoints[${this.index}]`;
    const stored = subject.stored?.endpoints?.find(({ name }) => name === endpoint.name);
    /** @param {Endpoint | undefined} changed */
    const change = (changed) => this.change(withEndpoint(subject.vip, this.index, changed));
    const remove = () => {
      change(undefined);
      this.#open(0, "add-port");
    };
    return h("div.stack.endpoint", { key: this.index, role: "group", "aria-label": portsText(endpoint) },
      this.#ports(subject, endpoint, path, change),
      this.#backends(subject, endpoint, path, stored),
      this.#probe(endpoint, path, change, stored),
      this.#balancing(endpoint, path, change),
      this.#affinity(endpoint, path, change),
      h("div", {}, h("button", { onclick: remove }, "Remove this port")));
  }

  /** The VM that has the whole address. Its network becomes the VIP's. @param {Subject} subject */
  #vm(subject) {
    const { vip, stored } = subject;
    const network = hasFixedNetwork(vip) ? vip.in ?? "" : undefined;
    const reference = network === undefined && vip.in ? `${vip.vm?.dip}%${vip.in}@${vip.tenant}` : vip.vm?.dip;
    const picked = vip.vm && reference && (network ? reference : this.choices.lookup(reference)?.dip ?? reference);
    const isTenantOpen = !stored && !vip.vm && vip.tenant === "default" && !isTenant();

    /** @param {string | undefined} dip */
    const pick = (dip) => {
      const known = dip === undefined ? undefined : this.choices.lookup(dip);
      const vm = dip === undefined ? undefined : { dip: known?.address ?? dip, network: known?.network };
      this.change(withVm(withFields(vip, { tenant: (isTenantOpen && known?.tenant) || vip.tenant }), vm, stored));
    };
    /** @param {string | undefined} dip @param {Child} name */
    const row = (dip, name) =>
      h("label.choice", {}, h("input", { type: "radio", name: "vm", checked: dip === picked, onchange: () => pick(dip) }), name);

    const wanted = { family: familyOf(subject), tenant: isTenantOpen ? undefined : vip.tenant, network };
    return h("fieldset.picker", { ...this.marks("vm.dip"), "aria-invalid": false, tabindex: -1 },
      h("legend", {}, "VM"),
      this.choices.describe(picked ? [picked] : [], wanted, row),
      row(undefined, "No VM. Keep the address reserved"),
      this.error("vm.dip"));
  }

  /** @param {Draft} draft @param {(vip: Vip) => void} change */
  describe({ text, base }, change) {
    const vip = parseVip(text);
    if (!vip) {
      return empty("warn", "The form cannot show this document",
        "Correct it in the Document tab, or discard your changes.");
    }
    const { endpoints = [], vm } = vip;
    const subject = { vip, stored: this.pools ? undefined : parseVip(base) ?? {}, pools: this.pools?.data?.items ?? [] };
    this.change = change;
    this.index = Math.max(0, Math.min(this.index, endpoints.length - 1));
    return [
      this.#identity(subject),
      isFloating(vip) && this.#vm(subject),
      vm && this.part("vm.open", vm.open, (open) => change({ ...vip, vm: withFields(vm, { open }) })),
      (subject.stored || !isFloating(vip)) && this.#endpointButtons(vip),
      endpoints.length > 0 && this.#endpoint(subject, endpoints[this.index]),
    ];
  }
}
