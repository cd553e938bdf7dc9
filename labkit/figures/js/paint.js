// Canvas rendering of a space-time diagram: node lines (lanes), fault bands and message arrows.
// Arrows with the same style ("look") are batched into one path, so thousands take only a few draw calls.

const LANE_TOP = 54;
const TINT = 0.22; // the opacity of a node's colour behind its line while it leads
// The event markers, by letter (SIGN_WORDS in signs.js names them): [SVG path, stroke width or 0 to fill].
const SIGN_PATHS = {
  C: ["m-5 -5l10 10m0 -10l-10 10", 2.8], R: ["m-4 5l9 -5l-9 -5z", 0], d: ["m0 -4.5l4.5 4.5l-4.5 4.5l-4.5 -4.5z", 0],
  i: ["m-4 -3h8l-4 7z", 0], t: ["m-4 -4h8l-8 8h8z", 1.2], s: ["m-3.5 -3.5h7v7h-7z", 0],
  o: ["m-4 0l3 4l6 -8", 1.8], x: ["m-3 -3l6 6m0 -6l-6 6", 1.8], f: ["m-3 5v-10l8 3l-8 3", 1],
};
const SIGN_LETTERS = { E: "!", u: "?" };
const ON_LANE = "CRdV"; // these markers are drawn on the node's line, and the others beside it

const TICK_GAP = 52; // the least distance between the ticks of an axis that is not to scale
const NAME_MAX = 14;
const SIGNS_MAX = 150; // with more messages in view, arrows are thinner and routine markers are left out

/** Return the width of the column of node names, in pixels, for names of up to NAME_MAX characters. */
function namesWidth(scene) {
  return Math.max(74, 26 + 8 * Math.min(NAME_MAX, Math.max(...scene.nodes.map((name) => name.length))));
}

/** Return the vertical distance between two nodes' lines, in pixels. */
function laneOf(scene) {
  return Math.min(76, 180 / Math.max(1, scene.nodes.length) + 18);
}

/** Draws a scene on a canvas. labels.js and signs.js add more methods. */
class Painter {
  constructor(canvas, scene, axis) {
    Object.assign(this, { canvas, scene, axis, ink: canvas.getContext("2d") });
    this.lane = laneOf(scene);
    const below = scene.isSteps ? 82 : 68; // room for three event markers
    this.height = LANE_TOP + this.lane * Math.max(0, scene.nodes.length - 1) + below;
    this.left = namesWidth(scene) + 10;
  }

  y(node) {
    return LANE_TOP + this.lane * node;
  }

  x(at) {
    return this.axis.x(at, this.left, this.right);
  }

  /** Redraw the canvas. `view` has the playback position, selection and filters (see SpaceTime). */
  paint(view, theme) {
    const width = this.canvas.parentNode.clientWidth;
    const scale = window.devicePixelRatio || 1;
    Object.assign(this.canvas, { width: width * scale, height: this.height * scale });
    this.canvas.style.height = `${this.height}px`;
    Object.assign(this, { width, right: width - 14, theme, view });
    this.ink.setTransform(scale, 0, 0, scale, 0, 0);
    this.ink.fillStyle = theme.paper;
    this.ink.fillRect(0, 0, width, this.height);
    this.ink.font = "11px system-ui, sans-serif";
    this.visible = this.scene.moments.filter((moment) => this.isMomentVisible(moment));
    this.paintBands();
    this.paintTicks();
    this.paintLeaders();
    this.paintLanes();
    this.paintArrows();
    this.paintLabels();
    this.paintMoments();
    this.paintNotes();
    this.paintNow();
  }

  line(x1, y1, x2, y2, colour, width = 1, dash = []) {
    const { ink } = this;
    Object.assign(ink, { strokeStyle: colour, lineWidth: width });
    ink.setLineDash(dash);
    ink.beginPath();
    ink.moveTo(x1, y1);
    ink.lineTo(x2, y2);
    ink.stroke();
    ink.setLineDash([]);
  }

  write(text, x, y, align = "left", colour = this.theme.ink) {
    Object.assign(this.ink, { fillStyle: colour, textAlign: align });
    this.ink.fillText(text, x, y);
  }

  /** Return the [left, right] of an interval in pixels, or null if it is outside the visible range. */
  reach(span) {
    const [from, to] = [Math.max(this.left, this.x(span.start)), Math.min(this.right, this.x(span.end))];
    return to < this.left || from > this.right ? null : [from, Math.max(to, from + 2)];
  }

  paintBands() {
    const bands = this.scene.spans.filter((span) => span.kind === "cut" && this.reach(span));
    for (const band of bands) {
      const [from, to] = this.reach(band);
      this.ink.fillStyle = this.theme.band;
      this.ink.fillRect(from, 4, to - from, this.height - 36);
      const later = bands.filter(({ start }) => start > band.start).map(({ start }) => this.x(start));
      const fits = from + 6 + this.ink.measureText(band.text).width <= Math.min(this.width, ...later);
      if (fits) this.write(band.text, from + 3, 16);
    }
  }

  paintLeaders() {
    this.ink.globalAlpha = TINT;
    for (const span of this.scene.leaders) {
      const reach = this.view.isNodeShown(span.node) && this.reach(span);
      if (!reach) continue;
      this.ink.fillStyle = this.theme.of(this.scene.colours[span.node]);
      this.ink.beginPath();
      this.ink.roundRect(reach[0], this.y(span.node) - 7, reach[1] - reach[0], 14, 4);
      this.ink.fill();
    }
    this.ink.globalAlpha = 1;
  }

  paintTicks() {
    for (const at of this.tickTimes()) {
      const x = this.x(at);
      this.ink.globalAlpha = 0.3;
      this.line(x, 22, x, this.height - 32, this.theme.faint);
      this.ink.globalAlpha = 1;
      const label = this.scene.isSteps ? String(this.scene.stepNumber(at)) : milliseconds(at);
      this.write(label, x, this.height - 18, "center");
    }
    const spacing = this.axis.knots.length > 2 ? ", not to scale" : "";
    this.write(this.scene.isSteps ? "step" : `time (ms)${spacing}`, this.right, this.height - 4, "right");
  }

  tickTimes() {
    if (this.axis.knots.length <= 2) return this.axis.ticks(this.width / 80);
    // The axis is not to scale: take the roundest times that have room, like `uneven_ticks` in axis.py.
    const first = Math.max(this.axis.time(this.axis.from), this.axis.knots[1][0]);
    const last = Math.min(this.axis.time(this.axis.to), this.axis.knots.at(-2)[0]);
    const chosen = [];
    for (let step = 5e6, turn = 0; step > 0.09 && (last - first) / step <= 500; step /= turn++ % 2 ? 2 : 5) {
      const bounds = [first, ...chosen, last].map((at) => this.x(at)).sort((a, b) => a - b);
      const gaps = bounds.slice(1).map((right, at) => [bounds[at], right]).filter(([a, b]) => b - a > 4 * TICK_GAP);
      for (let place = Math.ceil(first / step); place * step <= last; place++) {
        const x = this.x(place * step);
        const isNeeded = gaps.some(([left, right]) => left <= x && x <= right);
        if (isNeeded && chosen.every((other) => Math.abs(x - this.x(other)) > TICK_GAP)) chosen.push(place * step);
      }
    }
    return chosen;
  }

  paintLanes() {
    this.scene.nodes.forEach((_, node) => {
      this.ink.globalAlpha = this.view.isNodeShown(node) ? 0.7 : 0.2;
      this.line(this.left, this.y(node), this.right, this.y(node), this.theme.ink, 1.2);
    });
    this.ink.globalAlpha = 1;
    for (const span of this.scene.spans) {
      const reach = span.node >= 0 && this.reach(span);
      if (!reach) continue;
      const latest = this.scene.moments.findLast((moment) => moment.node === span.node);
      // If the node never recovered, extend the gap to the right edge.
      if (["crash", "pause"].includes(latest?.kind) && latest.at <= span.start) reach[1] = this.right;
      this.line(reach[0], this.y(span.node), reach[1], this.y(span.node), this.theme.paper, 5);
      if (span.kind === "paused") {
        this.line(reach[0], this.y(span.node), reach[1], this.y(span.node), this.theme.ink, 2, [1, 5]);
      }
    }
  }

  /** Return an arrow's endpoints in pixels: [x1, y1, x2, y2]. */
  ends(arrow) {
    const [x1, y1, y2] = [this.x(arrow.sent), this.y(arrow.source), this.y(arrow.destination)];
    if (arrow.fate === "arrived" || arrow.fate === "again") {
      return [x1, y1, this.x(arrow.received), y1 === y2 ? y1 - 12 : y2];
    }
    if (arrow.received > arrow.sent && arrow.fate === "lost") {
      return [x1, y1, this.x(arrow.received), y1 + (y2 - y1) * 0.93];
    }
    return [x1, y1, x1 + 22, y1 + (y2 - y1) * 0.44];
  }

  isArrowShown(arrow) {
    const { view } = this;
    return view.isTypeShown(arrow.type) && view.isNodeShown(arrow.source) && view.isNodeShown(arrow.destination);
  }

  /** Return the arrows in the visible time range, each with its index and endpoints. */
  visibleArrows() {
    const found = [];
    this.scene.arrows.forEach((arrow, index) => {
      if (!this.isArrowShown(arrow)) return;
      const ends = this.ends(arrow);
      if (Math.max(ends[0], ends[2]) < this.left || Math.min(ends[0], ends[2]) > this.right) return;
      found.push({ arrow, index, ends });
    });
    return found;
  }

  paintArrows() {
    const shown = this.visibleArrows();
    const isDense = shown.length > 1200;
    const looks = new Map();
    for (const item of shown) {
      const strength = this.strength(item.arrow);
      const key = `${item.arrow.source} ${item.arrow.type} ${strength}`;
      if (!looks.has(key)) looks.set(key, { strength, items: [] });
      looks.get(key).items.push(item);
    }
    const ordered = [...looks.values()].sort((a, b) => a.strength - b.strength);
    this.shown = shown;
    this.clip(() => ordered.forEach((look) => this.paintLook(look, isDense)));
  }

  /** Call `paint` with the canvas clipped, so that it cannot draw over the node names. */
  clip(paint) {
    this.ink.save();
    this.ink.beginPath();
    this.ink.rect(this.left - 6, 0, this.right - this.left + 12, this.height);
    this.ink.clip();
    paint();
    this.ink.restore();
  }

  /** Return an arrow's opacity: low if it is ahead of playback, or concurrent with the selected event. */
  strength(arrow) {
    const { now, side } = this.view;
    if (arrow.start > now) return 0.1;
    if (!side) return 1;
    const inPast = arrow.end >= 0 && side[arrow.end] & 1 && side[arrow.start] & 1;
    const inFuture = arrow.start >= 0 && side[arrow.start] & 2;
    return inPast || inFuture ? 1 : 0.15;
  }

  paintLook({ strength, items }, isDense) {
    const { ink } = this;
    const { arrow } = items[0];
    const colour = this.theme.of(this.scene.colours[arrow.source]);
    const [lines, heads, crosses] = [new Path2D(), new Path2D(), new Path2D()];
    for (const { arrow: { fate }, ends: [x1, y1, x2, y2] } of items) {
      lines.moveTo(x1, y1);
      lines.lineTo(x2, y2);
      if (fate === "lost") crosses.addPath(new Path2D(`M${x2 - 3} ${y2 - 3}l6 6m0 -6l-6 6`));
      else if (fate !== "open" && !isDense) addHead(heads, x1, y1, x2, y2);
    }
    Object.assign(ink, { globalAlpha: strength, strokeStyle: colour, fillStyle: colour });
    ink.lineWidth = isDense ? 0.7 : this.shown.length > SIGNS_MAX ? 1 : 1.6;
    const [dashes, isHollow] = this.scene.lines[arrow.type];
    ink.setLineDash(isDense || !dashes ? [] : dashes.split(" ").map(Number));
    ink.stroke(lines);
    ink.setLineDash([]);
    if (isHollow) Object.assign(ink, { fillStyle: this.theme.paper, lineWidth: 1.2 });
    ink.fill(heads);
    if (isHollow) ink.stroke(heads);
    ink.lineWidth = 1.8;
    ink.stroke(crosses);
    ink.globalAlpha = 1;
  }
}

function addHead(path, x1, y1, x2, y2) {
  const angle = Math.atan2(y2 - y1, x2 - x1);
  const [x, y] = [x2 - 4 * Math.cos(angle), y2 - 4 * Math.sin(angle)]; // the event's marker would hide the tip
  const corners = [angle - 0.4, angle + 0.4].map((turn) => `L${x - 8 * Math.cos(turn)} ${y - 8 * Math.sin(turn)}`);
  path.addPath(new Path2D(`M${x} ${y}${corners.join("")}Z`));
}
