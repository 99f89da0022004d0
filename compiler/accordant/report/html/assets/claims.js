// The claims of a spec with their verdicts, each to be opened for the reasons.

const SIGNS = { good: "✓", bad: "✗", open: "?", plain: "·" };

/**
 * A verdict as a sign; its word stands beside it.
 * @param {Tone} tone
 */
function sign(tone) {
  return make("span", { class: `sign ${tone}`, "aria-hidden": "true" }, SIGNS[tone]);
}

class ClaimsView {
  /**
   * @param {Claim[]} claims
   * @param {(claim: Claim | null) => void} chosen
   * @param {(execution: number) => void} play
   */
  constructor(claims, chosen, play) {
    this.claims = new Map(claims.map((claim) => [claim.name, claim]));
    this.chosen = chosen;
    this.play = play;
    /** @type {Map<string, HTMLDetailsElement>} */
    this.rows = new Map();
    this.element = make("section", { class: "claims" }, make("h3", {}, "Claims"));
    for (const group of new Set(claims.map((claim) => claim.group))) {
      const members = claims.filter((claim) => claim.group === group);
      this.element.append(make("h4", {}, group), ...members.map((claim) => this.row(claim)));
    }
  }

  /** @param {Claim} claim */
  row(claim) {
    const row = make(
      "details",
      { class: `claim ${claim.tone}` },
      make(
        "summary",
        {},
        sign(claim.tone),
        breakable(claim.name),
        make("span", { class: "word" }, claim.verdict),
      ),
    );
    row.addEventListener("toggle", () => {
      if (row.open) {
        for (const other of this.rows.values()) if (other !== row) other.open = false;
        if (row.childElementCount === 1) row.append(this.reasons(claim));
        this.chosen(claim);
      } else if (![...this.rows.values()].some((other) => other.open)) {
        this.chosen(null);
      }
    });
    this.rows.set(claim.name, row);
    return row;
  }

  /** @param {Claim} claim */
  reasons(claim) {
    const leaning = [...this.claims.values()].filter((other) => other.leans_on.includes(claim.name));
    const play = claim.execution;
    return make(
      "div",
      { class: "reasons" },
      ...claim.remarks.map((remark) => make("p", {}, ...prose(remark))),
      play !== null && make("p", {}, make("button", { class: "link", onclick: () => this.play(play) }, "Show the execution")),
      naming("Its proof uses", claim.leans_on, (name) => this.open(name)),
      naming("Used by the proof of", leaning.map((other) => other.name), (name) => this.open(name)),
      claim.lines && make("p", { class: "hint" }, `line ${claim.lines[0]}`),
    );
  }

  /** @param {string} name */
  open(name) {
    const row = this.rows.get(name);
    if (!row) return;
    row.open = true;
    row.scrollIntoView({ block: "nearest" });
    row.querySelector("summary")?.focus({ preventScroll: true });
  }
}
