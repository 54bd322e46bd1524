// The fragment of the URL holds all that selects a view, so a link can be shared and survives signing in.

/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */

/** Omits empty values. @param {Query} query */
export function queryString(query) {
  const given = Object.entries(query).filter(([, value]) => value || value === 0);
  return given.length ? `?${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}` : "";
}

/** @param {string[]} path @param {Query} query */
export const href = (path, query = {}) => `#/${path.map(encodeURIComponent).join("/")}${queryString(query)}`.replaceAll("%3A", ":");

/** @param {string} part */
function decode(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** @returns {{path: string[], query: Record<string, string | undefined>}} */
export function route() {
  const [path, ...query] = location.hash.slice(1).split("?");
  return { path: path.split("/").filter(Boolean).map(decode), query: Object.fromEntries(new URLSearchParams(query.join("?"))) };
}

/** Links to this view with some parameters changed. @param {Query} changes */
export const hrefWith = (changes) => href(route().path, { ...route().query, ...changes });

/** Changes parameters without adding to the browser's history. @param {Query} changes */
export const setQuery = (changes) => location.replace(hrefWith(changes));
