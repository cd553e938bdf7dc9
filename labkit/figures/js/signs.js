// Event markers ("signs") of the space-time diagram, selection rings, and hit testing.

const HITS_RINGED = 60;
const SIGN_WORDS = {
  V: "violation", C: "crash", R: "restart", d: "state change", E: "error", i: "operation invoked", t: "timer",
  s: "disk write", o: "operation succeeded", x: "operation failed", u: "outcome unknown", f: "fact recorded",
  lost: "message lost",
};

/** Draw a legend marker, centred on the origin of the SVG element `parent`. */
function drawSign(parent, mark) {
  const [path, width] = SIGN_PATHS[mark === "lost" ? "x" : mark] || [];
  const colour = width ? { fill: "none", stroke: "currentColor" } : { fill: "currentColor" };
  if (path) shape("path", { d: `M0 0${path}`, "stroke-width": width, ...colour }, parent);
  else if (mark === "V") shape("circle", { r: 6, class: "lk-broken" }, parent);
  else shape("text", { y: 4, "text-anchor": "middle", fill: "currentColor" }, parent, SIGN_LETTERS[mark]);
}

Object.assign(Painter.prototype, {
  paintMoments() {
    const isDense = this.visible.length > 500 || this.shown.length > SIGNS_MAX;
    this.clip(() => this.visible.forEach((moment) => this.paintMoment(moment, isDense)));
    if (this.view.hits.length <= HITS_RINGED) for (const index of this.view.hits) this.ring(index, this.theme.ink, 6, [2, 2]);
    this.ring(this.view.other, this.theme.ink, 8, [4, 3]);
    this.ring(this.view.chosen, this.theme.ink, 8);
  },

  isMomentVisible(moment) {
    if (moment.node < 0 || !this.view.isNodeShown(moment.node)) return false;
    const x = this.x(moment.at);
    return x >= this.left - 4 && x <= this.right + 4;
  },

  paintMoment(moment, isDense) {
    const { ink, theme, view } = this;
    const [x, y] = [this.x(moment.at), this.y(moment.node)];
    const isFar = view.side && !view.side[moment.index];
    ink.globalAlpha = moment.index > view.now ? 0.12 : isFar ? 0.25 : 1;
    ink.fillStyle = theme.of(this.scene.colours[moment.node]);
    ink.beginPath();
    ink.arc(x, y, isDense ? 1.6 : 3, 0, 7);
    ink.fill();
    for (const [mark, signX, signY] of this.signsOf(moment, isDense)) this.sign(mark, signX, signY);
    if (moment.marks.includes("V")) this.ring(moment.index, theme.violation, 9, [], 3);
    ink.globalAlpha = 1;
  },

  /** Return [letter, x, y] for each marker of an event. The first, with the letter "", is the event's dot. */
  signsOf(moment, isDense = false) {
    const [x, y] = [this.x(moment.at), this.y(moment.node)];
    const outward = moment.node < this.scene.nodes.length / 2 ? -11 : 11;
    const marks = [...new Set(moment.marks)].filter((mark) => !(isDense && "tios".includes(mark)));
    const outside = marks.filter((mark) => !ON_LANE.includes(mark));
    return [["", x, y], ...marks.filter((mark) => ON_LANE.includes(mark)).map((mark) => [mark, x, y]),
      ...outside.map((mark, row) => [mark, x, y + outward * (row + 1)])];
  },

  sign(mark, x, y) {
    const { ink, theme } = this;
    Object.assign(ink, { strokeStyle: theme.ink, fillStyle: theme.ink });
    if (SIGN_LETTERS[mark]) {
      this.write(SIGN_LETTERS[mark], x, y + 4, "center");
    } else if (SIGN_PATHS[mark]) {
      const [path, width] = SIGN_PATHS[mark];
      const drawn = new Path2D(`M${x} ${y}${path}`);
      ink.lineWidth = width;
      if (width) ink.stroke(drawn);
      else ink.fill(drawn);
    }
  },

  ring(index, colour, radius, dash = [], width = 2) {
    const moment = this.scene.moments[index];
    if (!moment || !this.isMomentVisible(moment)) return;
    Object.assign(this.ink, { strokeStyle: colour, lineWidth: width });
    this.ink.setLineDash(dash);
    this.ink.beginPath();
    this.ink.arc(this.x(moment.at), this.y(moment.node), radius, 0, 7);
    this.ink.stroke();
    this.ink.setLineDash([]);
  },

  /** Draw a vertical line at the playback position. */
  paintNow() {
    const { now } = this.view;
    if (now >= this.scene.moments.length - 1 || now < 0) return;
    const x = this.x(this.scene.moments[now].at);
    if (x >= this.left && x <= this.right) this.line(x, 8, x, this.height - 32, this.theme.ink, 1.2, [3, 2]);
  },

  /** Return the event at (x, y) as {moment}, or else the message there as {arrow}, or else null. */
  at(x, y) {
    const moment = closest(this.visible, 9, (m) => Math.hypot(this.x(m.at) - x, this.y(m.node) - y));
    if (moment) return { moment };
    const found = closest(this.shown, 6, ({ ends }) => distance(x, y, ...ends));
    return found && { arrow: found.arrow };
  },
});

function closest(items, limit, measure) {
  let best = null;
  let least = limit;
  for (const item of items) {
    const far = measure(item);
    if (far < least) [best, least] = [item, far];
  }
  return best;
}

/** Return the distance from a point to a line segment. */
function distance(x, y, x1, y1, x2, y2) {
  const [dx, dy] = [x2 - x1, y2 - y1];
  const length = dx * dx + dy * dy || 1;
  const t = Math.min(1, Math.max(0, ((x - x1) * dx + (y - y1) * dy) / length));
  return Math.hypot(x - x1 - t * dx, y - y1 - t * dy);
}
