// Code shared by all interactive views: DOM helpers, keyboard handling, theming and mounting.
// The files of a view are joined in a fixed order into one ES module; they share one scope.

const SVG = "http://www.w3.org/2000/svg";

/** Create an HTML element in `parent`. `text` is never interpreted as markup. */
function element(name, attributes = {}, parent = null, text = null) {
  return setUpElement(document.createElement(name), attributes, parent, text);
}

/** Create an SVG element in `parent`. */
function shape(name, attributes = {}, parent = null, text = null) {
  return setUpElement(document.createElementNS(SVG, name), attributes, parent, text);
}

/** Set the attributes and text of the element `made`, append it to `parent`, and return it. */
function setUpElement(made, attributes, parent, text) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== null && value !== false) made.setAttribute(name, value);
  }
  if (text !== null) made.textContent = text;
  if (parent) parent.append(made);
  return made;
}

/** Create a button with the text `face`. `label` is its tooltip, and the rest of its accessible name. */
function button(parent, face, label, action) {
  // For voice control, a name must begin with the words on the button.
  const words = face.replace(/^[◀▶|−+ ]+|[◀▶| ]+$/g, "");
  const name = label.toLowerCase().startsWith(words.toLowerCase()) ? label : `${words}: ${label}`;
  const made = element("button", { type: "button", "aria-label": name, title: label }, parent, face);
  made.addEventListener("click", action);
  return made;
}

/** Create a toggle button. `action` is called with its new state. */
function toggle(parent, face, label, on, action) {
  const made = button(parent, face, label, () => {
    const next = made.getAttribute("aria-pressed") !== "true";
    made.setAttribute("aria-pressed", next);
    action(next);
  });
  made.setAttribute("aria-pressed", on);
  return made;
}

/** Add zoom-out, zoom-in and fit buttons for `view`. `what` names its content in the tooltip. */
function zoomButtons(bar, view, what) {
  button(bar, "−", "Zoom out", () => view.zoom(1.5));
  button(bar, "+", "Zoom in", () => view.zoom(1 / 1.5));
  button(bar, "Fit", `Show the whole ${what}`, () => view.fit());
}

/** Call `action` when the element `made` is clicked, or gets Enter or Space while focused. */
function activate(made, action) {
  made.addEventListener("click", action);
  made.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    action(event);
  });
}

/** Stop key presses in the view from triggering JupyterLab's shortcuts. */
function keepKeys(root) {
  root.addEventListener("keydown", (event) => {
    const forLab = event.key === "Escape" || event.ctrlKey || event.metaKey
      || (event.shiftKey && event.key === "Enter");
    if (!forLab) event.stopPropagation();
  });
}

/** Store `value` in the cache `drawn` under `name`, and return whether it changed. */
function isNew(drawn, name, value) {
  const before = drawn[name];
  drawn[name] = JSON.stringify(value);
  return drawn[name] !== before;
}

/** Build the DOM of an `Element` of figures/replicas.py. A string is returned as it is. */
function built(part) {
  if (typeof part === "string") return part;
  const [name, attributes, children] = part;
  const made = element(name, attributes);
  made.append(...children.map(built));
  return made;
}

/**
 * Show a replica comparison in `box`. `tree` is a result of `elements` in figures/replicas.py, or null.
 * The box never shrinks, so that the controls below it stay in place. The selected cell stays selected.
 * `fit` may rearrange the new tables.
 */
function drawReplicas(box, tree, fit) {
  if (!isNew(box, "tree", tree)) return;
  const selected = [...box.querySelectorAll("td")].indexOf(document.activeElement);
  const isOpen = box.querySelector("details")?.open;
  box.style.minHeight = isOpen ? "" : `${box.offsetHeight}px`;
  box.replaceChildren(built(tree ?? ""));
  if (isOpen) box.querySelector("details")?.setAttribute("open", "");
  fit?.();
  box.querySelectorAll("td")[selected]?.focus({ preventScroll: true });
}

/** Collapse `text` to one line, and truncate it to `limit` characters. */
function brief(text, limit) {
  const line = text.replace(/\s+/g, " ");
  return line.length <= limit ? line : line.slice(0, Math.max(0, limit - 1)) + "…";
}

/** Assign a row to each [x in pixels, text] label so that none overlap. Returns [x, text, row] triples. */
function stacked(labels) {
  const ends = [];
  return labels.map(([start, text]) => {
    const free = ends.findIndex((end) => end <= start);
    const row = free < 0 ? ends.length : free;
    ends[row] = start + 6.5 * text.length + 6;
    return [start, text, row];
  });
}

function milliseconds(value) {
  return Math.abs(value) >= 1000 ? value.toFixed(0) : value.toFixed(1).replace(/\.0$/, "");
}

/** Return the dark theme's version of a node's colour, like `on_dark` in theme.py. */
function onDark(colour) {
  return `color-mix(in srgb, ${colour} 75%, white)`;
}

/** Return a style that sets --lk-node to a node's colour, in either theme. */
function nodeStyle(colour) {
  return `--lk-node: light-dark(${colour}, ${onDark(colour)})`;
}

/** Return the colours of base.css for a canvas. `of(colour)` adapts a node's colour to the page's theme. */
function themeOf(root) {
  const style = getComputedStyle(root);
  const [paper, ink, faint, band, violation] = ["paper", "ink", "wire", "band", "bad"]
    .map((name) => style.getPropertyValue(`--lk-${name}`));
  return { paper, ink, faint, band, violation, of: (colour) => (style.colorScheme === "dark" ? onDark(colour) : colour) };
}

/**
 * Call `redraw` when `root` is resized or the page's theme changes. Returns a cleanup function.
 *
 * Nothing calls the cleanup function for a plain HTML output, and an observer of the page would keep a closed
 * figure in memory. So the theme is observed only while `root` has a size. Showing a hidden or detached
 * output again counts as a resize, which redraws the figure and resumes observing the theme.
 */
function follow(root, redraw) {
  const themes = new MutationObserver(redraw);
  const sizes = new ResizeObserver(([{ contentRect }]) => {
    if (contentRect.width || contentRect.height) themes.observe(document.body, { attributes: true });
    else themes.disconnect();
    redraw();
  });
  sizes.observe(root);
  return () => {
    sizes.disconnect();
    themes.disconnect();
  };
}

/** Return a stub of anywidget's model for views without a kernel. It stores values but syncs nothing. */
function offlineModel(state) {
  return {
    get: (name) => state[name],
    set: (name, value) => { state[name] = value; },
    save_changes() {},
    on() {},
    off() {},
    send() {},
  };
}

/** Replace each static image of the figure `name` with its interactive view, if not already replaced. */
function mount(name, data, css, draw) {
  // A notebook may hold outputs of several releases, each with its own stylesheet.
  const id = `lk-style-${css.length}`;
  if (!document.getElementById(id)) element("style", { id }, document.head, css);
  for (const place of document.querySelectorAll(`.lk-figure[data-lk="${name}"]:not([data-live])`)) {
    place.dataset.live = "";
    const picture = place.querySelector(":scope > .lk-picture");
    place.replaceChildren();
    draw({ model: offlineModel({ data, chosen: -1 }), el: place, picture });
  }
}
