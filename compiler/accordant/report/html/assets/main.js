// The page: what there is of each protocol, from the top; and the keys.

/** @type {ExecutionView | null} */
let active = null;

/**
 * What paper has in place of what a reader can choose: each is called before printing, and what it
 * returns after.
 * @type {Array<() => () => void>}
 */
const papers = [];

/** @type {ExecutionView[]} The first views, whose rows can be measured once they are in the page. */
const opened = [];

/** @param {Document_} data */
function page(data) {
  const overview = make("nav", { class: "overview", "aria-label": "Protocols" });
  const titles = data.parts.map((part) => part.title);
  const parts = data.parts.map((part, index) => {
    const alone = titles.indexOf(part.title) === titles.lastIndexOf(part.title);
    const file = alone ? "" : ` (${part.spec?.path.split("/").at(-1)})`;
    overview.append(
      make("a", { href: `#part-${index}` }, sign(part.tone), part.title, file, make("span", { class: "quiet" }, part.verdict)),
    );
    return partView(part, index);
  });
  return [
    data.unfinished && unfinished(data.unfinished),
    data.parts.length > 1 && overview,
    ...parts,
    make("footer", {}, `accordant ${data.command}, version ${data.version}`),
  ];
}

/**
 * Why the page may lack something, and below it the mistakes that are in the way.
 * @param {string} text
 */
function unfinished(text) {
  const [first, ...rest] = text.split("\n");
  return make("div", { class: "unfinished", role: "status" }, make("p", {}, first), rest.length > 0 && make("pre", {}, rest.join("\n")));
}

/**
 * @param {Part} part
 * @param {number} index
 */
function partView(part, index) {
  const source = part.spec && new Source(part.spec);
  const section = make(
    "article",
    { id: `part-${index}` },
    make(
      "header",
      { class: part.tone },
      make("p", { class: `badge ${part.tone}` }, sign(part.tone), part.verdict),
      make("h1", {}, part.title),
      make("p", { class: "summary" }, ...prose(part.summary)),
      part.figures && figures(part.figures),
    ),
  );
  const remarks = part.remarks.map((remark) => make("p", { class: "remark" }, ...prose(remark)));
  const failed = part.executions.some((execution) => execution.tone === "bad");
  const diagramFirst = failed || Boolean(part.next);
  if (!diagramFirst) section.append(...remarks);
  const above = make("div", { class: "column" });
  if (part.claims_first) section.append(above);
  const play = (/** @type {number} */ number) => {
    show(number);
    section.querySelector(".tabs")?.scrollIntoView({ block: "start" });
    /** @type {HTMLElement | null} */ (section.querySelector(".tab[aria-pressed=true]"))?.focus({ preventScroll: true });
  };
  const graph = part.graph.length > 0 && new GraphView(part.graph, part.next?.claim ?? "", play).element;
  if (part.next) fill(section, [nextStep(part.next)]);
  const pictures = part.pictures.map(({ title, svg }) => {
    const image = make("img", { alt: title, onload: () => (image.style.minWidth = `${0.75 * image.naturalWidth}px`) });
    image.src = `data:image/svg+xml,${encodeURIComponent(svg)}`;
    return make("figure", {}, make("figcaption", {}, title), image);
  });
  const gallery = pictures.length > 0 && make("div", { class: "pictures" }, ...pictures);
  if (!failed) fill(section, [gallery]);
  const show = executions(part, index, source, section);
  if (failed) fill(section, [gallery]);
  fill(section, [graph, ...(diagramFirst ? remarks : [])]);
  const beside = source && part.claims.length && !part.claims_first;
  const columns = make("div", { class: beside ? "columns" : "column" });
  /** @type {SpecView | null} */
  let spec = null;
  const claims = new ClaimsView(part.claims, (claim) => spec?.choose(claim, claims.claims), play);
  if (part.claims.length) (part.claims_first ? above : columns).append(claims.element);
  if (source) {
    spec = new SpecView(source, (name) => claims.open(name));
    columns.append(spec.element);
  }
  section.append(columns);
  for (const [title, text] of Object.entries(part.logs ?? {})) {
    section.append(make("details", { class: "log" }, make("summary", {}, title), make("pre", { class: "code" }, text)));
  }
  return section;
}

/** @param {Record<string, string>} figures */
function figures(figures) {
  const pairs = Object.entries(figures).map(([name, value]) => make("div", {}, make("dt", {}, name), make("dd", {}, value)));
  return make("dl", {}, ...pairs);
}

/**
 * Put the executions of a part into its section, one at a time; return what shows another one.
 * @param {Part} part
 * @param {number} index
 * @param {Source | null} source
 * @param {HTMLElement} section
 * @returns {(execution: number) => void}
 */
function executions(part, index, source, section) {
  if (!part.executions.length) return () => {};
  const place = make("div", {});
  const tabs = part.executions.map((execution, number) =>
    make("button", { class: "tab", onclick: () => show(number) }, sign(execution.tone), execution.title, make("span", { class: "quiet" }, plural(execution.steps.length, "step"))),
  );
  /** @type {ExecutionView[]} */
  const made = [];
  /** @param {number} number */
  const viewOf = (number) =>
    (made[number] ??= new ExecutionView(part.executions[number], source, (moved) => {
      active = moved;
      remember(`${index}.${number}.${moved.at + 1}`);
    }));
  /** @param {number} number */
  const show = (number) => {
    const view = viewOf(number);
    tabs.forEach((tab, other) => tab.setAttribute("aria-pressed", String(other === number)));
    place.replaceChildren(view.element);
    view.redraw();
    active = view;
  };
  papers.push(() => {
    const shown = [...place.children];
    const all = part.executions.map((execution, number) =>
      make("div", { class: "printed" }, make("h3", {}, sign(execution.tone), execution.title), viewOf(number).element, viewOf(number).listing()),
    );
    place.replaceChildren(...all);
    for (const view of made) view.redraw(); // at the width of paper, which `.printed` has
    return () => place.replaceChildren(...shown);
  });
  section.append(make("div", { class: "tabs", role: "group", "aria-label": "Executions" }, ...tabs), place);
  const [wantedPart, wanted, at] = wantedPlace();
  show(wantedPart === index && part.executions[wanted] ? wanted : 0);
  opened.push(...made.filter(Boolean));
  if (wantedPart === index) {
    wish = () => made[wanted]?.go(at - 1);
  }
  return show;
}

// --- a place in the page, for links ------------------------------------------------------------

/** What is to be done once all is there. */
let wish = () => {};

function wantedPlace() {
  const match = /^#step-(\d+)\.(\d+)\.(\d+)$/.exec(location.hash);
  return match ? match.slice(1).map(Number) : [-1, -1, -1];
}

/** @param {string} place */
function remember(place) {
  try {
    history.replaceState(null, "", `#step-${place}`);
  } catch {
    // Some viewers of files allow no such thing; links to steps are all that is lost.
  }
}

// --- keys and paper ----------------------------------------------------------------------------

addEventListener("keydown", (event) => {
  if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey || !active?.element.isConnected) return;
  const target = /** @type {HTMLElement} */ (event.target);
  const inside = active.element.contains(target) && !target.closest(".choose");
  if (target.matches("input:not([type=checkbox]), textarea, select")) return;
  const moves = { ArrowLeft: -1, ArrowRight: 1, ...(inside && { ArrowUp: -1, ArrowDown: 1, Home: -1e9, End: 1e9 }) };
  const by = /** @type {Record<string, number>} */ (moves)[event.key];
  if (!by || target.closest(".code")) return;
  event.preventDefault();
  active.go(active.neighbour(by));
  if (target.matches(".row")) /** @type {HTMLElement | null} */ (active.chart.querySelector(".row.now"))?.focus({ preventScroll: true });
});

addEventListener("focusin", ({ target }) => {
  if (target instanceof Element && target.matches(":focus-visible")) keepInSight(target);
});

/** @type {Array<() => void>} */
let printed = [];

addEventListener("beforeprint", () => {
  if (!printed.length) printed = papers.map((paper) => paper());
});

addEventListener("afterprint", () => {
  for (const undo of printed) undo();
  printed = [];
});

const data = /** @type {Document_} */ (JSON.parse(document.getElementById("document")?.textContent ?? ""));
fill(/** @type {HTMLElement} */ (document.getElementById("page")), page(data));
for (const view of opened) view.redraw();
wish();
