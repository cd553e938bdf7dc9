// The two panes below a space-time diagram: the event log, and the details of the selected event.

const LOG_LINES = 61;
const LOG_LINES_FEW = 16; // a log of at most this many lines is shown whole

/** The event log, with one line per event. A click calls `choose` with the event's index. */
class Log {
  constructor(parent, scene, choose) {
    Object.assign(this, { scene, choose });
    this.list = element("ol", { class: "lk-log", "aria-label": "Events", tabindex: 0 }, parent);
  }

  /** Show the lines around event `focus`, and fade those after `now`. */
  draw({ now, chosen, side, hits, isNodeShown }, focus) {
    const lines = this.scene.moments.filter((moment) => moment.node < 0 || isNodeShown(moment.node));
    const middle = Math.max(0, lines.findIndex((moment) => moment.index >= focus));
    const first = Math.max(0, Math.min(middle - (LOG_LINES >> 1), lines.length - LOG_LINES));
    const hit = new Set(hits);
    this.list.replaceChildren(...lines.slice(first, first + LOG_LINES).map((moment) => {
      const line = element("li", { class: "lk-line" });
      line.classList.toggle("lk-later", moment.index > now);
      line.classList.toggle("lk-apart", Boolean(side) && !side[moment.index]);
      line.classList.toggle("lk-hit", hit.has(moment.index));
      if (moment.index === chosen) line.setAttribute("aria-current", "true");
      const when = this.scene.isSteps ? this.scene.stepNumber(moment.at) : milliseconds(moment.at);
      element("span", { class: "lk-when" }, line, when);
      element("span", { class: "lk-dot", style: nodeStyle(this.scene.colours[moment.node] ?? "transparent") }, line);
      element("span", { class: "lk-said" }, line, moment.text);
      line.addEventListener("click", (event) => this.choose(moment.index, event.shiftKey));
      return line;
    }));
    const current = this.list.querySelector("[aria-current]") || this.list.children[middle - first];
    if (current) this.list.scrollTop = current.offsetTop - this.list.clientHeight / 2;
  }
}

/** The details of the selected event: its state changes and messages, and each node's state after it. */
class Detail {
  constructor(parent, scene) {
    this.scene = scene;
    this.box = element("div", { class: "lk-detail", tabindex: 0, role: "region", "aria-label": "Selected event" }, parent);
    this.words = element("div", { "aria-live": "polite", class: "lk-words" }, this.box);
    this.states = element("div", { class: "lk-states" }, this.box);
  }

  draw({ chosen, other, side }) {
    this.words.replaceChildren();
    this.states.replaceChildren();
    const moment = this.scene.moments[chosen];
    if (!moment) {
      element("p", { class: "lk-hint" }, this.words,
        "Click an event, or step with ← and →, to highlight its causal past and future.");
      this.explainSigns();
      return;
    }
    this.describe(moment);
    if (this.scene.moments[other]) this.compare(moment, this.scene.moments[other]);
    else if (side) this.count(side);
    this.showStates(moment);
  }

  /** Show a legend of the markers in this run. It appears while no event is selected. */
  explainSigns() {
    const used = new Set(this.scene.moments.flatMap((moment) => [...moment.marks]));
    if (this.scene.arrows.some((arrow) => arrow.fate === "lost")) used.add("lost");
    const list = element("p", { class: "lk-signs" }, this.words);
    Object.entries(SIGN_WORDS).filter(([mark]) => used.has(mark)).forEach(([mark, meaning]) => {
      const item = element("span", {}, list);
      const sample = shape("svg", { width: 16, height: 16, viewBox: "-8 -8 16 16", "aria-hidden": "true" }, item);
      drawSign(sample, mark);
      element("span", {}, item, meaning);
    });
    const leader = this.scene.leaders.at(-1);
    if (leader) {
      const item = element("span", {}, list, "leads");
      item.prepend(element("i", { class: "lk-leads", style: nodeStyle(this.scene.colours[leader.node]) }));
    }
    element("p", { class: "lk-hint" }, this.words, "Each node has a colour, for its events and the arrows that it sends.");
  }

  describe(moment) {
    const { scene } = this;
    element("p", { class: "lk-what" }, this.words, `${scene.when(moment.at)}: ${moment.text}`);
    const rows = [
      ...moment.changes.map(([name, before, after]) => `${name}: ${before && `${before} → `}${after}`),
      ...moment.effects,
      ...(scene.isSteps ? [] : moment.out.map((index) => this.sent(scene.arrows[index]))),
    ];
    if (rows.length === 0) return;
    const list = element("ul", {}, this.words);
    rows.forEach((row) => element("li", {}, list, row));
  }

  sent(arrow) {
    const fate = { lost: "lost", open: "not delivered in this trace" }[arrow.fate]
      || `arrives at ${this.scene.when(arrow.received)}${arrow.fate === "again" ? " (duplicate)" : ""}`;
    return `sends ${this.scene.nodes[arrow.destination]} ${arrow.text}: ${fate}`;
  }

  compare(moment, other) {
    const relation = this.scene.relation(moment.index, other.index);
    const name = (m) => `“${brief(m.text, 60)}”`;
    element("p", { class: "lk-relation" }, this.words, `${name(moment)} ${relation} ${name(other)}.`);
  }

  count(side) {
    const counts = [0, 0, 0, 0];
    side.forEach((which) => counts[which]++);
    const events = counts[1] === 1 ? "1 event" : `${counts[1]} events`;
    element("p", { class: "lk-hint" }, this.words, `${events} before it, ${counts[2]} after it, `
      + `${counts[0]} concurrent. To compare it with a second event, Shift-click that event, or press Shift with ← or →.`);
  }

  /** List what each node has saved so far. A report has the replica comparison instead. */
  showStates(moment) {
    const states = this.scene.isSteps ? [] : this.scene.stateAt(moment.index);
    if (states.every((state) => state.size === 0)) return;
    element("p", { class: "lk-hint" }, this.states, "Persistent state after this event");
    const list = element("ul", {}, this.states);
    states.forEach((state, node) => {
      const values = [...state].map(([name, value]) => `${name} = ${value}`);
      if (values.length) element("li", {}, list, `${this.scene.nodes[node]}: ${values.join("; ")}`);
    });
  }
}
