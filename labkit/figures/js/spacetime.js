// The controls of the interactive space-time diagram: playback, selection, filters, search and zoom.

/**
 * One interactive diagram. `view` holds its display state, with events identified by index (-1 for none):
 * - `now` is the playback position, and `hits` lists the search results.
 * - `chosen` is the selected event, and `other` is a second event to compare it with.
 * - `side` says for each event whether it happened before, after or concurrently with `chosen`.
 */
class SpaceTime {
  constructor(model, el) {
    this.model = model;
    this.scene = new Scene(model.get("data"));
    this.axis = new Axis(this.scene);
    const last = this.scene.moments.length - 1;
    this.hiddenTypes = new Set();
    this.hiddenNodes = new Set();
    this.view = {
      now: last, chosen: -1, other: -1, side: null, hits: [],
      isTypeShown: (type) => !this.hiddenTypes.has(type),
      isNodeShown: (node) => !this.hiddenNodes.has(node),
    };
    this.build(el);
    this.painter = new Painter(this.canvas, this.scene, this.axis);
    this.listen();
    this.stopFollowing = follow(this.root, () => this.refresh());
    this.refresh();
    this.redrawText();
  }

  build(el) {
    const { scene } = this;
    this.root = element("div", { class: "lk lk-spacetime", role: "group", "aria-label": scene.title }, el);
    keepKeys(this.root);
    element("div", { class: "lk-title" }, this.root, scene.title);
    this.buildPlayer(element("div", { class: "lk-bar" }, this.root));
    const bar = element("div", { class: "lk-bar" }, this.root);
    this.buildFilters(bar);
    const tools = element("div", { class: "lk-zoom" }, bar);
    this.buildSearch(tools);
    this.buildZoom(tools);
    this.stage = element("div", { class: "lk-stage" }, this.root);
    this.canvas = element("canvas", {
      tabindex: 0, role: "application",
      "aria-label": `Space-time diagram of ${scene.summary}. `
        + "Left and right arrow keys step through all events, up and down through the events of one node. "
        + "Shift with left or right compares the selected event with another. "
        + "Plus and minus zoom, Home shows everything, Space plays, and Escape clears the selection.",
    }, this.stage);
    this.buildNodes();
    this.overview = element("canvas", { class: "lk-overview", "aria-hidden": "true" }, this.root);
    this.tip = element("div", { class: "lk-tip", hidden: "" }, this.stage);
    const below = element("div", { class: "lk-below" }, this.root);
    below.classList.toggle("lk-few", scene.moments.length <= LOG_LINES_FEW);
    this.log = new Log(below, scene, (index, isSecond) => this.choose(index, isSecond));
    this.detail = new Detail(below, scene);
  }

  buildPlayer(bar) {
    const last = Math.max(0, this.scene.moments.length - 1);
    button(bar, "|◀", "First event", () => this.stepFrom(-1, 1));
    button(bar, "◀", "Previous event", () => this.step(-1));
    this.playButton = button(bar, "Play", "Play", () => this.play());
    this.playButton.classList.add("lk-primary");
    button(bar, "▶", "Next event", () => this.step(1));
    button(bar, "▶|", "Last event", () => this.stepFrom(this.scene.moments.length, -1));
    this.slider = element("input", { type: "range", min: 0, max: last, value: last, "aria-label": "Event" }, bar);
    this.slider.addEventListener("input", () => this.scrub(Number(this.slider.value)));
    this.place = element("output", { class: "lk-place", "aria-live": "off" }, bar);
    this.speed = element("select", { "aria-label": "Speed in events per second" }, bar);
    for (const rate of [1, 3, 10, 50, 200]) element("option", { value: rate }, this.speed, `${rate}/s`);
    this.speed.value = last > 400 ? 50 : last > 60 ? 10 : 1;
  }

  buildZoom(bar) {
    zoomButtons(bar, this, "run");
    if (this.axis.even && !this.scene.isSteps) {
      toggle(bar, "To scale", "Draw time to scale", false, (on) => {
        this.axis.setEven(!on);
        this.refresh();
      });
    }
  }

  buildFilters(bar) {
    this.scene.types.forEach((name, type) => {
      const chip = toggle(bar, "", `${name} messages`, true, (on) => {
        this.hiddenTypes[on ? "delete" : "add"](type);
        this.refresh();
      });
      chip.classList.add("lk-chip");
      const [dashes, isHollow] = this.scene.lines[type];
      const sample = shape("svg", { width: 38, height: 10, stroke: "currentColor", "aria-hidden": "true" }, chip);
      shape("path", { d: "M0 5h29", "stroke-width": 1.6, "stroke-dasharray": dashes }, sample);
      shape("path", { d: "M29 2l8 3l-8 3z", fill: isHollow ? "none" : "currentColor" }, sample);
      element("span", {}, chip, name);
    });
  }

  buildSearch(bar) {
    this.query = element("input", { type: "search", placeholder: "find: text or name=value",
      "aria-label": "Find events" }, bar);
    this.query.addEventListener("input", () => this.find());
    this.query.addEventListener("keydown", (event) => event.key === "Enter" && this.nextHit(event.shiftKey ? -1 : 1));
    this.found = element("output", { class: "lk-found", "aria-live": "polite" }, bar);
  }

  /** Create a toggle button for each node, which shows or hides its events. */
  buildNodes() {
    const lane = laneOf(this.scene);
    this.scene.nodes.forEach((name, node) => {
      const made = toggle(this.stage, "", `${cut(name, NAME_MAX)} events`, true, (on) => {
        this.hiddenNodes[on ? "delete" : "add"](node);
        this.refresh();
        this.redrawText();
      });
      made.classList.add("lk-node");
      made.style.top = `${LANE_TOP + lane * node - 12}px`;
      made.style.width = `${namesWidth(this.scene)}px`;
      element("span", { class: "lk-dot", style: nodeStyle(this.scene.colours[node]) }, made);
      element("span", {}, made, cut(name, NAME_MAX));
    });
  }

  // -- drawing -------------------------------------------------------------------------------

  /** Schedule a redraw for the next animation frame. Repeated calls are coalesced. */
  refresh() {
    cancelAnimationFrame(this.frame);
    this.frame = requestAnimationFrame(() => {
      this.theme = themeOf(this.root);
      this.painter.paint(this.view, this.theme);
      paintOverview(this.overview, this.scene, this.axis, this.view, this.theme);
      this.root.dataset.drawn = Number(this.root.dataset.drawn || 0) + 1;
    });
  }

  redrawText() {
    const { view, scene } = this;
    this.slider.value = view.now;
    this.place.value = scene.moments.length
      ? `${view.now + 1} of ${scene.moments.length}, ${scene.when(scene.moments[view.now].at)}` : "no events";
    this.slider.setAttribute("aria-valuetext", this.place.value);
    const isWhole = view.now === scene.moments.length - 1;
    this.log.draw(view, view.chosen >= 0 ? view.chosen : isWhole ? 0 : view.now);
    this.detail.draw(view);
  }

  // -- user actions --------------------------------------------------------------------------

  isShown(moment) {
    return moment.node < 0 || this.view.isNodeShown(moment.node);
  }

  /** Select an event, or none with -1. With `isSecond`, compare it with the one already selected. */
  choose(index, isSecond = false) {
    const { view } = this;
    if (isSecond && view.chosen >= 0) {
      view.other = index;
    } else {
      Object.assign(view, { chosen: index, other: -1 });
      const isOnLane = index >= 0 && this.scene.moments[index].node >= 0;
      view.side = isOnLane ? this.scene.cone(index) : null;
      this.model.set("chosen", index);
      this.model.save_changes();
    }
    if (index >= 0) this.reveal(index);
    this.redrawText();
    this.refresh();
  }

  /** Go to the next or previous event. Before any stepping, go to the first or last one. */
  step(direction) {
    const { view: { chosen, now }, scene: { moments } } = this;
    const isWhole = chosen < 0 && now === moments.length - 1;
    const outside = direction > 0 ? -1 : moments.length;
    this.stepFrom(isWhole ? outside : chosen < 0 ? now : chosen, direction);
  }

  /** Select the shown event next to `from` in `direction`, and fade the events after it. */
  stepFrom(from, direction) {
    const index = this.scene.neighbour(from, direction, (moment) => this.isShown(moment));
    if (index < 0) return;
    this.view.now = index;
    this.choose(index);
  }

  /** Move the second event of a comparison. Playback moves too, so that both events are visible. */
  stepOther(direction) {
    const { view } = this;
    if (view.chosen < 0) return this.step(direction);
    const from = view.other < 0 ? view.chosen : view.other;
    const other = this.scene.neighbour(from, direction, (moment) => this.isShown(moment) && moment.index !== view.chosen);
    view.now = Math.max(view.now, other);
    return this.choose(other, true);
  }

  stepOnNode(direction) {
    const chosen = this.scene.moments[this.view.chosen];
    if (!chosen) return this.step(direction);
    return this.choose(this.scene.neighbour(chosen.index, direction, (moment) => moment.node === chosen.node));
  }

  scrub(index) {
    Object.assign(this.view, { now: index, chosen: -1, other: -1, side: null });
    this.reveal(index);
    this.redrawText();
    this.refresh();
  }

  play() {
    if (this.timer) return this.pause();
    const last = this.scene.moments.length - 1;
    if (this.view.now >= last) this.scrub(0);
    this.playButton.textContent = "Pause";
    this.playButton.setAttribute("aria-label", "Pause");
    const rate = Number(this.speed.value);
    this.timer = setInterval(() => {
      const next = Math.min(last, this.view.now + Math.max(1, Math.round(rate / 25)));
      this.scrub(next);
      if (next === last) this.pause();
    }, Math.max(40, 1000 / rate));
    return null;
  }

  pause() {
    clearInterval(this.timer);
    this.timer = 0;
    this.playButton.textContent = "Play";
    this.playButton.setAttribute("aria-label", "Play");
  }

  find() {
    this.view.hits = this.scene.search(this.query.value);
    this.found.value = this.query.value.trim() ? `${this.view.hits.length} found` : "";
    this.redrawText();
    this.refresh();
  }

  nextHit(direction) {
    const { hits, chosen } = this.view;
    if (hits.length === 0) return;
    const at = hits.findIndex((index) => index > chosen);
    const next = direction > 0 ? (at < 0 ? 0 : at) : (at < 0 ? hits.length : at) - (hits.includes(chosen) ? 2 : 1);
    this.choose(hits[(next + hits.length) % hits.length]);
  }

  zoom(factor, share = (this.axis.from + this.axis.to) / 2) {
    this.axis.zoom(factor, share);
    this.refresh();
  }

  pan(shares) {
    this.axis.show(this.axis.from + shares, this.axis.to - this.axis.from);
    this.refresh();
  }

  fit() {
    this.axis.fit();
    this.refresh();
  }

  /** Pan the axis so that event `index` is visible. */
  reveal(index) {
    const share = this.axis.share(this.scene.moments[index]?.at ?? 0);
    const width = this.axis.to - this.axis.from;
    if (share < this.axis.from || share > this.axis.to) this.axis.show(share - width / 2, width);
  }

  stop() {
    this.pause();
    this.stopFollowing();
    this.stopListening();
    cancelAnimationFrame(this.frame);
  }
}

/** Show a short run's `picture`, and build the player when the reader first unfolds it. */
function renderFolded(model, el, picture) {
  const root = element("div", { class: "lk lk-plain lk-diagram" }, el);
  element("div", { class: "lk-diagram-picture", tabindex: 0, role: "group", "aria-label": "Diagram" }, root)
    .append(picture);
  // In a narrow window, the picture scrolls before its text gets too small to read.
  const limitShrinking = () => { picture.style.minWidth = `${0.76 * Math.min(picture.naturalWidth, 760)}px`; };
  picture.addEventListener("load", limitShrinking);
  limitShrinking();
  const fold = element("details", { class: "lk-explore" }, root);
  keepKeys(element("summary", {}, fold, "Explore this run"));
  fold.addEventListener("toggle", () => render({ model, el: fold }), { once: true });
}

/** anywidget hook: render `model.get("data")` into `el`. Returns a cleanup function. */
function render({ model, el, picture }) {
  if (picture) return renderFolded(model, el, picture);
  const diagram = new SpaceTime(model, el);
  const chosen = () => {
    if (model.get("chosen") !== diagram.view.chosen) diagram.choose(model.get("chosen"));
  };
  model.on("change:chosen", chosen);
  return () => {
    model.off("change:chosen", chosen);
    diagram.stop();
  };
}
