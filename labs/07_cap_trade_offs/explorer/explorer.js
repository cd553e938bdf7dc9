// The browser's part of both explorers. It follows labkit's core.js in one module, and uses its helpers.

/** Make the children of `current` equal to those of `wanted` in place, so that focus and clicks survive. */
function morph(current, wanted) {
  const children = [...wanted.childNodes];
  children.forEach((next, index) => {
    const node = current.childNodes[index];
    if (!node) current.append(next);
    else if (node.nodeName !== next.nodeName) node.replaceWith(next);
    else if (node.nodeType === Node.TEXT_NODE) {
      if (node.data !== next.data) node.data = next.data;
    } else if (node.nodeName !== "DETAILS" && !node.isEqualNode(next)) { // the reader opens and closes it
      for (const { name } of [...node.attributes]) if (!next.hasAttribute(name)) node.removeAttribute(name);
      for (const { name, value } of next.attributes) node.setAttribute(name, value);
      morph(node, next);
    }
  });
  while (current.childNodes.length > children.length) current.lastChild.remove();
}

/** If the control that had the focus is now disabled or gone, focus the first button that can be used. */
function keepFocus(root, command) {
  const usable = [...root.querySelectorAll("[data-command]:not(:disabled)")];
  if (usable.includes(document.activeElement) && document.activeElement.dataset.command === command) return;
  const same = usable.find((control) => control.dataset.command === command);
  (same ?? root.querySelector(".cx-controls button:enabled"))?.focus({ preventScroll: true });
}

/** Show the kernel's HTML, and send back the command of each control that is used. */
function showHtml(model, root) {
  const prefix = `cx-${Math.random().toString(36).slice(2)}-`; // pattern ids are global to the page
  const draw = () => {
    const template = document.createElement("template");
    template.innerHTML = model.get("html").replace(/(id="|"url\(#)cx-fill-/g, `$1${prefix}`);
    const focused = root.contains(document.activeElement) && document.activeElement.dataset.command;
    morph(root, template.content);
    if (focused) keepFocus(root, focused);
  };
  const send = (event) => {
    const control = event.target.closest("[data-command]");
    if (!control) return;
    event.preventDefault();
    root.firstElementChild.setAttribute("aria-busy", "true");
    model.send(JSON.parse(control.dataset.command));
  };
  root.addEventListener("click", send);
  root.addEventListener("keydown", (event) => {
    if ((event.key === "Enter" || event.key === " ") && !event.shiftKey && !event.ctrlKey) send(event);
  });
  model.on("change:html", draw);
  draw();
  return () => model.off("change:html", draw);
}

/** Tell a view and its children that they are on the page: only then do they apply their classes. */
async function announce(view) {
  view.trigger("displayed");
  for (const child of view.children_views?.views ?? []) await announce(await child);
}

/** Show an ordinary ipywidgets box. */
async function showChild(model, root) {
  const manager = model.widget_manager;
  const view = await manager.create_view(await manager.get_model(model.get("child")));
  root.append(view.el);
  await announce(view);
  for (const slider of root.querySelectorAll(".widget-slider")) { // ipywidgets gives a slider's handle no name
    slider.querySelector("[role=slider]")?.setAttribute("aria-label", slider.querySelector("label").textContent);
  }
  return () => view.remove();
}

function render({ model, el }) {
  const root = element("div", { class: "lk cx", "data-lm-suppress-shortcuts": "true" }, el);
  keepKeys(root);
  return model.get("child") ? showChild(model, root) : showHtml(model, root);
}

export default { initialize, render };
