// An execution to step through: the diagram, and beside it what the chosen step did.

/** How many lines of a handler are shown beside a step. */
const EXCERPT = 24;

/** How many messages, requests and outputs of the past are listed. */
const MOST = 200;

/** A state with up to so many places is shown whole. */
const FEW = 16;

/** After so many characters of a step's effects, its row only counts the others. */
const EFFECTS = 200;

/** The value of a place that there is not. */
const ABSENT = "—";

/** How a step is said, by its kind. */
const SAID = { message: "", request: "request ", timeout: "timeout ", crash: "", forge: "forges ", call: "", unanswered: "", late: "", other: "" };

class ExecutionView {
  /**
   * @param {Execution} execution
   * @param {Source | null} source
   * @param {(view: ExecutionView) => void} moved called when another step is chosen
   */
  constructor(execution, source, moved) {
    this.execution = execution;
    this.source = source;
    this.moved = moved;
    /** @type {string[]} */
    this.nodes = [];
    /** @type {Map<string, number>} */
    this.roles = new Map();
    /** @type {Set<string>} */
    this.hiddenNodes = new Set();
    /** @type {Set<string>} */
    this.hiddenNames = new Set();
    /** @type {Set<number> | null} */
    this.led = null;
    this.allValues = Object.keys(execution.initial).length <= FEW;
    this.historyOpen = execution.past.length > 0;
    /** Whether the state comes before the details of the step. */
    this.stateFirst = false;
    /** The index of the chosen step; -1 is the state before the first. */
    this.at = -1;
    this.states = statesOf(execution);
    this.hasState = false;

    this.sheet = make("div", { class: "sheet" });
    this.chart = make("div", { class: "chart" });
    this.details = make("div", { class: "details" });
    this.moment = make("aside", { class: "moment", "aria-label": "Selected step" }, this.details);
    this.stage = make("div", { class: "stage" }, this.chart, this.moment);
    this.spoken = make("p", { class: "spoken", role: "status" });
    this.count = make("output", { class: "count" });
    this.slider = make("input", {
      type: "range", min: 0, "aria-label": "Step",
      oninput: () => this.steer(Number(this.slider.value) - 1),
    });
    this.bar = make("div", { class: "bar" }, this.tools());
    this.element = make(
      "section",
      { class: `execution ${execution.tone}` },
      ...execution.remarks.map((remark) => make("p", { class: "hint" }, ...prose(remark))),
      this.bar,
      this.stage,
      this.spoken,
    );
    this.element.addEventListener("pointerdown", () => this.moved(this), true);
    this.load(execution);
    let width = 0;
    new ResizeObserver(() => {
      if (this.chart.clientWidth === width) return;
      width = this.chart.clientWidth;
      this.redraw();
    }).observe(this.chart);
    new ResizeObserver(() => this.element.style.setProperty("--bar", `${this.bar.offsetHeight}px`)).observe(this.bar);
  }

  /**
   * Show the end of another execution of the same nodes. The filters stay as they are.
   * @param {Execution} execution
   */
  load(execution) {
    this.execution = execution;
    this.nodes = Object.values(execution.nodes).flat();
    Object.values(execution.nodes).forEach((nodes, role) => nodes.forEach((node) => this.roles.set(node, role)));
    this.at = execution.steps.length - 1;
    this.states = statesOf(execution);
    this.hasState = Object.keys(execution.initial).length > 0 || execution.steps.some((step) => step.changes.length);
    this.slider.max = String(execution.steps.length);
    /** @param {boolean} on */
    const lead = (on) => {
      this.led = on && this.at >= 0 ? causes(this.execution, this.at) : null;
      this.redraw();
    };
    this.sheet.replaceChildren(
      this.choices("Nodes", this.nodes, this.hiddenNodes),
      this.choices("Messages and events", [...new Set(execution.steps.map((step) => step.name))], this.hiddenNames),
      make("fieldset", {}, make("legend", {}, "Causes"), this.check("Only the causal past of the selected step", this.led !== null, lead)),
    );
    lead(this.led !== null);
  }

  tools() {
    const summary = make("summary", {}, "Filter");
    const filter = make("details", { class: "filter" }, summary, this.sheet);
    filter.addEventListener("keydown", ({ key }) => {
      if (key !== "Escape") return;
      filter.open = false;
      summary.focus();
    });
    return make(
      "div",
      { class: "tools", role: "group", "aria-label": "Steps" },
      make("button", { class: "step", title: "Previous step (←)", "aria-label": "Previous step", onclick: () => this.steer(this.neighbour(-1)) }, "←"),
      make("button", { class: "step", title: "Next step (→)", "aria-label": "Next step", onclick: () => this.steer(this.neighbour(1)) }, "→"),
      this.slider,
      this.count,
      filter,
    );
  }

  /**
   * @param {string} title
   * @param {string[]} names
   * @param {Set<string>} hidden
   */
  choices(title, names, hidden) {
    return make(
      "fieldset",
      {},
      make("legend", {}, title),
      ...names.map((name) =>
        this.check(name, !hidden.has(name), (on) => {
          if (on) hidden.delete(name);
          else hidden.add(name);
          this.redraw();
        }),
      ),
    );
  }

  /**
   * @param {string} text
   * @param {boolean} on
   * @param {(on: boolean) => void} changed
   */
  check(text, on, changed) {
    const box = make("input", { type: "checkbox", checked: on });
    box.addEventListener("change", () => changed(box.checked));
    return make("label", {}, box, make("span", {}, text));
  }

  /** Which steps are shown now. */
  shown() {
    return [...this.execution.steps.keys()].filter((index) => {
      const { node, name } = this.execution.steps[index];
      return (!this.led || this.led.has(index)) && !this.hiddenNodes.has(node) && !this.hiddenNames.has(name);
    });
  }

  /** Draw the diagram anew. */
  redraw() {
    this.element.style.minHeight = "";
    const lanes = this.nodes.filter((node) => !this.hiddenNodes.has(node));
    this.steps = this.shown();
    const { steps, marks, loop, ending } = this.execution;
    const widest = Math.max(2, ...lanes.map((node) => node.length)) * 8.5 + 6;
    const room = Math.min((this.chart.clientWidth || 800) * Math.min(0.36, lanes.length * 0.09), 400);
    const lane = Math.max(16, Math.min(Math.max(64, widest), room / Math.max(1, lanes.length)));
    this.chart.style.setProperty("--lanes", `${Math.max(1, lanes.length) * lane}px`);
    const [rows, shown] = [make("ol", { class: "rows" }), new Set([-1, ...this.steps])];
    for (let index = -1; index < steps.length; index++) {
      const repeats = loop !== null && index >= loop;
      if (shown.has(index)) rows.append(make("li", { class: repeats && "loop" }, this.row(index)));
      for (const [, text] of marks.filter(([after]) => after === index + 1)) {
        rows.append(make("li", { class: `label${repeats ? " loop" : ""}${text.startsWith(SIGNS.bad) ? " bad" : ""}` }, text));
      }
      if (loop !== index + 1) continue;
      const which = loop + 1 === steps.length ? `step ${steps.length} repeats` : `steps ${loop + 1} to ${steps.length} repeat`;
      rows.append(make("li", { class: "label loop first" }, `${which} forever`));
    }
    const body = make("div", { class: "body" }, rows);
    keepingFocus(this.stage, () => this.chart.replaceChildren(this.heads(lanes, lane, widest), body));
    // Texts wrap, so the lanes are drawn to fit the rows.
    const tops = new Map([...rows.querySelectorAll("button")].map((row, n) => [Number(row.dataset.step), row.offsetTop || n * ROW]));
    const first = /** @type {HTMLElement | null} */ (rows.querySelector(".first"));
    const sight = { lanes, shown: this.steps, tops, height: rows.offsetHeight, loop: first && first.offsetTop };
    body.prepend(diagram(this.execution, sight, this.roles, lane));
    const left = steps.length - this.steps.length;
    fill(this.chart, [
      left > 0 && make("p", { class: "hint" }, `${plural(left, "step")} hidden by the filter`),
      ending && make("div", { class: "ending" }, make("p", {}, ...prose(ending)), this.because()),
      body.querySelector("svg .unanswered") && make("p", { class: "hint" }, "A square is a call whose outcome stays unknown to its caller. If it ran, a red cross marks the lost answer."),
      body.querySelector(".message.late") && make("p", { class: "hint" }, "A dashed red arrow is a call that takes effect after its caller has stopped waiting."),
      body.querySelector(".undelivered") && make("p", { class: "hint" }, "A dotted line with a ring is a message that is not delivered in these steps."),
    ]);
    this.show();
  }

  /**
   * The names of the nodes, on several lines if they are wider than their lanes; and of the roles.
   * @param {string[]} lanes
   * @param {number} lane
   * @param {number} widest
   */
  heads(lanes, lane, widest) {
    const levels = Math.min(lanes.length, Math.ceil(widest / lane));
    const names = make("div", { class: "names" });
    names.style.height = `${levels * 18}px`;
    lanes.forEach((node, index) => {
      const head = make("span", { class: `head role-${(this.roles.get(node) ?? 0) % 6}` }, node);
      Object.assign(head.style, { left: `max(-14px, ${(index + 0.5) * lane}px - ${node.length / 2}ch)`, top: `${(index % levels) * 18}px` });
      names.append(head);
    });
    const roles = Object.keys(this.execution.nodes).map((role, index) => make("span", { class: `role role-${index % 6}` }, role));
    names.style.marginRight = `${Math.max(0, widest - lane) / 2}px`;
    return make("div", { class: "heads" }, names, make("div", { class: "roles" }, "Colours:", ...roles));
  }

  /** @param {number} index */
  row(index) {
    const step = this.execution.steps[index];
    const { given, initial, past } = this.execution;
    const effects = step ? effectsOf(step) : [...given.map((place) => `${place} = ${initial[place]}`), ...past];
    let length = 0;
    const listed = effects.filter((text, n) => (length += text.length) <= EFFECTS || !n);
    if (listed.length < effects.length) listed.push(`and ${effects.length - listed.length} more`);
    const lost = (step?.sends ?? []).filter((send) => send.lost);
    return make(
      "button",
      { class: `row ${step?.kind ?? ""}`, "data-step": index, onclick: () => this.go(index) },
      make("span", { class: "number" }, step && String(index + 1)),
      make(
        "span",
        { class: "what" },
        step
          ? make("span", { class: "event" }, make("span", { class: `node role-${(this.roles.get(step.node) ?? 0) % 6}` }, step.node), " ", ...this.said(step))
          : make("span", { class: "event quiet" }, "before the first step"),
        make("span", { class: "effects" }, ...listed.map((text, n) => make("span", {}, n + 1 < listed.length ? `${text}, ` : text))),
        ...lost.map(({ message, receiver }) => make("span", { class: "loss" }, `${message} to ${receiver} is lost`)),
      ),
    );
  }

  /**
   * What happens in a step, without its node.
   * @param {PageStep} step
   * @returns {Child[]}
   */
  said(step) {
    const told = [make("span", { class: "quiet" }, SAID[step.kind]), make("span", {}, step.event)];
    if (step.sender) told.push(make("span", { class: "quiet" }, ` from ${step.sender}`));
    if (step.duplicate) told.push(make("span", { class: "quiet" }, " (duplicate)"));
    return told;
  }

  /**
   * Return the shown step that is so many rows from the chosen one.
   * @param {number} by
   */
  neighbour(by) {
    const places = [-1, ...(this.steps ?? [])];
    const now = places.findLastIndex((index) => index <= this.at);
    return places[Math.max(0, Math.min(places.length - 1, now + by))];
  }

  /**
   * Choose a step without moving the tools, or the next click would hit something else.
   * So the page scrolls only while they stick to its top, and it does not get shorter.
   * @param {number} index
   */
  steer(index) {
    this.element.style.minHeight = `${this.element.offsetHeight}px`;
    this.go(index, Math.abs(this.bar.getBoundingClientRect().top) < 1);
  }

  /**
   * @param {number} index
   * @param {boolean} [scrolls] whether the page may scroll to its row
   */
  go(index, scrolls = true) {
    this.at = Math.max(-1, Math.min(this.execution.steps.length - 1, index));
    this.moved(this);
    this.show();
    const row = this.chart.querySelector(".row.now");
    if (row && scrolls) keepInSight(row);
  }

  /** Show the chosen step. */
  show() {
    for (const part of this.chart.querySelectorAll("[data-step]")) {
      const index = Number(part.getAttribute("data-step"));
      part.classList.toggle("now", index === this.at);
      part.classList.toggle("later", index > this.at);
      if (part instanceof HTMLButtonElement) {
        if (index === this.at) part.setAttribute("aria-current", "step");
        else part.removeAttribute("aria-current");
      }
    }
    const total = this.execution.steps.length;
    const step = this.execution.steps[this.at];
    this.spoken.textContent = step ? `${step.node}: ${SAID[step.kind]}${step.event}` : "before the first step";
    this.slider.value = String(this.at + 1);
    this.count.value = this.at < 0 ? `start of ${total}` : `${this.at + 1} of ${total}`;
    const { scrollTop } = this.moment;
    keepingFocus(this.stage, () => this.details.replaceChildren(...this.told().filter((part) => part !== null)));
    this.moment.scrollTop = scrollTop;
  }

  /** @returns {Array<HTMLElement | null>} */
  told() {
    const { steps, ending, ending_lines: place, facts } = this.execution;
    const step = steps[this.at];
    const last = this.at === steps.length - 1;
    const state = this.hasState ? this.state() : null;
    return [
      this.stateFirst ? state : null,
      last && ending ? this.ending(ending, place) : null,
      step
        ? make("h4", {}, make("span", { class: `node role-${(this.roles.get(step.node) ?? 0) % 6}` }, step.node), " ", ...this.said(step))
        : make("h4", {}, "Before the first step"),
      step?.choices.length ? make("p", { class: "hint" }, step.choices.join(", ")) : null,
      step && this.hasState ? this.changes(step) : null,
      step ? this.records(step) : null,
      step?.lines && this.source ? this.handler(step.lines) : null,
      this.stateFirst ? null : state,
      this.history(),
      !step && facts ? this.facts(facts) : null,
    ];
  }

  /**
   * @param {string} text
   * @param {Lines | null} place
   */
  ending(text, place) {
    const code = place && this.source ? this.source.excerpt(place) : null;
    return make("div", { class: "verdict" }, make("p", {}, ...prose(text)), code, this.because());
  }

  /** The values that make the claim false. */
  because() {
    const { because } = this.execution;
    return because.length > 0 && make("p", { class: "because" }, ...because.map((text) => make("span", {}, text)));
  }

  /** @param {PageStep} step */
  changes(step) {
    if (!step.changes.length) return make("p", { class: "hint" }, "No variable changes.");
    const rows = step.changes.map(({ place, before, after }) =>
      make("tr", {}, make("th", { scope: "row" }, place), make("td", {}, make("del", {}, before), make("span", { class: "to" }, " → "), make("ins", {}, after))),
    );
    return make("table", { class: "changes" }, make("caption", {}, "Changes"), make("tbody", {}, ...rows));
  }

  /** @param {PageStep} step */
  records(step) {
    if (!step.records.length) return null;
    return make("ul", { class: "records" }, ...step.records.map((record) => make("li", {}, record)));
  }

  /** @param {Lines} lines */
  handler([first, last]) {
    const source = /** @type {Source} */ (this.source);
    const end = Math.min(last, first + EXCERPT - 1);
    return make("div", {}, source.excerpt([first, end]), end < last ? make("p", { class: "hint" }, `… to line ${last}`) : null);
  }

  /** The state after the step: by node, what is not as it was at first. */
  state() {
    const now = this.states.at(this.at);
    const changed = new Set(this.execution.steps[this.at]?.changes.map((change) => change.place));
    /** @type {Map<string, HTMLElement[]>} */
    const groups = new Map(this.nodes.map((node) => [node, []]));
    for (const [place, value] of inOrder(now)) {
      const same = value === (this.execution.initial[place] ?? ABSENT);
      if (same && !this.allValues && !changed.has(place) && !this.execution.given.includes(place)) continue;
      const node = this.nodes.find((name) => place.startsWith(`${name}.`)) ?? "";
      const name = node ? place.slice(node.length + 1) : place;
      const mark = changed.has(place) ? "changed" : "";
      if (!groups.has(node)) groups.set(node, []);
      groups.get(node)?.push(make("tr", { class: mark }, make("th", { scope: "row" }, name), make("td", {}, value)));
    }
    const cards = [...groups].map(([node, rows]) =>
      make(
        "table",
        { class: rows.length ? "card" : "card empty" },
        make("caption", { class: `role-${(this.roles.get(node) ?? 0) % 6}` }, node || "all"),
        make("tbody", {}, ...(rows.length ? rows : [make("tr", {}, make("td", {}, this.allValues ? "no variables" : "as at the start"))])),
      ),
    );
    return make(
      "div",
      { class: "state" },
      make("h5", {}, this.at < 0 ? "State" : "State after this step"),
      make("div", { class: "cards" }, ...cards),
      this.check("include unchanged values", this.allValues, (on) => {
        this.allValues = on;
        this.show();
      }),
    );
  }

  /** What was sent, asked and told up to the step, the latest first. */
  history() {
    const { past, steps } = this.execution;
    const records = [...past, ...steps.slice(0, this.at + 1).flatMap((step) => step.records)].reverse();
    if (!records.length) return null;
    const list = make("ul", { class: "records" }, ...records.slice(0, MOST).map((record) => make("li", {}, record)));
    if (records.length > MOST) list.append(make("li", {}, `and ${records.length - MOST} more`));
    const shown = make("details", { class: "history", open: this.historyOpen }, make("summary", {}, "Messages, requests and outputs so far"), list);
    shown.addEventListener("toggle", () => (this.historyOpen = shown.open));
    return shown;
  }

  /** @param {Record<string, string>} facts */
  facts(facts) {
    const rows = Object.entries(facts).map(([name, text]) => make("tr", {}, make("th", { scope: "row" }, name), make("td", {}, text)));
    return make("table", { class: "changes" }, make("caption", {}, "Elements"), make("tbody", {}, ...rows));
  }

  /** All steps with what they change, for paper. */
  listing() {
    const steps = this.execution.steps.map((step) =>
      make(
        "li",
        {},
        make("strong", {}, step.node),
        " ",
        ...this.said(step),
        ...step.changes.map(({ place, after }) => make("div", {}, `${place} = ${after}`)),
        ...step.records.map((record) => make("div", {}, record)),
      ),
    );
    return make("ol", { class: "listing" }, ...steps);
  }
}

/**
 * Return what a step chooses, changes and outputs. For a crash, that is what it erases.
 * @param {PageStep} step
 */
function effectsOf({ node, kind, event, choices, changes, records }) {
  const own = `${node}.`;
  const erases = kind === "crash" || (kind === "other" && event === "restart"); // generated code has both steps
  const changed = changes
    .filter(({ place, implied }) => !implied && place !== `${own}phase`) // the diagram shows it
    .map(({ place, before, after }) => [place.startsWith(own) ? place.slice(own.length) : place, before, after])
    .map(([name, before, after]) => (erases ? `erases ${name}: ${before} → ${after}` : `${name} = ${after}`));
  const outputs = records.filter((record) => record.startsWith("output ")).map((record) => record.replace(` at ${node}`, ""));
  return [...choices, ...outputs, ...changed];
}

/**
 * Return the places of a state so that the entries of a map stand together, by their keys.
 * @param {Map<string, string>} state
 */
function inOrder(state) {
  /** @param {string} place */
  const variable = (place) => place.replace(/\[.*/s, "");
  /** @type {Map<string, number>} */
  const ranks = new Map();
  for (const place of state.keys()) if (!ranks.has(variable(place))) ranks.set(variable(place), ranks.size);
  /** @param {string} place */
  const rank = (place) => ranks.get(variable(place)) ?? 0;
  return [...state].sort(([a], [b]) => rank(a) - rank(b) || a.localeCompare(b, "en", { numeric: true }));
}

/**
 * The states of an execution, made when they are asked for: one in 50 is kept, others are a few steps on.
 * @param {Execution} execution
 */
function statesOf({ initial, steps }) {
  const kept = [new Map(Object.entries(initial))];
  const every = 50;
  /** @param {Map<string, string>} state @param {number} from @param {number} to */
  const go = (state, from, to) => {
    const next = new Map(state);
    for (const step of steps.slice(from, to)) for (const { place, after } of step.changes) next.set(place, after);
    return next;
  };
  return {
    /** @param {number} index of the step after which it is */
    at(index) {
      const block = Math.floor((index + 1) / every);
      while (kept.length <= block) kept.push(go(kept[kept.length - 1], (kept.length - 1) * every, kept.length * every));
      return go(kept[block], block * every, index + 1);
    },
  };
}
