// `step --web`: the claims and the enabled steps of the selected state, beside the path.

/** How many enabled steps are listed at once. */
const OFFERED = 50;

class Explorer {
  /** @param {Part} part */
  constructor(part) {
    this.pending = Promise.resolve();
    /** @type {Position} */
    this.position = { revision: 0, at: 0, claims: [], offers: [], changing: 0, part, execution: null, message: "" };
    /** @type {ExecutionView | null} */
    this.view = null;
    this.claims = make("div", { class: "here" });
    this.offers = make("div", { class: "offers" });
    this.search = make("input", { type: "search", placeholder: "Filter by words", "aria-label": "Filter the enabled steps", oninput: () => this.list() });
    this.panel = make("div", { class: "choose" }, make("h5", {}, "Enabled steps"), this.search, this.offers, make("h5", {}, "Claims in this state"), this.claims);
    this.panel.addEventListener("keydown", (event) => this.choose(event));
    this.message = make("pre", { class: "answer", role: "status" });
    const name = make("input", { value: "explored", "aria-label": "Name to save under", size: 14 });
    name.addEventListener("keydown", ({ key, repeat }) => {
      if (key === "Enter" && !repeat) this.ask("scenario", { name: name.value });
      if (key !== "Escape") return;
      name.value = name.defaultValue;
      this.message.textContent = "";
    });
    /** @param {string} text @param {string} action @param {string} title */
    const button = (text, action, title) => make("button", { class: "step", title, onclick: () => this.ask(action, { name: name.value }) }, text);
    const save = make(
      "div",
      { class: "save" },
      name,
      button("Save as scenario", "scenario", "Add the steps up to the selected one to the spec"),
      button("Save as schedule", "schedule", "Write the steps up to the selected one to NAME.json"),
      button("Reset", "reset", "Return to the path that was opened"),
      button("Undo", "undo", "Return to the path before the last step or Reset"),
    );
    const hint = make("p", { class: "hint" }, "Select a step to go back to it. Taking an enabled step there replaces the later ones.");
    this.element = make("div", { class: "explorer" }, save, this.message, hint);
    // The first click of a double click may change what is under the pointer, so the second is dropped.
    let hasActed = false;
    this.element.addEventListener("click", (event) => {
      if (event.detail <= 1) hasActed = Boolean(/** @type {Element} */ (event.target).closest(".offer, .save button"));
      else if (hasActed) event.stopPropagation();
    }, true);
    this.ask("open");
  }

  /**
   * Send a request about the selected state, after the earlier ones were answered.
   * @param {string} action
   * @param {object} [more]
   */
  ask(action, more = {}) {
    this.pending = this.pending.then(async () => {
      const at = (this.view?.at ?? -1) + 1;
      if (action === "look" && at === this.position.at) return;
      this.element.setAttribute("aria-busy", "true");
      try {
        const body = JSON.stringify({ do: action, revision: this.position.revision, at, ...more });
        this.show(await (await fetch(location.pathname, { method: "POST", body })).json(), action);
      } catch {
        this.message.textContent = "No answer from `accordant step --web`. Is it still running?";
      }
      this.element.removeAttribute("aria-busy");
    });
  }

  /**
   * @param {Position} position
   * @param {string} action what was asked
   */
  show(position, action) {
    if (JSON.stringify(position.part) !== JSON.stringify(this.position.part)) this.surround(position.part);
    this.position = position;
    this.message.textContent = position.message;
    this.message.scrollTop = this.message.scrollHeight; // the last line has the outcome
    const rows = position.claims.toSorted((a, b) => Number(b.tone === "bad") - Number(a.tone === "bad")).map((claim) =>
      make("p", { class: `claim ${claim.tone}` }, sign(claim.tone), breakable(claim.name), make("span", { class: "word" }, claim.verdict)),
    );
    this.claims.replaceChildren(...(rows.length ? rows : ["The spec has no claims."]));
    this.list();
    if (!position.execution) return;
    const source = position.part.spec && new Source(position.part.spec);
    if (this.view) {
      this.view.source = source;
      this.view.load(position.execution);
    } else {
      active = this.view = new ExecutionView(position.execution, source, () => this.ask("look"));
      this.view.stateFirst = true;
      this.view.stage.prepend(this.panel);
      this.view.bar.append(this.message);
      this.element.append(this.view.element);
      this.view.redraw();
    }
    if (action === "take" || action === "open") this.view.go(position.at - 1);
    else this.view.steer(position.at - 1);
  }

  /**
   * Put the head and the spec of a part around the explorer.
   * @param {Part} part
   */
  surround(part) {
    const [header, ...rest] = partView(part, 0).children;
    for (const old of document.querySelectorAll("article > :not(.explorer)")) old.remove();
    this.element.before(header);
    this.element.after(...rest);
  }

  /**
   * The keys of the filter and of the enabled steps.
   * @param {KeyboardEvent} event
   */
  choose(event) {
    const { key, target } = event;
    const fields = [this.search, ...this.offers.querySelectorAll("button")];
    const place = fields.findIndex((field) => field === target);
    if (key === "Escape") {
      this.search.value = "";
      this.search.focus();
      this.list();
    } else if (key === "ArrowDown" || key === "ArrowUp") {
      fields[place + (key === "ArrowDown" ? 1 : -1)]?.focus();
    } else if (key === "Enter" && target === this.search) {
      this.search.select();
      if (fields.length > 2) fields[1].focus();
      else if (!event.repeat) fields[1]?.click();
    } else if (key !== "Enter" || !event.repeat) {
      return;
    }
    event.preventDefault();
  }

  list() {
    const { offers, changing, revision, at } = this.position;
    const words = this.search.value.toLowerCase().split(/\s+/);
    const found = [...offers.entries()].filter(([, text]) => words.every((word) => text.toLowerCase().includes(word)));
    const buttons = found.slice(0, OFFERED).map(([offer, text]) => {
      const take = () => this.element.hasAttribute("aria-busy") || this.ask("take", { offer, revision, at });
      return make("button", { class: "offer", onclick: take }, text, offer >= changing && make("span", { class: "quiet" }, " (changes nothing)"));
    });
    const rest = found.length > OFFERED ? `and ${found.length - OFFERED} more: use the filter` : "";
    const none = found.length ? "" : offers.length ? "No enabled step matches." : "No step is enabled.";
    const { scrollTop } = this.offers;
    keepingFocus(this.panel, () => this.offers.replaceChildren(...buttons, make("p", { class: "hint" }, rest || none)));
    this.offers.scrollTop = scrollTop;
  }
}

const explorer = new Explorer(data.parts[0]);
document.querySelector("article > header")?.after(explorer.element);
