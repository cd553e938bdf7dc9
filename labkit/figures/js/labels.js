// Label placement for the interactive space-time diagram.
// Arrows, event markers ("signs") and labels are all segments with a thickness: [x1, y1, x2, y2, radius].

const RADIUS = { text: 5.5, arrow: 3, sign: 5 };
const LABEL_OFFSET = 9; // from an arrow to the centre line of its label
const LABEL_POSITIONS = [0.5, 0.35, 0.65, 0.2, 0.8];
const LABELLED_ARROWS_MAX = 60;
const NOTE_ROWS = [24, 12, -14, -26]; // the distances of a note from its node's line, outwards

/** Places labels without overlaps. A label is {text, at, opacity}, where `at` is the segment it covers. */
class Layout {
  constructor(occupied, left, right, widthOf) {
    Object.assign(this, { occupied, left, right, widthOf, labels: [] });
  }

  isFree({ at }) {
    return Math.min(at[0], at[2]) >= this.left && Math.max(at[0], at[2]) <= this.right
      && !this.occupied.some((other) => touch(at, other));
  }

  add(label, opacity) {
    this.labels.push({ ...label, opacity });
    this.occupied.push(label.at);
  }

  /** Place the first candidate that is in bounds and overlaps nothing. Returns false if there is none. */
  addFirst(candidates, opacity) {
    const label = candidates.find((candidate) => this.isFree(candidate));
    if (label) this.add(label, opacity);
    return Boolean(label);
  }

  /** Each block is one layout of a multi-line label. Pick the one where most lines fit, and place those. */
  addBest(blocks, opacity) {
    blocks.map((block) => block.filter((label) => this.isFree(label)))
      .reduce((best, block) => (block.length > best.length ? block : best), [])
      .forEach((label) => this.add(label, opacity));
  }

  /** List candidate labels beside an arrow: the whole message, then a short form, then its type. */
  alongArrow(message, type, [x, y, x2, y2]) {
    const [dx, dy] = [x2 - x, y2 - y];
    const length = Math.max(Math.hypot(dx, dy), 1);
    return messageLabels(message, type).flatMap((text) => {
      const half = this.widthOf(text) / 2 / length;
      return (half < 0.5 ? LABEL_POSITIONS : []).flatMap((position) => [1, -1].map((sign) => {
        const [start, side] = [Math.min(Math.max(position, half), 1 - half) - half, (sign * LABEL_OFFSET) / length];
        const [x1, y1] = [x + dx * start + dy * side, y + dy * start - dx * side];
        return { text, at: [x1, y1, x1 + dx * 2 * half, y1 + dy * 2 * half, RADIUS.text] };
      }));
    });
  }

  /** A horizontal label to the right (`side` 1) or left (-1) of a point. */
  beside(text, x, y, side) {
    const width = this.widthOf(text);
    const start = side > 0 ? x + 11 : x - 11 - width;
    return { text, at: [start, y, start + width, y, RADIUS.text] };
  }

  /** List four candidate blocks of labels for `lines`, one at each corner of a point. */
  around(lines, x, y, firstSide) {
    return [firstSide, -firstSide].flatMap((side) => [y + 12, y - 12 * lines.length].map((top) =>
      lines.map((line, row) => this.beside(line, x, top + 12 * row, side))));
  }
}

/** Return an arrow's labels, longest first. */
function messageLabels(text, type) {
  const hasFewFields = (text.match(/=/g) ?? []).length <= 2;
  const forms = new Set([text, hasFewFields ? text.replace(/\b\w+=/g, "") : text, type]);
  return [...forms].filter((form) => !form.includes("…"));
}

function touch(a, b) {
  const reach = a[4] + b[4];
  if (Math.min(a[0], a[2]) - Math.max(b[0], b[2]) >= reach) return false;
  if (Math.min(b[0], b[2]) - Math.max(a[0], a[2]) >= reach) return false;
  return (straddles(a, b) && straddles(b, a)) || [[a, b], [b, a]].some(([one, other]) =>
    distance(one[0], one[1], ...other) < reach || distance(one[2], one[3], ...other) < reach);
}

/** Do the ends of the second segment lie on opposite sides of the line through the first? */
function straddles([x, y, x2, y2], [a, b, c, d]) {
  return ((x2 - x) * (b - y) - (y2 - y) * (a - x)) * ((x2 - x) * (d - y) - (y2 - y) * (c - x)) < 0;
}

Object.assign(Painter.prototype, {
  /** Draw labels for state changes, then for messages. Omit any label that would cover something. */
  paintLabels() {
    const isCrowded = this.shown.length > LABELLED_ARROWS_MAX;
    this.notes = [];
    if (isCrowded && !this.scene.notes.length) return;
    const dot = (x, y) => [x, y, x, y, RADIUS.sign];
    const occupied = [
      ...this.shown.map(({ ends }) => [...ends, RADIUS.arrow]),
      ...this.visible.flatMap((moment) => this.signsOf(moment).map(([, x, y]) => dot(x, y))),
      ...this.shown.filter(({ arrow }) => arrow.fate === "lost").map(({ ends }) => dot(ends[2], ends[3])),
    ];
    const layout = new Layout(occupied, this.left - 6, this.width - 2, (text) => this.ink.measureText(text).width);
    this.notes = this.placeNotes(layout);
    if (isCrowded) return;
    this.placeChanges(layout);
    this.placeMessages(layout);
    layout.labels.forEach((label) => this.paintLabel(label));
  },

  /** Place the author's notes and reserve their space. */
  placeNotes(layout) {
    const notes = new Layout([], layout.left, layout.right, (text) => 1.12 * layout.widthOf(text)); // bold
    for (const [index, outward, text] of this.scene.notes) {
      const moment = this.scene.moments[index];
      if (!this.isMomentVisible(moment) || moment.index > this.view.now) continue;
      const [x, y] = [this.x(moment.at), this.y(moment.node)];
      const candidates = NOTE_ROWS.flatMap((row) => [1, -1].map((side) =>
        ({ ...notes.beside(text, x, y + outward * row, side), event: [x, y] })));
      notes.addFirst([...candidates.filter((one) => layout.isFree(one)), ...candidates], 1);
    }
    layout.occupied.push(...notes.occupied);
    return notes.labels;
  },

  paintNotes() {
    const { ink, theme } = this;
    ink.save();
    ink.font = `bold ${ink.font}`;
    for (const { text, at: [x1, y, x2], event } of this.notes) {
      this.line(...event, x1 > event[0] ? x1 : x2, y, theme.ink, 0.8);
      ink.fillStyle = theme.paper;
      ink.fillRect(x1, y - 6, x2 - x1, 13);
      this.write(text, (x1 + x2) / 2, y + 4, "center");
    }
    ink.restore();
  },

  placeChanges(layout) {
    for (const [index, side, versions] of this.scene.stepLabels) {
      const moment = this.scene.moments[index];
      if (!this.isMomentVisible(moment)) continue;
      const blocks = versions.flatMap((lines) => layout.around(lines, this.x(moment.at), this.y(moment.node), side));
      layout.addBest(blocks, moment.index <= this.view.now ? 1 : 0);
    }
  },

  /** Label each arrow. If there is no room and the sender is the top or bottom node, label its send event. */
  placeMessages(layout) {
    const { types, nodes } = this.scene;
    const opacity = (arrow) => Math.max(0.25, this.strength(arrow));
    const broadcast = ({ source, sent, type }) => `${source} ${sent} ${type}`;
    // Label identical, overlapping arrows only once.
    const distinct = new Map(this.shown.map((item) => [`${item.ends} ${item.arrow.text}`, item]));
    const named = new Set([...distinct.values()].filter(({ arrow, ends }) =>
      layout.addFirst(layout.alongArrow(arrow.text, types[arrow.type], ends), opacity(arrow)))
      .map(({ arrow }) => broadcast(arrow)));
    for (const { arrow, ends: [x, y] } of this.shown) {
      if (named.has(broadcast(arrow)) || ![0, nodes.length - 1].includes(arrow.source)) continue;
      named.add(broadcast(arrow));
      const outside = y + (arrow.source === 0 ? -12 : 12);
      layout.addFirst([layout.beside(`sends ${types[arrow.type]}`, x, outside, 1)], opacity(arrow));
    }
  },

  paintLabel({ text, at: [x1, y1, x2, y2], opacity }) {
    const { ink } = this;
    ink.save();
    ink.translate((x1 + x2) / 2, (y1 + y2) / 2);
    ink.rotate(Math.atan2(y2 - y1, Math.max(x2 - x1, 0.01)));
    Object.assign(ink, { globalAlpha: opacity, textAlign: "center", strokeStyle: this.theme.paper, lineWidth: 3 });
    ink.strokeText(text, 0, 4);
    ink.fillStyle = this.theme.ink;
    ink.fillText(text, 0, 4);
    ink.restore();
  },
});
