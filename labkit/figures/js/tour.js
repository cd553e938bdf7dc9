// A tour: the guide, the picture of a step, and a folded cluster panel. It is live, or shows a recording.
// A *slide* is the guide and the picture after one step (see course/tour/picture.py). Slide 0 is the introduction.

const HOP_MS = 600;
const REVEAL_MAX_MS = 4500;

class TourView extends PanelView {
  build(el) {
    super.build(el);
    this.root.classList.add("lk-tour");
    this.clock.removeAttribute("role"); // it says what is running, instead of the time
    const panel = [...this.root.children];
    this.guide = element("div", {}, this.root);
    onCommand(this.guide, (_, event) => event.detail > 1 || this.next());
    this.picture = element("div", { class: "lk-step", tabindex: 0, role: "group", "aria-label": "Picture" }, this.root);
    this.picture.addEventListener("click", () => this.skip());
    this.buildFooter();
    this.diagram = element("div", { class: "lk-diagram" }, this.root);
    this.playground = element("details", { class: "lk-playground" }, this.root);
    element("summary", {}, this.playground, this.state.isRecorded ? "All state" : "Break things yourself");
    this.playground.append(...panel);
    this.earlier = null; // the number of the slide that is shown in place of the latest
    this.animations = [];
    if (this.answers) this.moveRequests();
    if (!this.state.isRecorded) return;
    for (const part of this.playground.querySelectorAll(":scope > details, .lk-controls, .lk-ring .lk-caption")) part.remove();
    for (const { group } of [...this.links, ...this.circles]) {
      group.setAttribute("role", "img");
      group.removeAttribute("tabindex");
    }
    this.ring.style.pointerEvents = "none";
  }

  buildFooter() {
    this.footer = element("div", { class: "lk-step-footer" }, this.root);
    button(this.footer, "Back", "Back to the previous step", () => this.back());
    this.replay = button(this.footer, "Replay", "Replay this step", () => this.reveal());
    this.caption = element("span", { class: "lk-caption" }, this.footer);
    if (this.state.isRecorded) this.footer.append(this.clock); // it says that this is a recording
    else this.showAll = button(this.footer, "Show all", "Show all events", () => this.send("diagram", this.place));
  }

  /** The narration speaks of the clients' requests, so they belong beside the ring. */
  moveRequests() {
    const side = element("div", { class: "lk-side" });
    this.replicas.replaceWith(side);
    const requests = element("div", { class: "lk-requests" });
    element("b", {}, requests, "Latest requests");
    const row = this.answers.parentElement;
    requests.append(this.answers);
    row.previousElementSibling.remove();
    row.remove();
    side.append(this.replicas, requests);
  }

  /** The main button first ends a reveal, so that nobody misses the narration. */
  next() {
    if (this.isRevealing()) this.skip();
    else if (this.earlier === null) this.send("tour", this.state.stage);
    else this.turnTo(this.earlier + 1);
  }

  back() {
    if (this.state.isRecorded) this.send("back");
    else this.turnTo(this.caption.hidden ? this.place : this.place - 1);
    if (this.place === 0) this.guide.querySelector(".lk-next").focus({ preventScroll: true });
  }

  turnTo(place) {
    const latest = this.model.get("slides").length - (this.state.isFreePlay ? 0 : 1);
    this.earlier = place < latest ? place : null;
    if (this.stopDiagram) this.send("diagram");
    this.draw();
  }

  draw() {
    super.draw();
    const { isRunning, isOver, stage, hasEnded } = this.state;
    if (isNew(this.drawn, "stage", stage) || isRunning) this.earlier = null;
    const slides = this.model.get("slides");
    const place = this.earlier ?? slides.length - 1;
    const { guide } = this.earlier === null ? this.state : slides[place];
    if (isNew(this.drawn, "guide", guide)) {
      update(this.guide, built(["div", {}, [guide]]));
      this.nextLabel = this.guide.querySelector(".lk-next")?.textContent;
      this.labelNext();
    }
    if (slides[place] !== this.slide) this.drawSlide(slides[place], place);
    // Free play outdates the picture. Without it, the narration is directly above the ring.
    this.caption.hidden = Boolean(this.state.isFreePlay) && this.earlier === null;
    const wasRingInView = !this.picture.hidden && this.caption.hidden && this.isRingInView();
    this.picture.hidden = this.caption.hidden || !this.slide.picture;
    this.replay.hidden = this.picture.hidden || !this.picture.querySelector("[data-column]");
    const opensPanel = Boolean(hasEnded) || !this.slide.picture; // an old recording has no pictures
    if (isNew(this.drawn, "opensPanel", opensPanel)) this.playground.open = opensPanel;
    this.root.toggleAttribute("data-running", isRunning);
    this.root.dataset.stage = stage;
    this.controls.disabled = isOver || isRunning;
    if (!isOver) this.clock.textContent = this.state.caption;
    if (wasRingInView) this.ring.scrollIntoView({ block: "nearest" }); // hiding the picture has moved it up
  }

  isRingInView() {
    const { top, bottom } = this.ring.getBoundingClientRect();
    return this.playground.open && bottom > 0 && top < window.innerHeight;
  }

  drawSlide(slide, place) {
    const isNext = place === this.place + 1;
    Object.assign(this, { slide, place });
    this.skip();
    const { images = [], tables = null, caption = "" } = slide.picture ?? {};
    const parse = (image) => new DOMParser().parseFromString(image, "image/svg+xml").documentElement;
    this.picture.replaceChildren(...images.map(parse), built(tables ?? ""));
    this.caption.textContent = caption;
    this.footer.hidden = place === 0;
    if (isNext) this.reveal();
  }

  /** Draw the picture from left to right, one hop at a time, and then show the narration. */
  reveal() {
    this.skip();
    const layers = [...this.picture.querySelectorAll("[data-column]")];
    if (layers.length === 0 || window.matchMedia("(prefers-reduced-motion: reduce)").matches) return;
    const last = Math.max(...layers.map((layer) => Number(layer.dataset.column)));
    const duration = Math.min(HOP_MS, REVEAL_MAX_MS / last);
    const timing = (column) => ({ delay: Math.max(0, column - 0.5) * duration, duration, fill: "backwards" });
    const wipe = { clipPath: ["inset(-9px 100% -9px 0)", "inset(-9px)"] };
    const fade = { opacity: [0, 1] };
    const words = this.guide.querySelectorAll(".lk-guide-words > div");
    this.animations = [
      ...layers.map((layer) => layer.animate(layer.querySelector("text") ? fade : wipe, timing(layer.dataset.column))),
      ...[...words].map((part) => part.animate(fade, timing(last))),
    ];
    for (const animation of this.animations) animation.onfinish = () => this.labelNext();
    this.labelNext();
  }

  isRevealing() {
    return this.animations.some((animation) => animation.playState === "running");
  }

  /** Make the main button say what a click does now. */
  labelNext() {
    const main = this.guide.querySelector(".lk-next");
    if (main) setText(main, this.isRevealing() ? "Skip" : this.nextLabel);
  }

  skip() {
    this.animations.splice(0).forEach((animation) => animation.finish());
    this.labelNext();
  }

  drawDiagram(data) {
    this.stopDiagram?.();
    this.diagram.replaceChildren();
    this.stopDiagram = data?.nodes && renderDiagram({ model: offlineModel({ data, chosen: -1 }), el: this.diagram });
    this.showAll.setAttribute("aria-expanded", Boolean(this.stopDiagram));
    if (this.stopDiagram) this.diagram.scrollIntoView({ block: "nearest" });
  }
}

/** Step through `snapshots`, without a kernel. Each is both a state of the panel and a slide. */
function renderRecorded(snapshots, el) {
  let place = 0;
  const send = ({ do: name }) => {
    if (name !== "tour" && name !== "back") return;
    place = name === "back" ? place - 1 : (place + 1) % snapshots.length;
    view.draw();
  };
  const get = (name) => (name === "slides" ? snapshots.slice(0, place + 1) : snapshots[place]);
  const view = new TourView({ get, send }, el);
  return () => view.stop();
}

function renderTour({ model, el }) {
  scrollToNewOutput(el);
  if (model.get("data")) return renderRecorded(model.get("data").snapshots, el);
  const view = new TourView(model, el);
  const [redraw, drawDiagram] = [() => view.draw(), () => view.drawDiagram(model.get("diagram"))];
  model.on("change:state", redraw);
  model.on("change:diagram", drawDiagram);
  return () => {
    model.off("change:state", redraw);
    model.off("change:diagram", drawDiagram);
    view.drawDiagram(null);
    view.stop();
  };
}

render = renderTour; // replaces the entry point of panel.js
