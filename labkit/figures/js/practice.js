// A practice question as a form, or as a schedule to build. The kernel grades it and chooses the next one.

/** Add the inputs for one sub-question to `group`. Returns a function that reads the answer as text. */
function answerField(group, part) {
  const bar = element("div", { class: "lk-bar" }, group);
  if (part.options.length === 0) {
    const placeholder = part.type === "vector" ? "numbers, separated by commas" : "a number";
    const input = element("input", { type: "text", size: 28, "aria-label": part.prompt, placeholder }, bar);
    return () => input.value;
  }
  const isSubset = part.type === "subset";
  const name = `part-${group.form.querySelectorAll("fieldset").length}`;
  const boxes = [...part.options, ...(isSubset ? ["none"] : [])].map((value) => {
    const label = element("label", {}, bar);
    const box = element("input", { type: isSubset ? "checkbox" : "radio", name, value }, label);
    label.append(value);
    return box;
  });
  const none = isSubset ? boxes.at(-1) : null;
  bar.addEventListener("change", ({ target }) => {
    for (const box of boxes) if ((box === none) !== (target === none)) box.checked = false;
  });
  return () => boxes.filter((box) => box.checked).map((box) => box.value).join(", ");
}

/** Replace the content of `root` with the statement of a question. */
function statement(root, { heading, notice, body }) {
  const hadFocus = root.contains(document.activeElement);
  root.replaceChildren();
  if (notice) element("p", {}, root, notice);
  const title = element("div", { class: "lk-title", tabindex: -1 }, root, heading);
  element("div", { class: "lk-practice-body" }, root).innerHTML = body; // the kernel has escaped its text
  if (hadFocus) title.focus();
}

/** Add an empty form to `root`. Returns a function that shows feedback in it. */
function questionForm(root, { number, heading, parts, footer }, send) {
  const form = element("form", { "aria-label": heading }, root);
  const fields = parts.map((part) => {
    const group = element("fieldset", {}, form);
    element("legend", {}, group, part.prompt);
    return { group, read: answerField(group, part), feedback: element("p", { class: "lk-feedback" }, group) };
  });
  const bar = element("div", { class: "lk-bar" }, form);
  const check = element("button", { type: "submit" }, bar, "Check answers");
  const next = button(bar, "Next question", "Next question", () => send({ number }));
  const summary = element("output", {}, bar);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    send({ number, answers: fields.map((field) => field.read()) });
  });
  if (footer) element("p", {}, root, footer);
  return (state) => {
    if (state.marked && form.contains(document.activeElement)) next.focus({ preventScroll: true });
    fields.forEach((field, index) => {
      field.feedback.textContent = state.feedback[index];
      field.group.disabled = state.marked;
    });
    check.disabled = state.marked;
    summary.value = state.summary;
  };
}

/** Add a schedule's steps, variables and buttons to `root`. Returns a function that redraws them. */
function scheduleBoard(root, _state, send) {
  const board = element("div", { class: "lk-schedule", tabindex: -1 }, root);
  const feedback = element("p", { class: "lk-feedback", role: "status" }, root);
  return ({ serial, progress, rows, summary }) => {
    const hadFocus = board.contains(document.activeElement);
    board.replaceChildren();
    element("div", { class: "lk-practice-body" }, board).innerHTML = progress; // escaped by the kernel
    for (const [subject, actions] of rows) {
      const bar = element("div", { class: "lk-bar" }, board);
      if (subject) element("span", {}, bar, subject);
      for (const [face, call] of actions) {
        button(bar, face, subject ? `${face}: ${subject}` : face, () => send({ serial, call }));
      }
    }
    feedback.textContent = summary;
    if (hadFocus) board.focus({ preventScroll: true });
  };
}

/** Draw the question of `model` into `el`. Returns a cleanup function. */
function render({ model, el }) {
  const root = element("div", { class: "lk lk-practice tex2jax_ignore mathjax_ignore" }, el);
  keepKeys(root);
  const drawn = {};
  let showFeedback;
  const draw = () => {
    const state = model.get("state");
    if (isNew(drawn, "question", [state.number, state.notice])) {
      statement(root, state);
      showFeedback = (state.rows ? scheduleBoard : questionForm)(root, state, (command) => model.send(command));
    }
    showFeedback(state);
  };
  model.on("change:state", draw);
  draw();
  return () => model.off("change:state", draw);
}
