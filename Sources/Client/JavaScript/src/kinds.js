/** The most entries. With one more, all are forgotten. */
const LIMIT = 4_096;

/**
 * Which rules are meters and which are guards, as their last admitted calls have shown. A list of permits has an entry
 * of its own. This is only a hint, since a rule may change at any time.
 */
export class Kinds {
  /** @type {Map<string, "meter" | "guard">} */
  #known = new Map();

  /** @param {string} rules */
  of(rules) {
    return this.#known.get(rules);
  }

  /**
   * Takes the body that has admitted a call with only an automatic id.
   * @type {(rules: string, body: { remembered?: boolean, isolated?: boolean }) => void}
   */
  learn(rules, { remembered, isolated }) {
    const kind = remembered ? "meter" : "guard";
    if (isolated || this.#known.get(rules) === kind) return;
    if (this.#known.size === LIMIT) this.#known.clear();
    this.#known.set(rules, kind);
  }
}
