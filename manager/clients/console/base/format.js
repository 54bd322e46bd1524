// Numbers and times as text. An unknown value is a dash, never a zero.

/** @typedef {number | null | undefined} Value */

export const UNKNOWN = "–";
const PREFIXES = ["", "k", "M", "G", "T", "P"];
const GROUPED = new Intl.NumberFormat("en");
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const DATE = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium" });

/** @param {Value} value */
export const count = (value) => (typeof value === "number" ? GROUPED.format(value) : UNKNOWN);

/** @param {number} n @param {string} one @param {string} many */
export const counted = (n, one, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;

/** Three digits and an SI prefix. @param {Value} value @param {string} unit */
export function scaled(value, unit = "") {
  if (typeof value !== "number") return UNKNOWN;
  let power = 0;
  for (; value >= 999.5 && power < PREFIXES.length - 1; power++) value /= 1000;
  return `${Number(value < 1 ? value.toFixed(2) : value.toPrecision(3))}${unit && " "}${PREFIXES[power]}${unit}`;
}

/** @param {Value} value */
export const bitRate = (value) => scaled(value, "bit/s");

/** @param {Value} value */
export const packetRate = (value) => scaled(value, "pps");

/** @param {Value} value */
export const perSecond = (value) => (typeof value === "number" ? `${scaled(value)}/s` : UNKNOWN);

/** @param {Value} share from 0 to 1 */
export function percent(share) {
  if (typeof share !== "number" || !Number.isFinite(share)) return UNKNOWN;
  return share > 0 && share < 0.005 ? "<1%" : `${Math.round(share * 100)}%`;
}

/** @param {number} ms */
export function duration(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`;
}

/** @param {string | number} time */
export const clock = (time) => CLOCK.format(new Date(time));

/** @param {string | number} time */
export const dateTime = (time) => DATE.format(new Date(time));

/** Rewrites the UTC times in a sentence as local ones. @param {string} text */
export const localTimes = (text) =>
  text.replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, (time) => {
    if (Number.isNaN(Date.parse(time))) return time;
    return new Date(time).toDateString() === new Date().toDateString() ? clock(time) : dateTime(time);
  });

/** Capitalizes the first word, unless it looks like a name or a field: "mux1", "port:". @param {string} text */
export const capital = (text) => text.replace(/^[a-z](?=[a-z]*(,? |$))/, (letter) => letter.toUpperCase());

const OPENERS = new RegExp(`^(${[
  "the|an?|it|its|they|their|there|this|that|these|no|none|nothing|nobody|somebody|all|each|every|only|one|another|both|you|your",
  "is|are|has|must|needs|cannot|does|if|when|with|without|for|of|in|at|as|so|too|how|whether|new connections|muxes|clients|unknown",
  "add|check|give|remove|repair|run|see|start|take|use|expected",
  '(endpoint|backend|host|mux|manager|pool|network|group|tenant)(?= ["\\d])',
].join("|")}) `);

/** Capitalizes a sentence of the managers. It may begin with a name, so only the usual first words change. @param {string} text */
export const sentence = (text) => (OPENERS.test(text) ? capital(text) : text);

const ACRONYMS = /\b(vip|dip|vm|snat|bgp|bfd|mtu|tcp|udp|icmp|sctp|gre|esp|ah|arp|dns|mld|bird)(?=s?\b)/g;

/** Turns an identifier into a label: "dip-unhealthy" becomes "DIP unhealthy". @param {string} name */
export const label = (name) => capital(name.replace(/[-_]/g, " ").replace(ACRONYMS, (word) => word.toUpperCase()));

/** Appends a number to a name that one of the others has. @param {string} name @param {{name?: string | null}[]} others */
export function unusedName(name, others) {
  let unused = name;
  for (let n = 2; others.some((other) => other.name === unused); n++) unused = `${name}-${n}`;
  return unused;
}

/** @param {string} address @param {number | string | null | undefined} port */
export function withPort(address, port) {
  if (!port) return address;
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

/** It skips commands in backticks, prefixes, MAC addresses and times. */
const ADDRESS = /`[^`]*`|(?<![\w.:/-])((?:\d+\.){3}\d+|(?=[\da-f:]*::|(?:[\da-f]+:){7})[\da-f:]*(?:[\da-f]|::))(%[\w.@-]*\w)?(?![\w/%]|\.\d|:[\da-f]*:)/g;

/** Replaces each address in a sentence, with its %NETWORK. @param {string} text @param {(address: string) => string} replace */
export const replaceAddresses = (text, replace) => text.replace(ADDRESS, (match, address) => (address ? replace(match) : match));
