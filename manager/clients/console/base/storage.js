// The browser's storage. It may be forbidden or full, and the console works without it.

/** @param {"localStorage" | "sessionStorage"} area @param {string} key */
export function recall(area, key) {
  try {
    return window[area].getItem(`ananta.${key}`);
  } catch {
    return null;
  }
}

/** @param {"localStorage" | "sessionStorage"} area @param {string} key @param {string | null} value null removes it. Returns whether it has worked */
export function remember(area, key, value) {
  try {
    if (value === null) window[area].removeItem(`ananta.${key}`);
    else window[area].setItem(`ananta.${key}`, value);
    return true;
  } catch {
    return false;
  }
}
