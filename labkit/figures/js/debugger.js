// The debugger's front end: it draws the state from labkit/debugger/view.py, and sends commands back.

const KEYS = "Keys: ← → previous and next, Home and End, F and Shift+F next and previous fault, "
  + "S go to the send, / search.";
const WORKING = "Working… In a long run, this can take several seconds.";
const WORKING_AFTER_MS = 400;

function render({ model, el }) {
  const root = element("div", { class: "lk lk-debugger", tabindex: 0, role: "group", "aria-label": "Debugger" }, el);
  keepKeys(root);
  const page = { root, parts: null, isWaiting: false, queued: null, timer: null };
  const sayWorking = () => {
    const status = page.parts?.notice ?? root.querySelector("[role=status]");
    status.replaceChildren(element("span", { class: "lk-working" }, null, WORKING));
  };
  page.send = (name, value = null) => {
    page.isWaiting = true;
    root.setAttribute("aria-busy", true);
    page.timer ??= setTimeout(sayWorking, WORKING_AFTER_MS);
    model.send({ name, value, serial: model.get("state").serial });
  };
  // Throttle a dragged slider or a held key: while a command is in flight, queue only the latest one.
  page.sendLatest = (...command) => (page.isWaiting ? (page.queued = command) : page.send(...command));
  const update = () => {
    page.isWaiting = false;
    root.removeAttribute("aria-busy");
    clearTimeout(page.timer);
    page.timer = null;
    draw(page, model.get("state"));
    if (page.queued) page.send(...page.queued);
    page.queued = null;
  };
  root.addEventListener("keydown", (event) => onKey(page, event));
  model.on("change:state", update);
  update();
  return () => model.off("change:state", update);
}

function onKey(page, event) {
  if (!page.parts || event.ctrlKey || event.metaKey || event.altKey || event.target.matches("input, select")) return;
  const command = {
    ArrowLeft: ["move", -1], ArrowRight: ["move", 1], Home: ["position", 0], End: ["position", 1e9],
    f: ["fault", 1], F: ["fault", -1], s: ["to_send"],
  }[event.key];
  if (command) (event.repeat ? page.sendLatest : page.send)(...command);
  else if (event.key === "/") page.parts.search.focus();
  else return;
  event.preventDefault();
}

function draw(page, state) {
  const { root } = page;
  const hadFocus = root.contains(document.activeElement);
  const focused = document.activeElement?.dataset?.key;
  root.classList.toggle("lk-closed", !state.isOpen);
  if (state.isOpen) {
    page.parts ??= build(page);
    drawControls(page.parts, state);
    drawOrigins(page, state);
    drawReplicas(page.parts.replicas, state.replicas);
    drawDiagram(page, state);
    drawList(page, state);
    drawStep(page, state.step);
    drawNodes(page, state.nodes);
    drawWhatIf(page, state);
  } else {
    root.replaceChildren();
    button(root, "Open the debugger", "Open the debugger at this failure", () => page.send("open"));
    element("span", { class: "lk-warning", role: "status" }, root, state.notice);
  }
  if (hadFocus && !root.contains(document.activeElement)) {
    const again = focused && [...root.querySelectorAll("[data-key]")].find((one) => one.dataset.key === focused);
    (again || root).focus({ preventScroll: true });
  }
}

/** Create the elements that persist from step to step, and return them by name. */
function build({ root, send, sendLatest }) {
  root.replaceChildren();
  const add = (name, kind, parent = root, attributes = {}) => element(name, { class: kind, ...attributes }, parent);
  const onEnter = (input, name) => input.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && !event.shiftKey) send(name, input.value);
  });
  const parts = { callout: add("div", "lk-callout") };
  parts.verdict = add("div", "lk-verdict", parts.callout, { tabindex: 0 });
  parts.origins = add("div", "lk-origins", parts.callout);
  parts.notes = add("div", "lk-notes");
  const bar = add("div", "lk-bar");
  button(bar, "◀ Back", "Back", () => send("move", -1));
  button(bar, "Forward ▶", "Forward", () => send("move", 1));
  parts.filter = element("select", { "aria-label": "Steps to move through" }, element("label", {}, bar, "through "));
  parts.filter.addEventListener("change", () => send("filter", parts.filter.value));
  parts.failure = button(bar, "Violation", "Go to the violation", () => send("position", parts.failedAt));
  const asked = element("label", {}, bar);
  parts.private = element("input", { type: "checkbox" }, asked);
  asked.append(" private fields of given code");
  parts.private.addEventListener("change", () => send("private", parts.private.checked));
  parts.search = add("input", "", bar, { type: "search", placeholder: "Search the run", "aria-label": "Search the run" });
  onEnter(parts.search, "search");
  const place = add("div", "lk-bar");
  parts.number = add("input", "lk-number", element("label", {}, place, "Step "), { type: "text" });
  onEnter(parts.number, "goto");
  parts.last = add("span", "", place);
  parts.slider = add("input", "", place, { type: "range", min: 0, "aria-label": "Position in the run" });
  parts.slider.addEventListener("input", () => sendLatest("position", Number(parts.slider.value)));
  element("div", { class: "lk-caption" }, root, KEYS);
  parts.notice = add("div", "lk-warning lk-notice", root, { role: "status" });
  parts.step = add("div", "lk-current", root, { "aria-live": "polite", tabindex: 0 });
  parts.replicas = add("div", "");
  const top = add("div", "lk-top");
  const stage = add("div", "lk-diagram", top);
  parts.picture = add("img", "", stage);
  parts.columns = add("div", "", stage, { "aria-hidden": true });
  parts.list = add("div", "lk-steps", top);
  parts.whatIf = add("details", "lk-what-if");
  element("summary", {}, parts.whatIf, "What if …");
  parts.options = add("div", "lk-options", parts.whatIf);
  parts.branch = add("div", "lk-bar", parts.whatIf);
  const all = add("details", "lk-all", root, { open: "" });
  element("summary", {}, all, "Each node in full. Click a field's name to go to its last change.");
  parts.nodes = add("div", "lk-nodes", all);
  parts.line = element("code", {}, element("div", { class: "lk-replay" }, root, "To return here: "));
  return parts;
}

/** Create a button with a stable `key`, by which `draw` restores its focus after a redraw. */
function keyed(parent, key, face, label, action, kind = "") {
  return setUpElement(button(parent, face, label, action), { "data-key": key, class: kind }, null, null);
}

function drawControls(parts, state) {
  const [headline, ...aligned] = state.verdict.split("\n");
  parts.verdict.textContent = headline;
  if (aligned.length) element("span", { class: "lk-aligned" }, parts.verdict, `\n${aligned.join("\n")}`);
  parts.callout.classList.toggle("lk-fail", state.hasFailed);
  parts.notes.replaceChildren(...state.notes.map((note) => element("div", {}, null, note)));
  parts.notice.textContent = state.notice;
  if (state.notice) parts.notice.scrollIntoView({ block: "nearest" });
  if (isNew(parts, "filters", state.filters)) {
    parts.filter.replaceChildren(...state.filters.map(([value, name]) => element("option", { value }, null, name)));
  }
  parts.filter.value = state.filter;
  parts.private.checked = state.showsPrivate;
  parts.failedAt = state.failedAt;
  parts.failure.hidden = state.failedAt === null;
  parts.number.value = state.number;
  parts.last.textContent = `of ${state.last}`;
  parts.slider.max = state.count - 1;
  if (!parts.slider.matches(":active")) parts.slider.value = state.position;
  parts.slider.setAttribute("aria-valuetext", `step ${state.number}`);
  parts.line.textContent = state.line;
}

/** Offer the steps at which the conflicting values were set. */
function drawOrigins({ parts, send }, state) {
  parts.origins.replaceChildren();
  state.origins.forEach(([when, text, position], place) => {
    const row = element("div", {}, parts.origins);
    const face = `Go to ${when}`;
    const go = keyed(row, `origin ${place}`, face, `${face}: ${text}`, () => send("position", position));
    if (position === state.position) go.setAttribute("aria-current", "step");
    element("span", { class: "lk-value" }, row, text);
  });
}

function drawDiagram({ parts, send }, state) {
  parts.picture.src = `data:image/svg+xml;base64,${state.picture}`;
  parts.picture.alt = state.alt;
  parts.columns.replaceChildren();
  for (const [position, left, width, title] of state.columns) {
    const style = `left: ${100 * left}%; width: ${100 * width}%`;
    element("div", { class: "lk-column", style, title }, parts.columns)
      .addEventListener("click", () => send("position", position));
  }
}

function drawList({ parts, send }, state) {
  parts.list.replaceChildren();
  for (const [position, number, time, title] of state.list.rows) {
    const row = keyed(parts.list, `step ${position}`, "", [number, time, title].filter(Boolean).join(" "), () => send("position", position), "lk-row");
    if (position === state.position) row.setAttribute("aria-current", "step");
    element("span", { class: "lk-row-number" }, row, `${number} `);
    if (time) element("span", { class: "lk-row-time" }, row, `${time} `);
    element("span", {}, row, title);
  }
  element("div", { class: "lk-hint" }, parts.list, state.list.caption);
}

function drawStep({ parts, send }, step) {
  parts.step.replaceChildren();
  const head = element("div", {}, parts.step);
  element("b", {}, head, `${step.heading}: `);
  element("span", { class: "lk-value" }, head, step.title);
  if (step.sentAt) keyed(head, "send", `sent at step ${step.sentAt}`, "Go to the send", () => send("to_send"), "lk-jump");
  const columns = element("div", { class: "lk-below" }, parts.step);
  for (const [heading, lines] of [["Changes", step.changes.map((line) => [line, null])], ["Effects", step.effects]]) {
    const column = element("div", {}, columns);
    element("div", { class: "lk-hint" }, column, lines.length ? heading : `${heading}: none`);
    lines.forEach(([line, link], place) => {
      const row = element("div", { class: "lk-value lk-item" }, column, line);
      if (link !== null) keyed(row, `effect ${place}`, "follow", "Follow this message", () => send("link", link), "lk-jump");
    });
  }
  element("div", { class: "lk-hint" }, parts.step, step.more);
}

function drawNodes({ parts, send }, nodes) {
  const scrolled = [...parts.nodes.children].map((card) => card.scrollTop);
  parts.nodes.replaceChildren();
  nodes.forEach((node, place) => {
    const card = element("section", { class: `lk-card${node.isCurrent ? " lk-here" : ""}`, "aria-label": node.id }, parts.nodes);
    const head = element("div", { class: "lk-card-title" }, card, node.id);
    if (node.status !== "up") element("span", { class: "lk-hint" }, head, ` ${node.status}`);
    for (const row of node.state) drawField(card, row, send);
    if (node.storage.length) element("div", { class: "lk-hint" }, card, "Storage");
    for (const row of node.storage) drawField(card, row, send);
    if (node.timers) element("div", { class: "lk-hint" }, card, `Timers: ${node.timers}`);
    card.scrollTop = scrolled[place] ?? 0;
  });
}

function drawField(card, row, send) {
  const line = element("div", { class: `lk-value lk-field${row.isChanged ? " lk-changed" : ""}`, style: `margin-left: ${row.depth}em` }, card);
  if (row.toggle === null) element("span", { class: "lk-toggle" }, line);
  else {
    keyed(line, `toggle ${row.key}`, row.isOpen ? "▾" : "▸", `Expand ${row.name}`, () => send("link", row.toggle), "lk-toggle")
      .setAttribute("aria-expanded", row.isOpen);
  }
  const rest = element("span", {}, line);
  keyed(rest, row.key, row.name, `Go to the last change of ${row.name}`, () => send("link", row.history), "lk-name");
  element("span", {}, rest, ` ${row.value}`);
}

function drawWhatIf({ parts, send }, state) {
  parts.whatIf.hidden = !state.canBranch;
  parts.options.replaceChildren();
  parts.branch.replaceChildren();
  for (const [subject, actions] of state.options) {
    const row = element("div", { class: "lk-option" }, parts.options);
    for (const [face, link] of actions) keyed(row, `${face} ${subject}`, face, `${face} ${subject}`, () => send("link", link));
    element("span", { class: "lk-value" }, row, subject);
  }
  if (!state.options.length) element("div", {}, parts.options, "No branch can start here. Go to another step.");
  for (const count of state.options.length ? [1, 20, 1000] : []) {
    const face = `Continue ${count.toLocaleString("en")} step${count === 1 ? "" : "s"}`;
    keyed(parts.branch, face, face, `${face} without new faults`, () => send("run", count));
  }
  const [rerun, leave] = ["Rerun on my current code", "Leave this branch"];
  keyed(parts.branch, rerun, rerun, rerun, () => send("rerun"));
  if (state.isBranch) keyed(parts.branch, leave, leave, leave, () => send("original"));
}
