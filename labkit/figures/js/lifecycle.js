// The browser's part of a widget's life cycle (see lifecycle.py). Every widget's module ends with this file.
/* global element, render */
/* exported initialize */

const KERNEL_ENDED = "The kernel has ended, so this is the last state. Run the cells above, then run this cell again.";
const WIDGET_CLOSED = "This output is no longer connected to the kernel. Run this cell again.";
const CONNECTION_LOST = "There is no connection to the kernel, so this may be out of date. "
  + "If this message stays, reload the page.";

/** anywidget hook: render the widget into its placeholders (see live.py), if its kernel is connected. */
function initialize({ model }) {
  const seek = async () => {
    const places = document.querySelectorAll(`[data-lk-widget="${model.get("place")}"]:not([data-live])`);
    if (places.length === 0) return;
    const widget = await widgetOf(model);
    for (const place of widget?.comm_live ? places : []) {
      if ("live" in place.dataset) continue;
      place.dataset.live = "";
      place.replaceChildren();
      renderLinked({ model, el: place });
      saveOutputs(model);
    }
  };
  model.on("change:place", seek);
  model.on("change:saved", () => saveOutputs(model));
  document.addEventListener("lk-place", seek);
  seek();
  return () => document.removeEventListener("lk-place", seek);
}

/** Return the ipywidgets model behind anywidget's `model`, or null if the front end does not have it. */
async function widgetOf(model) {
  try {
    return await model.widget_manager.get_model(model.get("place"));
  } catch {
    return null;
  }
}

/** anywidget hook: render the view, and say so when it loses its kernel. Returns a cleanup function. */
async function renderLinked({ model, el }) {
  const watching = new AbortController();
  const stopView = await render({ model, el });
  const stop = () => {
    if (watching.signal.aborted) return;
    watching.abort();
    stopView?.();
  };
  const widget = await widgetOf(model);
  if (!widget) return stop;
  el.addEventListener("lk-command", () => markEdited(model), { signal: watching.signal });
  const needsKernel = !model.get("works_offline");
  const onConnection = (isConnected) => needsKernel && showNotice(el, isConnected ? "" : CONNECTION_LOST);
  const onEnd = (reason) => {
    widget.comm_live = false; // ipywidgets notices only a restart from this page
    if (!needsKernel) return;
    stop();
    disableControls(el);
    showNotice(el, reason);
  };
  watchKernel(widget, { onConnection, onEnd, signal: watching.signal });
  return stop;
}

/** Report the fate of the widget's kernel until `signal` aborts. A busy or unreachable kernel has not ended. */
function watchKernel(widget, { onConnection, onEnd, signal }) {
  const end = (reason) => signal.aborted || onEnd(reason);
  const listen = (source, listener) => {
    source?.connect(listener);
    signal.addEventListener("abort", () => source?.disconnect(listener));
  };
  widget.once("comm:close", () => end(WIDGET_CLOSED));
  const { kernel } = widget.widget_manager;
  if (!kernel) return;
  listen(kernel.disposed, () => end(KERNEL_ENDED));
  listen(kernel.statusChanged, (_, status) => {
    if (status === "restarting" || status === "dead") end(KERNEL_ENDED);
  });
  listen(kernel.iopubMessage, (_, { header }) => {
    if (header.msg_type === "shutdown_reply") end(KERNEL_ENDED); // another client asked for it
  });
  listen(kernel.connectionStatusChanged, async (_, status) => {
    onConnection(status === "connected");
    if (status === "connected" && await hasLostWidget(kernel, widget)) end(WIDGET_CLOSED);
  });
}

/** Ask whether the widget is gone. The kernel may have restarted while the connection was down. */
async function hasLostWidget(kernel, widget) {
  const reply = await kernel.requestCommInfo({ target_name: "jupyter.widget" }).catch(() => null);
  return reply?.content.status === "ok" && !(widget.model_id in reply.content.comms);
}

/** Show `text` above the view in `el`, instead of any earlier notice. */
function showNotice(el, text) {
  el.querySelector(".lk-kernel-notice")?.remove();
  if (!text) return;
  const notice = element("div", { class: "lk lk-plain lk-kernel-notice", role: "alert" });
  element("div", { class: "lk-callout lk-warning" }, notice, text);
  el.prepend(notice);
}

/** Disable the view in `el`. Its text can still be read, selected and unfolded. */
function disableControls(el) {
  el.classList.add("lk-ended");
  for (const control of el.querySelectorAll("button, input, select, textarea")) control.disabled = true;
  for (const control of el.querySelectorAll("[role=button], [role=slider]")) control.setAttribute("aria-disabled", true);
  for (const part of el.querySelectorAll("[aria-busy]")) part.removeAttribute("aria-busy");
  for (const type of ["click", "keydown"]) el.addEventListener(type, (event) => event.stopPropagation(), true);
}

/**
 * Mark the notebook as edited when a tour's button is pressed, so that JupyterLab saves the tour's progress.
 * Messages from the kernel must never do this: they also reach a forgotten tab, which would save its old copy.
 */
function markEdited(model) {
  const notebook = model.widget_manager?.context?.model;
  if (notebook) notebook.dirty = true;
}

/**
 * Store the widget's `saved` bundle in its outputs in JupyterLab's document, without drawing them again.
 * A display update from the kernel would replace the live view, and would not arrive after a page reload.
 */
function saveOutputs(model) {
  const data = model.get("saved");
  const notebook = model.widget_manager?.context?.model;
  if (!data["text/html"] || !notebook?.sharedModel?.cells) return;
  const placeholder = `data-lk-widget="${model.get("place")}"`;
  for (const cell of notebook.sharedModel.cells) {
    cell.outputs?.forEach((output, index) => {
      const html = [output.data?.["text/html"]].flat().join("");
      if (!html.includes(placeholder) || html === data["text/html"]) return;
      const wasEdited = notebook.dirty;
      cell.updateOutputs(index, index + 1, [{ ...output, data }], "silent-change");
      notebook.dirty = wasEdited; // see markEdited
    });
  }
}
