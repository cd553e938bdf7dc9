// The interactive history figure: one bar per operation, and one row per process.

const BAR = { row: 40, height: 24, besideMax: 5 };
const STRIPES = [[], [2, 3], [6, 3], [6, 3, 2, 3], [1, 5], [12, 4], [2, 2, 6, 2], [4, 4]]; // dash patterns

/** The interactive view of one history. */
class HistoryView {
  constructor(model, el) {
    Object.assign(this, { model, data: model.get("data") });
    this.operations = this.data.operations.map(
      ([row, start, end, kind, outcome, label, words, when, role, point, gist, note, caption], index) =>
        ({ index, row, start, end, kind, outcome, label, words, when, role, point, gist, note, caption }));
    this.axis = new Axis({ ends: this.data.ends, even: null, isSteps: this.data.inOrder });
    this.axis.plain = this.axis.knots = [[this.data.ends[0], 0], [this.data.ends[1], 1]];
    Object.assign(this, { hidden: new Set(), chosen: -1, hits: new Set() });
    this.isJudged = this.operations.some((operation) => operation.role);
    this.build(el);
    this.stopFollowing = follow(this.root, () => this.refresh());
    this.refresh();
  }

  build(el) {
    const { data } = this;
    this.root = element("div", { class: "lk lk-history", role: "group", "aria-label": data.title }, el);
    keepKeys(this.root);
    element("div", { class: "lk-title" }, this.root, data.title);
    const bar = element("div", { class: "lk-bar" }, this.root);
    data.kinds.forEach((name, kind) => this.buildChip(bar, name, kind));
    this.query = element("input", { type: "search", placeholder: "find an operation",
      "aria-label": "Find operations" }, bar);
    this.query.addEventListener("input", () => this.find());
    this.found = element("output", { "aria-live": "polite" }, bar);
    zoomButtons(bar, this, "history");
    this.stage = element("div", { class: "lk-stage" }, this.root);
    this.canvas = element("canvas", {
      tabindex: 0, role: "application",
      "aria-label": `History of ${data.summary} Left and right `
        + "arrow keys step through the operations, plus and minus zoom, and Home shows everything.",
    }, this.stage);
    this.tip = element("div", { class: "lk-tip", hidden: "" }, this.stage);
    this.words = element("div", { class: "lk-words", "aria-live": "polite" }, this.root,
      "Click a bar for details, or step with ← and →.");
    this.listen();
  }

  buildChip(bar, name, kind) {
    const chip = toggle(bar, "", `${name} operations`, true, (on) => {
      this.hidden[on ? "delete" : "add"](kind);
      this.refresh();
    });
    chip.classList.add("lk-chip");
    const sample = shape("svg", { width: 26, height: 8, "aria-hidden": "true",
      style: `${nodeStyle(this.tint(kind))}; stroke: var(--lk-node)` }, chip);
    shape("line", { x1: 0, x2: 26, y1: 4, y2: 4, "stroke-width": 5,
      "stroke-dasharray": STRIPES[kind % STRIPES.length].join(" ") }, sample);
    element("span", {}, chip, name);
  }

  tint(kind) {
    return this.data.tints[kind % this.data.tints.length];
  }

  listen() {
    const { canvas } = this;
    const keys = {
      ArrowRight: () => this.step(1), ArrowLeft: () => this.step(-1), Home: () => this.fit(), Escape: () => this.choose(-1),
      "+": () => this.zoom(1 / 1.5), "=": () => this.zoom(1 / 1.5), "-": () => this.zoom(1.5),
    };
    canvas.addEventListener("keydown", (event) => {
      if (!keys[event.key] || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      keys[event.key]();
    });
    canvas.addEventListener("wheel", (event) => {
      if (!(event.ctrlKey || event.shiftKey || document.activeElement === canvas)) return;
      event.preventDefault();
      this.zoom(Math.exp((event.deltaY || event.deltaX) * 0.002), this.shareAt(event.offsetX));
    }, { passive: false });
    canvas.addEventListener("pointerdown", (event) => {
      canvas.setPointerCapture(event.pointerId);
      this.drag = { x: event.offsetX, from: this.axis.from, moved: false };
    });
    canvas.addEventListener("pointermove", (event) => (this.drag ? this.onDrag(event) : this.hover(event)));
    canvas.addEventListener("pointerup", (event) => {
      if (!this.drag.moved) this.choose(this.at(event.offsetX, event.offsetY)?.index ?? -1);
      this.drag = null;
    });
    canvas.addEventListener("pointerleave", () => { this.tip.hidden = true; });
  }

  onDrag(event) {
    const moved = event.offsetX - this.drag.x;
    if (Math.abs(moved) < 4 && !this.drag.moved) return;
    this.drag.moved = true;
    const width = this.axis.to - this.axis.from;
    this.axis.show(this.drag.from - (moved / (this.right - this.left)) * width, width);
    this.refresh();
  }

  hover(event) {
    const found = this.at(event.offsetX, event.offsetY);
    this.tip.hidden = !found;
    if (!found) return;
    this.tip.textContent = this.tell(found);
    this.tip.style.left = `${Math.min(event.offsetX + 12, Math.max(0, this.stage.clientWidth - 300))}px`;
    this.tip.style.top = `${event.offsetY + 14}px`;
  }

  // -- user actions --------------------------------------------------------------------------

  tell(operation) {
    const role = { stuck: ": cannot be ordered after the others", core: ": part of the violation" };
    const place = operation.point ? `: number ${operation.point[0]} in a valid order` : "";
    return `${operation.words}, ${operation.when}${role[operation.role] || place}`;
  }

  choose(index) {
    this.chosen = index;
    const operation = this.operations[index];
    this.words.textContent = operation ? this.tell(operation) : "Click a bar for details, or step with ← and →.";
    if (operation) this.reveal(operation);
    this.model.set("chosen", index);
    this.model.save_changes();
    this.refresh();
  }

  step(direction) {
    const shown = this.operations.filter((operation) => !this.hidden.has(operation.kind));
    const at = shown.findIndex((operation) => operation.index === this.chosen);
    const next = shown[at < 0 && direction < 0 ? shown.length - 1 : at + direction];
    if (next) this.choose(next.index);
  }

  find() {
    const wanted = this.query.value.trim().toLowerCase();
    const hits = wanted ? this.operations.filter(({ words }) => words.toLowerCase().includes(wanted)) : [];
    this.hits = new Set(hits.map(({ index }) => index));
    this.found.value = wanted ? `${hits.length} found` : "";
    if (hits.length > 0) this.reveal(hits[0]);
    this.refresh();
  }

  reveal(operation) {
    const share = this.axis.share(operation.start);
    const width = this.axis.to - this.axis.from;
    if (share < this.axis.from || share > this.axis.to) this.axis.show(share - width / 2, width);
  }

  zoom(factor, share = (this.axis.from + this.axis.to) / 2) {
    this.axis.zoom(factor, share);
    this.refresh();
  }

  fit() {
    this.axis.fit();
    this.refresh();
  }

  shareAt(x) {
    return this.axis.from + ((x - this.left) / (this.right - this.left)) * (this.axis.to - this.axis.from);
  }

  at(x, y) {
    const row = Math.floor((y - this.top) / BAR.row);
    return this.visible().find((operation) => operation.row === row
      && x >= this.x(operation.start) - 2 && x <= Math.max(this.x(operation.end), this.x(operation.start) + 4));
  }

  // -- drawing -------------------------------------------------------------------------------

  refresh() {
    cancelAnimationFrame(this.frame);
    this.frame = requestAnimationFrame(() => this.paint());
  }

  x(place) {
    return this.axis.x(place, this.left, this.right);
  }

  visible() {
    const [first, last] = [this.axis.from, this.axis.to].map((share) => this.axis.time(share));
    return this.operations.filter(({ start, end, kind }) => end >= first && start <= last && !this.hidden.has(kind));
  }

  paint() {
    const [theme, width] = [themeOf(this.root), this.stage.clientWidth];
    Object.assign(this, { theme, left: 70, right: width - 12 });
    const faults = this.data.bands.filter(([start, end]) => this.x(end) >= this.left && this.x(start) <= this.right);
    const labels = stacked(faults.map(([start, , text]) =>
      [Math.min(Math.max(this.x(start), this.left), this.right - 6.5 * text.length) + 3, text]));
    this.top = Math.max(this.top || 24, ...labels.map(([, , row]) => 36 + 12 * row));
    const bottom = this.top + BAR.row * this.data.rows.length + 30;
    const [height, scale] = [bottom + 14, window.devicePixelRatio || 1];
    Object.assign(this.canvas, { width: width * scale, height: height * scale });
    this.canvas.style.height = `${height}px`;
    Object.assign(this, { bottom, ink: this.canvas.getContext("2d") });
    this.ink.setTransform(scale, 0, 0, scale, 0, 0);
    this.ink.font = "11px system-ui, sans-serif";
    this.paintBands(labels);
    this.paintTicks();
    const next = []; // for each row, the x of the bar to the right of the one being drawn
    for (const operation of this.visible().reverse()) {
      this.paintBar(operation, next[operation.row] ?? Infinity);
      next[operation.row] = this.x(operation.start);
    }
    Object.assign(this.ink, { fillStyle: theme.paper }).fillRect(0, 0, this.left - 2, height);
    this.write(this.data.caption, this.right, bottom + 8, "right");
    this.data.rows.forEach((name, row) => this.write(cut(name, 9), 4, this.top + BAR.row * row + 17));
    this.root.dataset.drawn = Number(this.root.dataset.drawn || 0) + 1;
  }

  write(text, x, y, align = "left", colour = this.theme.ink) {
    Object.assign(this.ink, { fillStyle: colour, textAlign: align });
    this.ink.fillText(text, x, y);
  }

  paintBands(labels) {
    const { ink, theme } = this;
    ink.fillStyle = theme.band;
    for (const [start, end] of this.data.bands) {
      ink.fillRect(this.x(start), 10, Math.max(2, this.x(end) - this.x(start)), this.bottom - 32);
    }
    labels.forEach(([x, text, row]) => this.write(text, x, 21 + 12 * row));
  }

  paintTicks() {
    const ticks = this.data.inOrder ? this.data.ticks : this.axis.ticks(this.stage.clientWidth / 80)
      .map((at) => [at, milliseconds(at)]);
    let last = -Infinity;
    for (const [at, label] of ticks) {
      const x = this.x(at);
      const middle = Math.max(x, this.left + 22); // the centre of the tick label
      if (x < this.left || x > this.right || middle - last < 50) continue;
      last = middle;
      Object.assign(this.ink, { globalAlpha: 0.3, fillStyle: this.theme.faint });
      this.ink.fillRect(x, this.top - 6, 1, this.bottom - this.top - 20);
      this.ink.globalAlpha = 1;
      this.write(label, middle, this.bottom - 8, "center");
    }
  }

  paintBar(operation, nextX) {
    const { ink, theme } = this;
    const [x, y] = [this.x(operation.start), this.top + BAR.row * operation.row];
    const width = Math.max(3, this.x(operation.end) - x);
    const isLit = operation.index === this.chosen || this.hits.has(operation.index);
    const isMarked = operation.role || operation.note;
    ink.globalAlpha = this.isJudged && !isMarked && !isLit ? 0.45 : 1;
    ink.fillStyle = `${this.tint(operation.kind)}48`;
    ink.fillRect(x, y, width, BAR.height);
    this.paintStripe(operation.kind, x, y + BAR.height - 2.5, width);
    Object.assign(ink, { strokeStyle: isMarked ? theme.violation : theme.ink, lineWidth: isMarked ? 2.4 : 1 });
    if (isLit) ink.lineWidth = 3;
    ink.setLineDash(operation.outcome === "fail" ? [3, 3] : []);
    ink.beginPath();
    for (const corner of [[x + width, y], [x, y], [x, y + BAR.height], [x + width, y + BAR.height]]) {
      ink.lineTo(...corner);
    }
    if (operation.outcome !== "info") ink.closePath();
    ink.stroke();
    ink.setLineDash([]);
    if (operation.point) this.paintPoint(operation.point, y, width > 11 * String(operation.point[0]).length);
    const room = Math.floor((width - 4) / 6.4);
    const text = [operation.label, operation.gist].find((form) => form.length <= room);
    const isBeside = this.data.toScale && room < operation.gist.length && operation.gist.length <= BAR.besideMax;
    if (isBeside && x + width + 4 + 7 * operation.gist.length <= nextX) this.write(operation.gist, x + width + 4, y + 16);
    if (!isBeside && text) this.write(text, Math.max(x, this.left) + 4, y + 16);
    const note = [operation.note || (!text && operation.caption), operation.role === "stuck" && "cannot be ordered"]
      .filter(Boolean).join(": ");
    const words = x + ink.measureText(note).width > this.right ? [x + width, y - 4, "right"] : [x + 2, y - 4, "left"];
    if (note) this.write(note, ...words, theme.violation);
    ink.globalAlpha = 1;
  }

  paintStripe(kind, x, y, width) {
    const { ink, theme } = this;
    Object.assign(ink, { strokeStyle: theme.of(this.tint(kind)), lineWidth: 3 });
    ink.setLineDash(STRIPES[kind % STRIPES.length]);
    ink.beginPath();
    ink.moveTo(x, y);
    ink.lineTo(x + width, y);
    ink.stroke();
  }

  /** Draw an operation's linearization point, with its number in the linearization if there is room. */
  paintPoint([number, place], y, hasRoom) {
    const x = this.x(place);
    Object.assign(this.ink, { fillStyle: this.theme.faint }).fillRect(x - 0.5, y - 3, 1, BAR.height + 5);
    this.ink.fillStyle = this.theme.ink;
    this.ink.beginPath();
    this.ink.arc(x, y + BAR.height, 3, 0, 7);
    this.ink.fill();
    if (hasRoom) this.write(String(number), x, y - 4, "center");
  }
}

/** Render `model.get("data")` into `el`. Returns a cleanup function. */
function render({ model, el }) {
  const view = new HistoryView(model, el);
  return () => {
    view.stopFollowing();
    cancelAnimationFrame(view.frame);
  };
}
