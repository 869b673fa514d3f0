// Shows the frame of the replay that the slider chooses, and marks its moment in the timelines.
(() => {
  "use strict";
  const PLAY_MS = 30000, TICK_MS = 100;
  const byId = id => document.getElementById(id);
  if (!byId("film")) { return; }
  const film = JSON.parse(byId("film").textContent), last = film.moments.length - 1;
  const slider = byId("replay-slider"), picture = byId("replay-picture"), play = byId("replay-play");
  let shown = film.still, timer = null;

  const frameAt = seconds => Math.max(0, film.moments.findLastIndex(moment => moment <= seconds));
  const nextChange = () => frameAt(film.changes.find(moment => moment > film.moments[shown]) ?? Infinity);
  const previousChange = () => frameAt(film.changes.findLast(moment => moment < film.moments[shown]) ?? -Infinity);

  function show(index) {
    shown = Math.min(Math.max(index, 0), last);
    const seconds = film.moments[shown], said = `${seconds.toFixed(1)} s`;
    // The picture never shrinks, so that the slider below it stays under the pointer.
    picture.style.minHeight = `${picture.offsetHeight}px`;
    picture.innerHTML = film.frames[shown].map(number => film.lines[number]).join("\n");
    byId("replay-time").textContent = said;
    byId("replay-why").hidden = shown !== film.still;
    slider.value = seconds;
    slider.setAttribute("aria-valuetext", `${said}. ${picture.querySelector(".moment").textContent.replace(/\s+/g, " ").trim()}`);
    for (const timeline of document.querySelectorAll(".lanes[data-begin]")) {
      const { begin, end } = timeline.dataset;
      timeline.style.setProperty("--now", `${100 * (seconds - begin) / (end - begin)}%`);
    }
  }

  function pause() {
    clearInterval(timer);
    timer = null;
    play.textContent = "Play";
  }
  function go(index) {
    pause();
    show(index);
  }
  // A run is played in half a minute, or in its own time if that is shorter.
  function start() {
    if (shown === last || shown === film.still) { show(0); }
    const step = Math.max((slider.max - slider.min) / PLAY_MS, 0.001) * TICK_MS;
    let seconds = film.moments[shown];
    play.textContent = "Pause";
    timer = setInterval(() => {
      seconds += step;
      show(frameAt(seconds));
      if (shown === last) { pause(); }
    }, TICK_MS);
  }

  const KEYS = {
    ArrowLeft: () => shown - 1, ArrowDown: () => shown - 1, ArrowRight: () => shown + 1, ArrowUp: () => shown + 1,
    PageDown: previousChange, PageUp: nextChange, Home: () => 0, End: () => last,
  };
  slider.onkeydown = event => {
    if (!KEYS[event.key] || event.altKey || event.metaKey) { return; }
    event.preventDefault();
    go(KEYS[event.key]());
  };
  slider.oninput = () => go(frameAt(slider.valueAsNumber));
  play.onclick = () => timer === null ? start() : pause();
  byId("replay-previous").onclick = () => go(previousChange());
  byId("replay-next").onclick = () => go(nextChange());

  let beforePrint = shown;
  addEventListener("beforeprint", () => { beforePrint = shown; go(film.still); });
  addEventListener("afterprint", () => { show(beforePrint); picture.style.minHeight = ""; });
  addEventListener("resize", () => { picture.style.minHeight = ""; });
  byId("replay-controls").hidden = false;
  show(film.still);
})();
