// The data model of a space-time diagram (from scene.py), with causality queries, search and the time axis.
// Draws nothing, so it can be tested without a browser.

/** Events (moments), messages (arrows) and faults (spans). scene.py documents the fields. */
class Scene {
  constructor(data) {
    this.title = data.title;
    this.summary = data.summary;
    this.unit = data.unit;
    this.nodes = data.nodes;
    this.colours = data.colours;
    this.types = data.types;
    this.lines = data.lines;
    this.stepLabels = data.stepLabels;
    this.stepNumbers = data.stepNumbers ?? [];
    this.notes = data.notes ?? [];
    this.leaders = data.leaders.map(([node, start, end]) => ({ node, start, end }));
    this.ends = data.ends;
    this.even = data.even;
    this.moments = data.moments.map(([at, node, kind, text, marks, changes, effects], index) =>
      ({ index, at, node, kind, text, marks, changes, effects, out: [], into: -1 }));
    this.arrows = data.arrows.map(([start, end, source, destination, sent, received, type, text, fate]) =>
      ({ start, end, source, destination, sent, received, type, text, fate }));
    this.spans = data.spans.map(([kind, node, start, end, text]) => ({ kind, node, start, end, text }));
    this.arrows.forEach((arrow, index) => {
      if (arrow.start >= 0) this.moments[arrow.start].out.push(index);
      if (arrow.end >= 0) this.moments[arrow.end].into = index;
    });
  }

  get isSteps() {
    return this.unit === "step";
  }

  /** The number of the step that is drawn at `at`. An excerpt's numbers have gaps. */
  stepNumber(at) {
    return this.stepNumbers.length ? this.stepNumbers[at - 1] ?? "" : at;
  }

  when(at) {
    return this.isSteps ? `step ${this.stepNumber(at)}` : `${milliseconds(at)} ms`;
  }

  /** Classify each event by happens-before: 1 before `chosen`, 2 after it, 3 itself, 0 concurrent. */
  cone(chosen) {
    const side = new Uint8Array(this.moments.length);
    const reached = new Array(this.nodes.length).fill(-1);
    reached[this.moments[chosen].node] = chosen;
    for (let i = chosen; i >= 0; i--) {
      const { node, into } = this.moments[i];
      if (node < 0 || i > reached[node]) continue;
      side[i] = 1;
      const start = into >= 0 ? this.arrows[into].start : -1;
      if (start >= 0) reached[this.moments[start].node] = Math.max(reached[this.moments[start].node], start);
    }
    const touched = new Array(this.nodes.length).fill(Infinity);
    touched[this.moments[chosen].node] = chosen;
    for (let i = chosen; i < this.moments.length; i++) {
      const { node, into } = this.moments[i];
      if (node < 0) continue;
      const start = into >= 0 ? this.arrows[into].start : -1;
      const told = start >= 0 && start >= touched[this.moments[start].node];
      if (!told && i < touched[node]) continue;
      touched[node] = Math.min(touched[node], i);
      side[i] = 2;
    }
    side[chosen] = 3;
    return side;
  }

  /** Describe the causal relation of event `a` to event `b`, such as "happened before". */
  relation(a, b) {
    const side = this.cone(a)[b];
    if (side === 3) return "is the same event as";
    return ["is concurrent with", "happened after", "happened before"][side];
  }

  /** Return one Map per node with its recorded state after event `index`. */
  stateAt(index) {
    const states = this.nodes.map(() => new Map());
    for (const { node, changes } of this.moments.slice(0, index + 1)) {
      if (node < 0) continue;
      for (const [name, before, after] of changes) if (before) states[node].set(name, after);
    }
    return states;
  }

  /** Return an event's searchable text: its description, state changes, effects and sent messages. */
  words(moment) {
    const sent = moment.out.map((index) => this.arrows[index])
      .map((arrow) => `sends ${this.nodes[arrow.destination]} ${arrow.text}`);
    const changed = moment.changes.map(([name, before, after]) => `${name} ${before}→${after} ${name}=${after}`);
    return [moment.text, ...changed, ...moment.effects, ...sent].join("; ");
  }

  /** Return the indexes of the events that contain `text`, ignoring case and spaces around its "=". */
  search(text) {
    const wanted = text.trim().toLowerCase().replace(/\s*=\s*/g, "=");
    if (!wanted) return [];
    return this.moments.filter((moment) => this.words(moment).toLowerCase().includes(wanted))
      .map((moment) => moment.index);
  }

  /**
   * Return the index of the nearest shown event before (`direction` -1) or after (1) event `index`.
   * If there is none, return `index` itself, or -1 if `index` is not a valid event index.
   */
  neighbour(index, direction, isShown) {
    for (let i = index + direction; i >= 0 && i < this.moments.length; i += direction) {
      if (isShown(this.moments[i])) return i;
    }
    return index < 0 || index >= this.moments.length ? -1 : index;
  }
}

/** Format a state change like `as_words` in labkit/nodes/formatting.py. A None or long old value is omitted. */
function asWords([name, before, after]) {
  if (!before) return `${name} ${after}`;
  const isShort = before !== "None" && before.length + after.length <= 24;
  return isShort ? `${name} ${before}→${after}` : `${name} = ${after}`;
}

/** Shorten `text` to `limit` characters by replacing its middle with an ellipsis. */
function cut(text, limit) {
  const end = (limit - 1) >> 1;
  return text.length <= limit ? text : `${text.slice(0, limit - 1 - end)}…${text.slice(text.length - end)}`;
}

/**
 * A zoomable time axis. A "share" is a position on the whole axis, from 0 to 1, and the visible range runs
 * between the shares `from` and `to`. `knots` are the [time, share] points of a piecewise linear mapping:
 * either `plain` (to scale) or `even` (with idle periods compressed, as computed by axis.py).
 */
class Axis {
  constructor(scene) {
    const [first, last] = scene.ends;
    const margin = scene.isSteps ? 0.5 : Math.max(last - first, 1) * 0.01;
    this.plain = [[first - margin, 0], [last + margin, 1]];
    this.even = scene.even && scene.even.length > 2 ? scene.even : null;
    this.knots = this.even || this.plain;
    this.isSteps = scene.isSteps;
    this.fit();
  }

  setEven(on) {
    this.knots = on && this.even ? this.even : this.plain;
  }

  fit() {
    this.from = 0;
    this.to = 1;
  }

  /** Show the range that starts at `from` and spans `width` (both shares), clamped to the axis. */
  show(from, width) {
    const kept = Math.min(1, Math.max(width, 1e-4));
    this.from = Math.min(Math.max(from, 0), 1 - kept);
    this.to = this.from + kept;
  }

  zoom(factor, share) {
    this.show(share - (share - this.from) * factor, (this.to - this.from) * factor);
  }

  share(at) {
    return along(this.knots, at, 0, 1);
  }

  time(share) {
    return along(this.knots, share, 1, 0);
  }

  x(at, left, right) {
    return left + ((this.share(at) - this.from) / (this.to - this.from)) * (right - left);
  }

  /** Return up to about `count` tick times at round numbers in the visible range. */
  ticks(count) {
    const [first, last] = [this.time(this.from), this.time(this.to)];
    let step = this.isSteps ? 1 : 0.001;
    for (let turn = 0; (last - first) / step > count; turn++) step *= [2, 2.5, 2][turn % 3];
    if (this.isSteps) step = Math.ceil(step);
    const places = [];
    for (let k = Math.ceil(first / step); k * step <= last; k++) places.push(k * step);
    return places;
  }
}

/** Interpolate linearly between `knots`: return coordinate `to` where coordinate `from` equals `value`. */
function along(knots, value, from, to) {
  let low = 0;
  let high = knots.length - 1;
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (knots[middle][from] <= value) low = middle;
    else high = middle;
  }
  const [a, b] = [knots[low], knots[high]];
  return a[to] + ((value - a[from]) / (b[from] - a[from])) * (b[to] - a[to]);
}
