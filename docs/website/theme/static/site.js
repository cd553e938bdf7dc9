// The Pause button of an animation. A reader who prefers reduced motion sees the last frame, and a Play button.

for (const figure of document.querySelectorAll(".animation")) {
  const picture = figure.querySelector("svg");
  const button = figure.querySelector("button");
  const toggle = () => {
    if (picture.animationsPaused()) picture.unpauseAnimations();
    else picture.pauseAnimations();
    button.textContent = picture.animationsPaused() ? "Play" : "Pause";
  };
  if (matchMedia("(prefers-reduced-motion: reduce)").matches) {
    toggle();
    picture.setCurrentTime(picture.querySelector("animate").getSimpleDuration() - 0.01);
  }
  button.addEventListener("click", toggle);
  button.hidden = false;
}

// An output or a formula that scrolls sideways must be reachable by keyboard. Whether it scrolls depends on the window.

const scrolling = new ResizeObserver((entries) => {
  for (const { target } of entries) {
    if (target.scrollWidth > target.clientWidth) target.tabIndex = 0;
    else target.removeAttribute("tabindex");
  }
});
for (const box of document.querySelectorAll(".lk-output, .lk-as-text pre, .lk-answer pre, .formula")) {
  scrolling.observe(box);
}

// Sphinx's search gives many pages the same score, and sorts them by title. Among those, a demonstration comes first.

if (window.Scorer) {
  window.Scorer.score = ([page, , , , score]) => (page.startsWith("try/") ? score + 1 : score);
}
