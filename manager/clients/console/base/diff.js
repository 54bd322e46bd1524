// Compares lists of lines by Myers's algorithm ("An O(ND) Difference Algorithm and Its Variations", 1986).

/** @typedef {{sign: " " | "+" | "-", text: string}} Line */

// The search takes memory in the square of the edits. Beyond this bound, the whole text counts as replaced.
const EDITS_MAX = 1000;

/** @typedef {{x: number, sign: Line["sign"], start: number, previous?: Step}} Step an edit, and the equal lines from `start` to `x` after it */

/** @param {string[]} before @param {string[]} after @returns {Step | undefined} the last step of a shortest script */
function search(before, after) {
  /** @type {Map<number, Step>} the furthest step on each diagonal */
  const furthest = new Map();
  for (let edits = 0; edits <= EDITS_MAX; edits++) {
    for (let k = -edits; k <= edits; k += 2) {
      const [left, above] = [furthest.get(k - 1), furthest.get(k + 1)];
      const removes = left && (!above || left.x >= above.x);
      const start = removes ? left.x + 1 : (above?.x ?? 0);
      let x = start;
      while (x < before.length && before[x] === after[x - k]) x++;
      furthest.set(k, { x, start, sign: removes ? "-" : "+", previous: removes ? left : above });
      if (x === before.length && x - k === after.length) return furthest.get(k);
    }
  }
  return undefined;
}

/** @param {string[]} before @param {string[]} after @returns {Line[]} */
export function diffLines(before, after) {
  /** @param {Line["sign"]} sign @param {string[]} texts */
  const marked = (sign, texts) => texts.map((text) => ({ sign, text }));
  let step = search(before, after);
  if (!step) return [...marked("-", before), ...marked("+", after)];
  const runs = [];
  for (let y = after.length; step; step = step.previous) {
    runs.push(marked(" ", before.slice(step.start, step.x)));
    y -= step.x - step.start;
    if (step.previous) runs.push(marked(step.sign, [step.sign === "-" ? before[step.start - 1] : after[--y]]));
  }
  return runs.reverse().flat();
}
