// The cluster panel's front end: a ring of nodes with clickable links, their state beside it, and controls.

const NODE_RADIUS = 34;
const PID_HEIGHT = 14;
const BUTTONS_PER_ROW = 6;
const HEARTBEAT_MS = 2000;
const AWAY_MS = 10 * 60 * 1000;
const USER_INPUT = ["pointermove", "pointerdown", "keydown", "wheel"];
const CROSS_CLEARANCE = 14;
const CROSS_PARTS = [0.68, 0.72, 0.64, 0.76, 0.6, 0.8, 0.84];

/** The view of one panel. It draws `state` and sends commands; the logic is in panel.py. */
class PanelView {
  constructor(model, el) {
    Object.assign(this, { model, state: model.get("state"), drawn: {}, sliders: {} });
    this.names = this.state.nodes.map((node) => node.name);
    this.places = this.state.ring.places;
    this.build(el);
    this.stopFollowing = follow(this.root, () => this.drawTables());
    if (!this.state.isRecorded) this.startHeartbeat();
    this.draw();
  }

  send(name, ...given) {
    this.model.send({ do: name, given });
  }

  /** Each heartbeat counts as kernel activity, which keeps a hub from shutting down an unused kernel. */
  startHeartbeat() {
    let usedAt = Date.now();
    const noteInput = () => { usedAt = Date.now(); };
    USER_INPUT.forEach((type) => document.addEventListener(type, noteInput, true));
    const timer = setInterval(() => {
      const isFinal = this.state.isOver || this.state.isStopped;
      const isAway = Date.now() - usedAt > AWAY_MS;
      if (!isFinal && !isAway && this.isInSight()) this.send("alive");
    }, HEARTBEAT_MS);
    this.stopHeartbeat = () => {
      clearInterval(timer);
      USER_INPUT.forEach((type) => document.removeEventListener(type, noteInput, true));
    };
  }

  /** Return whether the panel is on screen. It asks the kernel for updates only while it is. */
  isInSight() {
    const { top, bottom } = this.root.getBoundingClientRect();
    return !document.hidden && bottom > Math.max(top, 0) && top < window.innerHeight;
  }

  // -- building the DOM ----------------------------------------------------------------------

  build(el) {
    this.root = element("div", { class: "lk lk-panel", role: "group",
      "aria-label": `Cluster of ${this.names.join(", ")}` }, el);
    keepKeys(this.root);
    this.buildHeader();
    this.alert = element("div", { role: "alert" }, this.root);
    const body = element("div", { class: "lk-body" }, this.root);
    const figure = element("div", { class: "lk-ring" }, body);
    const [width, height] = this.state.ring.size;
    const room = this.state.nodes[0].pid ? PID_HEIGHT : 0;
    this.ring = shape("svg", { viewBox: `0 ${-room} ${width} ${height + 2 * room}` }, figure);
    this.invitation = element("div", { class: "lk-caption" }, figure, "Click a link to cut it, or a node to crash it.");
    this.buildLinks();
    this.air = shape("g", { "aria-hidden": "true", "pointer-events": "none" }, this.ring);
    this.buildNodes();
    this.replicas = element("div", { class: "lk-side" }, body);
    this.replicas.addEventListener("toggle", () => this.fitTables(), true);
    this.controls = element("fieldset", { class: "lk-controls", "aria-label": "Controls" }, this.root);
    this.buildNodeButtons();
    this.buildFaults();
    if (this.state.clients.length > 0) this.buildClient();
    this.buildLog();
  }

  buildHeader() {
    const bar = element("div", { class: "lk-bar lk-callout" }, this.root);
    this.announcement = element("div", { class: "lk-leader", "aria-live": "polite" }, bar);
    this.clock = element("span", { class: "lk-clock lk-hint", role: "timer" }, bar);
    if (!this.state.isSimulation) return;
    this.playButton = textButton(bar, () => this.send("play", !this.state.playing));
    this.playButton.classList.add("lk-primary");
    const speed = element("select", { "aria-label": "Simulation speed" }, bar);
    for (const rate of new Set([0.01, 0.03, 0.1, 0.3, 1, this.state.speed].sort((a, b) => a - b))) {
      const pace = rate < 1 ? `${Math.round(1 / rate)}× slower` : `${rate}× faster`;
      element("option", { value: rate }, speed, rate === 1 ? "real time" : pace);
    }
    speed.value = this.state.speed;
    speed.addEventListener("change", () => this.send("speed", Number(speed.value)));
  }

  buildLinks() {
    this.links = [];
    this.names.forEach((b, j) => this.names.slice(0, j).forEach((a, i) => {
      const group = shape("g", { class: "lk-link", role: "button", tabindex: 0 }, this.ring);
      const [[x1, y1], [x2, y2]] = [this.places[i], this.places[j]];
      shape("line", { class: "lk-wide", x1, y1, x2, y2 }, group);
      const line = shape("line", { class: "lk-line-cut", x1, y1, x2, y2 }, group);
      const mark = shape("path", { class: "lk-cross" }, group);
      activate(group, () => this.send("link", a, b));
      this.links.push({ a, b, group, line, mark, ends: [x1, y1, x2, y2] });
    }));
  }

  buildNodes() {
    this.circles = this.names.map((name, place) => {
      const [x, y] = this.places[place];
      const group = shape("g", { class: "lk-circle", role: "button", tabindex: 0 }, this.ring);
      shape("circle", { cx: x, cy: y, r: NODE_RADIUS, style: nodeStyle(this.state.colours[place]) }, group);
      const rows = [0, 1, 2].map(() => shape("text", { x }, group));
      const act = () => this.send("node", this.node(name).status === "down" ? "restart" : "crash", name);
      activate(group, once(act));
      const isLow = y > this.state.ring.size[1] * 0.6;
      const pid = shape("text", { class: "lk-pid", x, y: y + (isLow ? NODE_RADIUS + PID_HEIGHT + 2 : -NODE_RADIUS - 7) }, this.ring);
      return { group, rows, pid };
    });
  }

  node(name) {
    return this.state.nodes.find((node) => node.name === name);
  }

  /** Add a labelled row of controls, with `count` columns. More than fit are spread evenly over several lines. */
  row(name, count, tag = "div") {
    element("span", { class: "lk-hint" }, this.controls, name);
    const columns = Math.ceil(count / Math.ceil(count / BUTTONS_PER_ROW));
    return element(tag, { class: "lk-control-row", style: `--lk-columns: ${columns}` }, this.controls);
  }

  buildNodeButtons() {
    const row = this.row("Nodes", this.names.length);
    this.nodeButtons = this.names.map((name) => {
      const pair = element("div", { class: "lk-pair" }, row);
      const act = once((event) => this.send("node", event.target.dataset.act, name));
      return { crash: textButton(pair, act), pause: textButton(pair, act) };
    });
  }

  buildFaults() {
    const { presets } = this.state;
    const row = this.row("Network", Object.keys(presets).length + 1);
    this.presets = Object.keys(presets).map((name) => [name, textButton(row, () => this.send("preset", name))]);
    textButton(row, () => this.send("heal")).textContent = "Heal every link";
    const sliders = this.row("Links", 2);
    this.slider(sliders, "Delay", "delay_ms", 500, 5, (value) => `${value} ms`);
    this.slider(sliders, "Loss", "loss", 0.9, 0.05, (value) => `${Math.round(value * 100)}%`);
  }

  slider(parent, label, name, max, step, show) {
    const row = element("label", { class: "lk-slider" }, parent, label);
    const input = element("input", { type: "range", min: 0, max, step }, row);
    const output = element("span", { "aria-hidden": "true" }, row);
    const update = () => {
      output.textContent = show(Number(input.value));
      input.setAttribute("aria-valuetext", output.textContent);
    };
    input.addEventListener("input", update);
    input.addEventListener("change", () => this.send("tune", name, Number(input.value)));
    this.sliders[name] = (value) => {
      input.value = value;
      update();
    };
  }

  buildClient() {
    const form = this.row("Client", 1, "form");
    const client = element("select", { "aria-label": "Client" }, form);
    this.state.clients.forEach((name) => element("option", {}, client, name));
    const fields = ["operation", ...(this.state.fieldLabels ?? ["key", "value"])].map((name) =>
      element("input", { type: "text" }, element("label", {}, form, name)));
    fields[0].required = true;
    const prefill = () => this.state.prefilled[client.value].forEach((text, place) => { fields[place].value = text; });
    client.addEventListener("change", prefill);
    prefill();
    element("button", { type: "submit", class: "lk-primary" }, form, "Send")
      .addEventListener("click", (event) => event.detail > 1 && event.preventDefault()); // a double click sends once
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      this.send("invoke", client.value, ...fields.map((field) => field.value));
    });
    this.answers = element("ul", { class: "lk-answers", "aria-label": "Client operations" }, this.row("Requests", 1));
  }

  buildLog() {
    const folded = (name, kind) => {
      const details = element("details", {}, this.root);
      element("summary", { class: "lk-hint" }, details, name);
      return element("pre", { class: kind, tabindex: 0, role: "region", "aria-label": name }, details);
    };
    this.log = folded("Event log", "lk-log");
    this.code = folded("Your actions as code", "lk-code");
  }

  // -- drawing -------------------------------------------------------------------------------

  draw() {
    this.state = this.model.get("state");
    const { state } = this;
    this.clock.textContent = state.isOver ? "The cluster is closed." : `${(state.now / 1000).toFixed(2)} s`;
    this.controls.disabled = state.isOver;
    this.invitation.style.visibility = state.isOver ? "hidden" : "";
    setText(this.alert, state.violation);
    this.alert.className = `lk-alert lk-callout ${state.isUnwritten ? "lk-warning" : "lk-fail"}`;
    if (this.playButton) this.drawPlayButton();
    for (const [name, made] of this.presets) setText(made, state.presets[name]);
    for (const [name, set] of Object.entries(this.sliders)) {
      if (isNew(this.drawn, name, state.link[name])) set(state.link[name]);
    }
    if (isNew(this.drawn, "links", state.cuts)) this.drawLinks();
    state.nodes.forEach((node, place) => isNew(this.drawn, `node ${place}`, node) && this.drawNode(node, place));
    this.drawTables();
    this.drawText();
    this.fly();
    this.announce();
    if (state.isStopped) this.drawStopped();
    this.root.dataset.tick = Number(this.root.dataset.tick || 0) + 1;
  }

  /** A simulation cannot continue after a violation. */
  drawPlayButton() {
    const { violation, playing } = this.state;
    this.playButton.disabled = Boolean(violation);
    setText(this.playButton, violation ? "Stopped" : playing ? "Stop time" : "Run");
  }

  drawTables() {
    if (isNew(this.drawn, "width", this.replicas.clientWidth)) delete this.replicas.tree; // fit the whole tables again
    drawReplicas(this.replicas, this.state.replicas, () => this.fitTables());
  }

  fitTables() {
    this.replicas.querySelectorAll(".lk-values").forEach(wrapColumns);
    this.replicas.querySelectorAll(".lk-strip").forEach(hideColumns);
  }

  drawLinks() {
    const cuts = new Set(this.state.cuts.map((ends) => ends.join(">")));
    for (const { a, b, group, line, mark, ends } of this.links) {
      const [there, back] = [cuts.has(`${a}>${b}`), cuts.has(`${b}>${a}`)];
      const words = there && back ? "cut" : there ? `cut from ${a} to ${b}` : back ? `cut from ${b} to ${a}` : "up";
      group.setAttribute("aria-label", `link ${a} to ${b}: ${words}`);
      if (!this.state.isRecorded) group.setAttribute("aria-pressed", there || back);
      line.setAttribute("stroke-dasharray", there || back ? "4 5" : "");
      const others = this.links.map((link) => link.ends).filter((other) => other !== ends);
      const crosses = there || back ? crossPlaces(ends, others, there, back) : [];
      mark.setAttribute("d", crosses.map(([x, y]) => `M${x - 6} ${y - 6}l12 12m0 -12l-12 12`).join(""));
    }
  }

  drawNode(node, place) {
    const { group, rows, pid } = this.circles[place];
    const isDown = node.status === "down";
    const lines = [node.name, node.status === "up" ? node.role : node.status, node.era].filter(Boolean);
    const top = this.places[place][1] + 5 - 7 * (lines.length - 1);
    rows.forEach((row, index) => setUpElement(row, { y: top + 14 * index }, null, lines[index] ?? ""));
    Object.assign(group.dataset, { status: node.status, leads: node.leads });
    setUpElement(pid, { "data-status": node.status }, null, node.pid ? `pid ${node.pid}` : "");
    const action = this.state.isRecorded ? "" : `: ${isDown ? "restart" : "crash"} it`;
    group.setAttribute("aria-label", lines.join(" ") + action);
    const { crash, pause } = this.nodeButtons[place];
    offer(crash, isDown ? "Restart" : "Crash", node.name);
    offer(pause, node.status === "paused" ? "Resume" : "Pause", node.name);
    pause.disabled = isDown;
  }

  drawText() {
    const { state } = this;
    const atEnd = this.log.scrollTop + this.log.clientHeight >= this.log.scrollHeight - 4;
    this.log.textContent = state.lines.join("\n");
    if (atEnd) this.log.scrollTop = this.log.scrollHeight;
    this.code.textContent = state.actions.join("\n") || "nothing yet";
    if (this.answers && isNew(this.drawn, "answers", state.answers)) {
      this.answers.replaceChildren(...state.answers.map((answer) => element("li", {}, null, answer)));
    }
  }

  /** Animate recent messages as dots along their links. For a busy cluster, draw static dots. */
  fly() {
    this.air.replaceChildren();
    if (window.matchMedia("(prefers-reduced-motion: reduce)").matches) return;
    this.state.flights.forEach(([source, destination, type, lost], place) => {
      const [from, to] = [this.names.indexOf(source), this.names.indexOf(destination)];
      if (from < 0 || to < 0) return;
      const [[x1, y1], [x2, y2]] = [this.places[from], this.places[to]];
      const done = this.state.isBusy ? 0.3 + place / 30 : 0; // animation is too costly for a busy cluster
      const [cx, cy] = [x1 + (x2 - x1) * done, y1 + (y2 - y1) * done];
      const dot = shape("circle", { r: 5, cx, cy, class: "lk-flight", style: nodeStyle(this.state.colours[from]) }, this.air);
      shape("title", {}, dot, type);
      if (this.state.isBusy) return;
      const part = lost ? 0.5 : 1;
      dot.animate([{ transform: "translate(0, 0)", opacity: 1 },
        { transform: `translate(${(x2 - x1) * part}px, ${(y2 - y1) * part}px)`, opacity: lost ? 0 : 1 }],
      { duration: 350, fill: "forwards" });
    });
  }

  announce() {
    const leaders = this.state.nodes.filter((node) => node.leads);
    const words = leaders.map((node) => `${node.name}${node.era && ` (${node.era})`}`).join(" and ");
    const up = this.state.nodes.filter((node) => node.status === "up").length;
    const leading = words && `${words} ${leaders.length > 1 ? "lead" : "leads"}. `;
    const members = this.names.some((name) => this.state.clients.includes(name)) ? "processes shown" : "nodes";
    const current = `${leading}${up} of ${this.names.length} ${members} are running.`;
    setText(this.announcement, this.state.isOver ? "This is the last state before the processes stopped." : current);
  }

  stop() {
    this.stopHeartbeat?.();
    this.stopFollowing();
    this.drawStopped();
  }

  drawStopped() {
    setText(this.announcement, "This panel is no longer updated.");
    this.clock.textContent = "";
    this.controls.disabled = true;
    if (this.playButton) this.playButton.disabled = true;
    this.invitation.style.visibility = "hidden";
    this.air.replaceChildren();
  }
}

/** Return the centres of the crosses on the link with these `ends`, like `cross_places` in ring.py. */
function crossPlaces(ends, others, there, back) {
  const [x1, y1, x2, y2] = ends;
  const at = (part) => [x1 + (x2 - x1) * part, y1 + (y2 - y1) * part];
  const clearance = (part) => Math.min(CROSS_CLEARANCE, ...others.map((other) => distanceToLine(at(part), other)));
  if (there && back && clearance(0.5) === CROSS_CLEARANCE) return [at(0.5)];
  const visible = CROSS_PARTS.filter((part) => (1 - part) * Math.hypot(x2 - x1, y2 - y1) > NODE_RADIUS);
  const best = visible.reduce((found, part) => (clearance(part) > clearance(found) ? part : found), visible[0] ?? 0.55);
  return [there && at(best), back && at(1 - best)].filter(Boolean);
}

function distanceToLine([x, y], [x1, y1, x2, y2]) {
  return Math.abs((x2 - x1) * (y - y1) - (y2 - y1) * (x - x1)) / Math.hypot(x2 - x1, y2 - y1);
}

/** Continue the table in `box` in another one below it, if it is too wide. Each table repeats the node names. */
function wrapColumns(box) {
  const rows = [...box.querySelectorAll("tr")];
  const isTooWide = () => box.scrollWidth > box.clientWidth && rows[0].cells.length > 2;
  if (!isTooWide()) return;
  const rest = box.cloneNode();
  const body = element("tbody", {}, element("table", {}, rest));
  const names = rows.map((row) => element("tr", {}, body).appendChild(row.cells[0].cloneNode(true)));
  while (isTooWide()) rows.forEach((row, place) => names[place].after(row.lastChild));
  box.after(rest);
  wrapColumns(rest);
}

/** Hide columns of a log or a dict until it fits: the oldest first, and those that differ last. */
function hideColumns(strip) {
  const rows = [...strip.querySelectorAll("tr")];
  const heads = [...rows[0].cells].slice(1, -1);
  const differs = (head) => head.classList.contains("lk-differs");
  for (const head of [...heads.filter((one) => !differs(one)), ...heads.filter(differs).reverse()]) {
    if (strip.scrollWidth <= strip.clientWidth) return;
    rows.forEach((row) => { row.cells[head.cellIndex].hidden = true; });
    strip.firstChild.dataset.partial = "";
  }
}

/** Wrap a control's action, so that the second click of a double click does not undo the first. */
function once(action) {
  return (event) => event.detail > 1 || action(event);
}

/** Create a button whose text is also its accessible name. */
function textButton(parent, action) {
  const made = element("button", { type: "button" }, parent);
  made.addEventListener("click", action);
  return made;
}

/** Set an element's text only if it differs, so that a screen reader does not repeat it. */
function setText(made, text) {
  if (made.textContent !== text) made.textContent = text;
}

function offer(made, verb, name) {
  made.dataset.act = verb.toLowerCase();
  setText(made, `${verb} ${name}`);
}

/** Render `model.get("state")` into `el`. Returns a cleanup function. */
function render({ model, el }) {
  const view = new PanelView(model, el);
  const redraw = () => view.draw();
  model.on("change:state", redraw);
  return () => {
    model.off("change:state", redraw);
    view.stop();
  };
}
