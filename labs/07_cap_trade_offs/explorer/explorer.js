// The browser's part of both explorers. It follows labkit's core.js and guide.js in one module.

/** Animate the maps from the start of the latest action. Afterwards, scrolling cannot restart the animation. */
function replay(root) {
  root.classList.remove("cx-playing");
  root.getBoundingClientRect(); // applies the style, which cancels a replay that is still running
  root.classList.add("cx-playing");
  const ends = root.getAnimations({ subtree: true }).map((animation) => animation.finished);
  Promise.all(ends).then(() => root.classList.remove("cx-playing"), () => {});
}

/** Show the kernel's HTML, and send back the command of each control that is used. */
function showHtml(model, root) {
  const prefix = `cx-${Math.random().toString(36).slice(2)}-`; // pattern ids are global to the page
  const draw = () => {
    const template = document.createElement("template");
    template.innerHTML = model.get("html").replace(/(id="|"url\(#)cx-fill-/g, `$1${prefix}`);
    const isTour = template.content.firstElementChild.matches(".cx-tour");
    update(root, template.content, isTour ? ".lk-next, .cx-choice button" : ".cx-controls button:enabled");
    if (root.firstElementChild.matches("[aria-busy=false]:not([data-closed])")) replay(root);
    else root.classList.remove("cx-playing");
  };
  root.addEventListener("click", (event) => {
    if (event.target.closest(".cx-replay")) replay(root);
    else if (event.target.closest(".cx-tour svg")) root.classList.remove("cx-playing"); // skips to the end
  });
  onCommand(root, (command, event) => {
    if (command[0] === "tour" && event.detail > 1) return; // a double click takes one step
    root.firstElementChild.setAttribute("aria-busy", "true");
    model.send(command);
  });
  model.on("change:html", draw);
  draw();
  scrollToNewOutput(root);
  return () => model.off("change:html", draw);
}

/** Tell a view and its children that they are on the page: only then do they apply their classes. */
async function announce(view) {
  view.trigger("displayed");
  for (const child of view.children_views?.views ?? []) await announce(await child);
}

/** Show an ordinary ipywidgets box, and send back the commands of its HTML. */
async function showChild(model, root) {
  const manager = model.widget_manager;
  const view = await manager.create_view(await manager.get_model(model.get("child")));
  root.append(view.el);
  onCommand(root, (command) => model.send(command));
  await announce(view);
  for (const slider of root.querySelectorAll(".widget-slider")) { // ipywidgets gives a slider's handle no name
    slider.querySelector("[role=slider]")?.setAttribute("aria-label", slider.querySelector("label").textContent);
  }
  scrollToNewOutput(root);
  return () => {
    root.replaceChildren(view.el.cloneNode(true)); // the last chart stays if the kernel has ended
    view.remove();
  };
}

function render({ model, el }) {
  const root = element("div", { class: "lk cx" }, el);
  keepKeys(root);
  return model.get("child") ? showChild(model, root) : showHtml(model, root);
}

export default { initialize, render: renderLinked };
