// The spec, line by line, with what leans on each.

const CHUNK = 200;

// The keywords, written by editors/generate.py.
const WORDS = new Set(`
  after and arm ask assert assume at await become before break broadcast by byzantine choose clear
  const continue counter crash crashes definition disarm durable elif else enum eventually except
  exists expect fact false for forall forge from function ghost idle if iff implies import in
  includes inductive initial invariant is leads let linearizable list map meanwhile message most
  network never none not object of on opaque operation option or ordered output owned parameter pick
  possible procedure proof protocol quorum record recover reply request requested require return
  role safety scenario send sent service set setting shrinks single some start state stops survives
  timeout timer to total true try union unreachable violation volatile when where while with without`.trim().split(/\s+/));

/** How the names of what leans on a region begin. */
const LEANING = {
  claim: "Used by the proof of",
  handler: "Affects and preserves",
  declaration: "Mentioned by",
  assumption: "Used by the proof of",
  unclaimed: "",
  accepted: "",
};

const TOKENS = /(#.*$)|("(?:\\.|[^"\\])*")|\b([a-z_]+)\b/g;

/**
 * Which lines begin inside of a documentation text (between three quotes).
 * @param {string[]} lines
 */
function documented(lines) {
  let inside = false;
  return lines.map((line) => {
    const before = inside;
    const quotes = line.split('"""').length - 1;
    if (quotes % 2 === 1) inside = !inside;
    return before || quotes > 0;
  });
}

/**
 * Return the pieces of a line, with a class where they are more than plain text.
 * @param {string} line
 * @param {boolean} documentation
 * @returns {Child[]}
 */
function tinted(line, documentation) {
  if (documentation) return [make("i", {}, line)];
  /** @type {Child[]} */
  const pieces = [];
  let end = 0;
  for (const match of line.matchAll(TOKENS)) {
    const [text, comment, quoted, word] = match;
    if (word && !WORDS.has(word)) continue;
    pieces.push(line.slice(end, match.index), make(comment || quoted ? "i" : "b", {}, text));
    end = (match.index ?? 0) + text.length;
  }
  pieces.push(line.slice(end));
  return pieces;
}

/**
 * Return a line of code. If it wraps, it continues to the right of its indentation.
 * @param {number} number
 * @param {string} text
 * @param {Child[]} children
 */
function codeLine(number, text, children) {
  const hang = Math.min(16, text.length - text.trimStart().length + 2);
  return make("div", { class: "line", "data-line": number, style: `--hang: ${hang}ch` }, ...children);
}

/**
 * A spec's text, from which pieces are shown.
 */
class Source {
  /** @param {Spec} spec */
  constructor(spec) {
    this.spec = spec;
    this.lines = spec.text.replace(/\n$/, "").split("\n");
    this.documentation = documented(this.lines);
  }

  /**
   * Return one line.
   * @param {number} number from 1
   * @param {boolean} tint
   */
  line(number, tint) {
    const text = this.lines[number - 1] ?? "";
    const children = tint ? tinted(text, this.documentation[number - 1]) : [text];
    return codeLine(number, text, children);
  }

  /**
   * Return a few lines, without the indentation that they share.
   * @param {Lines} lines
   */
  excerpt([first, last]) {
    const block = make("pre", { class: "code excerpt" });
    const shown = this.lines.slice(first - 1, last).filter((line) => line.trim());
    const indent = Math.min(...shown.map((line) => line.length - line.trimStart().length));
    for (let number = first; number <= last; number++) {
      const text = (this.lines[number - 1] ?? "").slice(indent);
      const children = tinted(text, this.documentation[number - 1]);
      block.append(codeLine(number, text, children));
    }
    return block;
  }
}

/**
 * The whole spec. Chunks of it are tinted when they come into sight, so that a long one opens quickly.
 */
class SpecView {
  /**
   * @param {Source} source
   * @param {(name: string) => void} open shows a claim
   */
  constructor(source, open) {
    this.source = source;
    this.open = open;
    this.code = make("pre", { class: "code", tabindex: "0", "aria-label": "The spec" });
    /** @type {Map<number, HTMLElement>} */
    this.rows = new Map();
    this.tinting = new IntersectionObserver((entries) => {
      for (const entry of entries) if (entry.isIntersecting) this.tint(/** @type {HTMLElement} */ (entry.target));
    }, { root: null, rootMargin: "400px" });
    for (let first = 1; first <= source.lines.length; first += CHUNK) this.chunk(first);
    for (const region of source.spec.regions) this.annotate(region);
    const leanedOn = source.spec.regions.filter(({ leaning, broken }) => leaning.length + broken.length > 0);
    for (const [line, regions] of Map.groupBy(leanedOn, ({ lines }) => lines[0])) this.mark(line, regions);
    this.element = make(
      "section",
      { class: source.lines.length > 1500 ? "spec long" : "spec" },
      make("h3", {}, "Spec"),
      make("p", { class: "hint" }, make("span", { class: "path" }, source.spec.path)),
      this.code,
    );
  }

  /** @param {number} first */
  chunk(first) {
    const last = Math.min(first + CHUNK - 1, this.source.lines.length);
    const chunk = make("div", { class: "chunk" });
    chunk.style.containIntrinsicSize = `auto ${(last - first + 1) * 1.55}em`;
    for (let number = first; number <= last; number++) {
      const row = this.source.line(number, false);
      this.rows.set(number, row);
      chunk.append(row);
    }
    this.code.append(chunk);
    this.tinting.observe(chunk);
  }

  /** @param {HTMLElement} chunk */
  tint(chunk) {
    this.tinting.unobserve(chunk);
    for (const row of /** @type {Iterable<HTMLElement>} */ (chunk.querySelectorAll(":scope > .line"))) {
      const number = Number(row.dataset.line);
      const marks = [...row.querySelectorAll(".mark")];
      row.replaceChildren(...marks);
      fill(row, tinted(this.source.lines[number - 1], this.source.documentation[number - 1]));
    }
  }

  /** @param {Region} region */
  annotate(region) {
    if (!region.remarks.length) return;
    const row = this.rows.get(region.lines[0]);
    row?.classList.add("leaned", region.kind === "unclaimed" ? "bad" : "plain");
    row?.after(make("div", { class: "note" }, ...region.remarks.map((text) => make("div", {}, text))));
  }

  /**
   * Give a line one mark for all regions that begin there. It shows or hides what leans on them.
   * @param {number} line
   * @param {Region[]} regions
   */
  mark(line, regions) {
    for (const region of regions) {
      this.paint(region.lines, "leaned");
      this.paint(region.lines, region.broken.length ? "bad" : "plain");
    }
    const leaning = new Set(regions.flatMap((region) => region.leaning));
    const broken = new Set(regions.flatMap((region) => region.broken));
    const note = make("div", { class: "note" });
    const toggle = () => {
      note.replaceChildren(...regions.map((region) => this.explanation(region, regions.length > 1)));
      if (note.isConnected) note.remove();
      else this.rows.get(line)?.after(note);
      button.setAttribute("aria-expanded", String(note.isConnected));
    };
    const title = regions.map((region) => `${region.name}: ${this.summary(region)}`).join("\n");
    const label = broken.size ? `${broken.size}!` : String(leaning.size);
    const button = make("button", { class: `mark ${broken.size ? "bad" : "plain"}`, "aria-expanded": "false", title, onclick: toggle }, label);
    this.rows.get(line)?.prepend(button);
  }

  /** @param {Region} region */
  summary(region) {
    const { leaning, broken, kind } = region;
    if (kind === "handler") {
      return broken.length
        ? `does not preserve ${plural(broken.length, "claim")}, preserves ${leaning.length}`
        : `affects and preserves ${plural(leaning.length, "claim")}`;
    }
    if (kind === "declaration") return `${plural(leaning.length, "claim")} mention${leaning.length === 1 ? "s" : ""} this`;
    return `${plural(leaning.length, "proof")} depend${leaning.length === 1 ? "s" : ""} on this`;
  }

  /**
   * @param {Region} region
   * @param {boolean} named whether it shares its line with others
   */
  explanation(region, named) {
    return make(
      "div",
      {},
      named && make("strong", {}, region.name),
      naming("Does not preserve", region.broken, this.open),
      naming(LEANING[region.kind], region.leaning, this.open),
    );
  }

  /**
   * Show where a claim stands, and what its proof uses, directly and by way of others.
   * @param {Claim | null} claim
   * @param {Map<string, Claim>} claims
   */
  choose(claim, claims) {
    for (const row of this.code.querySelectorAll(".chosen, .used, .far")) {
      row.classList.remove("chosen", "used", "far");
    }
    if (!claim) return;
    const reached = new Set([claim.name]);
    const waiting = [...claim.leans_on];
    for (const name of waiting) {
      if (reached.has(name)) continue;
      reached.add(name);
      this.paint(claims.get(name)?.lines, claim.leans_on.includes(name) ? "used" : "far");
      waiting.push(...(claims.get(name)?.leans_on ?? []));
    }
    this.paint(claim.lines, "chosen");
    if (claim.lines) this.reveal(claim.lines[0]);
  }

  /**
   * @param {Lines | null | undefined} lines
   * @param {string} name
   */
  paint(lines, name) {
    if (!lines) return;
    for (let number = lines[0]; number <= lines[1]; number++) this.rows.get(number)?.classList.add(name);
  }

  /**
   * Scroll the spec, and not the page, so that a line is seen.
   * @param {number} number
   */
  reveal(number) {
    const row = this.rows.get(number);
    if (!row) return;
    const top = row.getBoundingClientRect().top - this.code.getBoundingClientRect().top;
    this.code.scrollBy({ top: top - this.code.clientHeight / 4 });
  }
}
