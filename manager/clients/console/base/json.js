// JSON as people edit it: a compact layout, and the places of fields and syntax errors.

/** @typedef {{start: number, end: number}} Span */

const TOKEN = /"(?:[^"\\\n]|\\.)*"|[\w.+-]+|[^ \t\r\n]|$/g;
const INLINE_MAX = 72;
const DEPTH_MAX = 32;

/** Puts a short, flat item of a list, such as a DIP, on one line. @param {unknown} value @returns {string} */
export function formatJson(value, indent = "", isItem = false) {
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  const isList = Array.isArray(value);
  const [open, close] = isList ? "[]" : "{}";
  const parts = Object.entries(value).map(([key, item]) => (isList ? "" : `${JSON.stringify(key)}: `) + formatJson(item, `${indent}  `, isList));
  const line = parts.join(", ");
  if (!line || (isItem && line.length <= INLINE_MAX && !line.includes("\n"))) return open + line + close;
  return `${open}\n${parts.map((part) => `${indent}  ${part}`).join(",\n")}\n${indent}${close}`;
}

/** @param {string} token @returns {unknown} undefined if it is no value */
function scalar(token) {
  try {
    return JSON.parse(token);
  } catch {
    return undefined;
  }
}

/**
 * Maps paths such as "endpoints[0].port" to their values' places. JSON.parse cannot do this: its errors differ by browser, and it accepts a
 * field twice.
 * @param {string} text
 * @returns {{spans: Map<string, Span>, error?: Span & {message: string}}}
 */
export function scanJson(text) {
  const tokens = [...text.matchAll(TOKEN)].map((match) => ({ text: match[0], start: match.index, end: match.index + match[0].length }));
  /** @type {Map<string, Span>} */
  const spans = new Map();
  let at = 0;
  /** @param {string} sign */
  const take = (sign) => tokens[at].text === sign && ++at;

  /** @param {string} parent */
  function field(parent) {
    const name = scalar(tokens[at].text);
    if (typeof name !== "string") throw new SyntaxError("Expected a field name in double quotes.");
    const path = parent ? `${parent}.${name}` : name;
    if (spans.has(path)) throw new SyntaxError(`The field ${path} appears twice.`);
    at++;
    if (!take(":")) throw new SyntaxError("Expected a colon.");
    return path;
  }

  /** @param {string} path @param {number} depth */
  function value(path, depth) {
    if (depth > DEPTH_MAX) throw new SyntaxError("The document is nested too deeply.");
    const { start } = tokens[at];
    const close = (take("{") && "}") || (take("[") && "]");
    if (!close) {
      if (scalar(tokens[at].text) === undefined) throw new SyntaxError("Expected a value. Text needs double quotes.");
      at++;
    }
    for (let n = 0; close && !take(close); n++) {
      if (n && !take(",")) throw new SyntaxError(`Expected a comma or "${close}".`);
      value(close === "]" ? `${path}[${n}]` : field(path), depth + 1);
    }
    spans.set(path, { start, end: tokens[at - 1].end });
  }

  try {
    value("", 0);
    if (tokens[at].text) throw new SyntaxError("Expected the end of the document.");
    return { spans };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return { spans, error: { ...tokens[at], message: error.message } };
  }
}

/** Finds a field's value or, if the field is missing, the start of its nearest parent. @param {string} text @param {string} path */
export function findField(text, path) {
  const { spans } = scanJson(text);
  for (let end = path.length; end > 0; end = Math.max(path.lastIndexOf(".", end - 1), path.lastIndexOf("[", end - 1))) {
    const span = spans.get(path.slice(0, end));
    if (span) return end === path.length ? span : { start: span.start, end: span.start };
  }
  return undefined;
}
