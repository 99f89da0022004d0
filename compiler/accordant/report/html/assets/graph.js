// The dependency graph of a proof. An arrow leads from a claim to one that its proof needs.
//
// Lemmas need each other in cycles, so the graph has no natural layers. Columns are the distances
// from the safety properties, and one shortest path to each lemma is drawn solid.

const BOX = { height: 22, row: 28, gap: 56, margin: 8, letter: 7.3 };

/** In a graph with more edges, the other edges are drawn only for the selected claim. */
const FEW_EDGES = 60;

/** @typedef {{claim: GraphNode, column: number, row: number, parent: Placed | null}} Placed */

/**
 * Give each claim a column and a row, by breadth-first search.
 * @param {GraphNode[]} claims
 */
function layOut(claims) {
  const byName = new Map(claims.map((claim) => [claim.name, claim]));
  const needed = new Set(claims.flatMap((claim) => claim.needs));
  /** @type {Map<string, Placed>} */
  const placed = new Map();
  /** @type {number[]} */
  const free = [];
  /** @param {GraphNode[]} roots */
  const spread = (roots) => {
    /** @type {Array<[GraphNode, Placed | null]>} */
    const queue = roots.map((root) => [root, null]);
    for (const [claim, parent] of queue) {
      if (placed.has(claim.name)) continue;
      const column = parent ? parent.column + 1 : 0;
      const one = { claim, column, row: Math.max(free[column] ?? 0, parent?.row ?? 0), parent };
      free[column] = one.row + 1;
      placed.set(claim.name, one);
      for (const name of claim.needs) queue.push([/** @type {GraphNode} */ (byName.get(name)), one]);
    }
  };
  spread(claims.filter((claim) => claim.kind === "safety"));
  // An open obligation has no unsat core, so the lemmas that it would need may hang on nothing.
  const alone = claims.filter((claim) => !placed.has(claim.name) && !needed.has(claim.name) && !claim.needs.length);
  const connected = claims.filter((claim) => !alone.includes(claim));
  spread(connected.filter((claim) => !needed.has(claim.name)));
  for (const claim of connected) spread([claim]);
  // Each claim moves down to the first lemma that hangs on it, which keeps arrows short.
  const all = [...placed.values()];
  for (let column = free.length - 2; column >= 0; column--) {
    free[column] = 0;
    for (const one of all.filter((other) => other.column === column)) {
      one.row = Math.max(free[column], all.find((other) => other.parent === one)?.row ?? one.row);
      free[column] = one.row + 1;
    }
  }
  // Claims without any arrow fill rows below the rest, open ones first.
  const [top, columns] = [Math.max(0, ...free), Math.max(free.length, 4)];
  alone.sort((a, b) => b.open.length - a.open.length);
  alone.forEach((claim, i) => placed.set(claim.name, { claim, column: i % columns, row: top + Math.floor(i / columns), parent: null }));
  return placed;
}

class GraphView {
  /**
   * @param {GraphNode[]} claims
   * @param {string} first the claim that is selected at first, if any
   * @param {(execution: number) => void} play
   */
  constructor(claims, first, play) {
    this.claims = claims;
    this.play = play;
    this.placed = layOut(claims);
    const all = [...this.placed.values()];
    /** @type {number[]} */
    this.widths = [];
    for (const { claim, column } of all) {
      this.widths[column] = Math.max(this.widths[column] ?? 0, 32 + claim.name.length * BOX.letter);
    }
    this.edges = all.flatMap((from) => from.claim.needs.map((name) => this.edge(from, /** @type {Placed} */ (this.placed.get(name)))));
    this.boxes = new Map(all.map((one) => [one.claim.name, this.box(one)]));
    const width = this.left(this.widths.length);
    const height = 2 * BOX.margin + BOX.row * (1 + Math.max(...all.map((one) => one.row)));
    const many = this.edges.length > FEW_EDGES;
    this.picture = draw(
      "svg",
      { viewBox: `0 0 ${width} ${height}`, class: many && "many", role: "group", "aria-label": "Dependency graph" },
      ...this.edges.map((edge) => edge.element),
      ...this.boxes.values(),
    );
    Object.assign(this.picture.style, { maxWidth: `${width}px`, minWidth: `${0.8 * width}px` });
    this.panel = make("div", { class: "about", "aria-live": "polite" });
    const counts = [...new Set(claims.map((claim) => claim.status))].map((status) => {
      const members = claims.filter((claim) => claim.status === status);
      return make("span", {}, sign(members[0].tone), `${members.length} ${status}`);
    });
    const hint = `An arrow leads from a claim to one that its proof needs.${many ? " Only one shortest path to each is drawn; select a claim to see all its arrows." : ""} Dashed boxes were inferred.`;
    this.element = make(
      "section",
      { class: "graph" },
      make("h3", {}, "Proof graph"),
      make("p", { class: "hint legend" }, ...counts, make("span", {}, hint)),
      make("div", { class: "canvas" }, this.picture),
      this.panel,
    );
    this.selected = "";
    this.select(first);
  }

  /** @param {number} column */
  left(column) {
    return this.widths.slice(0, column).reduce((sum, width) => sum + width + BOX.gap, BOX.margin);
  }

  /** @param {Placed} one */
  box({ claim, column, row }) {
    const toggle = () => this.select(this.selected === claim.name ? "" : claim.name);
    return draw(
      "g",
      {
        class: `lemma ${claim.tone} is-${claim.kind}${claim.inferred ? " inferred" : ""}`,
        transform: `translate(${this.left(column)} ${BOX.margin + row * BOX.row})`,
        tabindex: 0,
        role: "button",
        onclick: toggle,
        onkeydown: (/** @type {KeyboardEvent} */ event) => {
          if (event.key !== "Enter" && event.key !== " ") return;
          event.preventDefault();
          toggle();
          keepInSight(/** @type {Element} */ (event.currentTarget));
        },
      },
      draw("title", {}, `${claim.name}: ${claim.status}`),
      draw("rect", { width: this.widths[column], height: BOX.height, rx: claim.kind === "fact" ? BOX.height / 2 : 4 }),
      draw("text", { x: 8, y: 15, class: "symbol" }, SIGNS[claim.tone]),
      draw("text", { x: 23, y: 15 }, claim.name),
    );
  }

  /**
   * @param {Placed} from
   * @param {Placed} to
   */
  edge(from, to) {
    const leaves = to.column >= from.column ? 1 : -1;
    const enters = to.column > from.column ? -1 : 1;
    /** @type {(one: Placed, side: number) => number[]} */
    const port = ({ column, row }, side) => [
      this.left(column) + (side > 0 ? this.widths[column] : 0),
      BOX.margin + row * BOX.row + BOX.height / 2,
    ];
    const [[x1, y1], [x2, y2]] = [port(from, leaves), port(to, enters)];
    const bend = from.column === to.column ? Math.min(BOX.gap, 20 + Math.abs(y2 - y1) / 8) : BOX.gap * 0.6;
    const tip = x2 + 6 * enters;
    const element = draw(
      "g",
      { class: `edge ${to.claim.tone}${to.parent === from ? " tree" : ""}` },
      draw("path", { d: `M${x1} ${y1}C${x1 + bend * leaves} ${y1} ${x2 + bend * enters} ${y2} ${tip} ${y2}` }),
      draw("polygon", { points: `${x2},${y2} ${tip},${y2 - 3} ${tip},${y2 + 3}` }),
    );
    return { from: from.claim.name, to: to.claim.name, element };
  }

  /**
   * Highlight a claim with its neighbours, and describe it; nothing if there is no such claim.
   * @param {string} name
   */
  select(name) {
    const claim = this.placed.get(name)?.claim;
    this.selected = claim ? name : "";
    const users = this.claims.filter((other) => other.needs.includes(name)).map((other) => other.name);
    for (const { from, to, element } of this.edges) {
      element.classList.toggle("needs", from === name);
      element.classList.toggle("needed", to === name);
    }
    for (const [other, box] of this.boxes) {
      box.setAttribute("aria-pressed", String(other === name));
      box.classList.toggle("near", users.includes(other) || Boolean(claim?.needs.includes(other)));
    }
    this.panel.replaceChildren();
    if (!claim) return;
    const play = claim.execution;
    /** The link goes with the description that it is in, so the focus moves to the box that it names. */
    const follow = (/** @type {string} */ other) => {
      this.select(other);
      this.boxes.get(other)?.focus();
    };
    fill(this.panel, [
      make("p", {}, sign(claim.tone), make("strong", {}, claim.name), make("span", { class: "quiet" }, ` ${claim.status}`)),
      claim.text && make("p", { class: "formula" }, claim.text),
      claim.open.length > 0 &&
        make("p", {}, `Not proved for ${claim.open.join(", ")}. `, play !== null && make("button", { class: "link", onclick: () => this.play(play) }, "Show the counterexample")),
      naming("Needs", claim.needs, follow),
      naming("Needed by", users, follow),
    ]);
  }
}

/**
 * What to do about a failed proof or a violation.
 * @param {NextStep} next
 */
function nextStep(next) {
  const rows = Object.entries(next.lines).map(([label, items]) => make("tr", {}, make("th", {}, label), make("td", {}, ...items.map((item) => make("span", {}, item)))));
  return make("section", { class: "next" }, make("p", {}, ...prose(next.advice)), make("pre", {}, next.command), rows.length > 0 && make("table", {}, ...rows));
}
