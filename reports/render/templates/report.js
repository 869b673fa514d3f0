(function () {
  "use strict";
  var root = document.documentElement, button = document.getElementById("theme");
  button.hidden = false;
  button.onclick = function () {
    var dark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    root.dataset.theme = dark ? "light" : "dark";
  };
  // Not every browser unfolds the section that a link leads to.
  function unfold() {
    var target = document.getElementById(decodeURIComponent(location.hash.slice(1)));
    var section = target && target.closest("details");
    if (section) { section.open = true; target.scrollIntoView(); }
  }
  addEventListener("hashchange", unfold);
  unfold();
  var tip = document.querySelector(".tip");
  if (!tip) { return; }
  document.body.append(tip);  // out of its section, which may be folded
  var columns = JSON.parse(document.getElementById("columns").textContent), unknown = tip.dataset.unknown;
  var width = columns[1].begin_s - columns[0].begin_s;
  function ms(value) { return value === null ? "no answer" : value >= 1000 ? (value / 1000).toFixed(2) + " s" : value.toFixed(1) + " ms"; }
  function text(c) {
    var lines = [c.begin_s + " s", Math.round(c.good) + " good/s"];
    if (c.lost) { lines.push(c.lost.toFixed(c.lost < 10 ? 1 : 0) + "/s acknowledged, and lost"); }
    if (c.failed) { lines.push(c.failed.toFixed(c.failed < 10 ? 1 : 0) + "/s refused or timed out"); }
    if (c.unknown) { lines.push(c.unknown.toFixed(c.unknown < 10 ? 1 : 0) + " " + unknown + "/s"); }
    if (c.skipped) { lines.push(c.skipped.toFixed(c.skipped < 10 ? 1 : 0) + " not sent/s"); }
    lines.push("median " + ms(c.p50), "p99 " + ms(c.p99));
    Object.keys(c.zones).forEach(function (zone) {
      var share = c.zones[zone];
      lines.push(zone + " " + (share === null ? "no operation" : (Math.floor(share * 10000) / 100) + " %"));
    });
    Object.keys(c.canaries).forEach(function (zone) {
      lines.push("canaries through " + zone + " " + (Math.floor(c.canaries[zone] * 10000) / 100) + " %");
    });
    return lines.join("\n");
  }
  function follow(event) {
    var track = event.target.closest(".track"), axis = event.currentTarget.dataset;
    tip.hidden = true;
    // A bar with a tooltip of its own has the word.
    if (!track || event.target.closest("[title]")?.title) { return; }
    var box = track.getBoundingClientRect(), t = +axis.begin + (event.clientX - box.left) / box.width * (axis.end - axis.begin);
    var column = columns[Math.floor((t - columns[0].begin_s) / width)];
    if (!column) { return; }
    tip.textContent = text(column);
    tip.hidden = false;
    var fits = event.clientX + tip.offsetWidth + 14 < root.clientWidth;
    tip.style.left = Math.max(0, event.pageX + (fits ? 14 : -tip.offsetWidth - 14)) + "px";
    tip.style.top = (event.pageY - 20) + "px";
  }
  document.querySelectorAll(".lanes[data-begin]").forEach(function (timeline) {
    timeline.addEventListener("mousemove", follow);
    timeline.addEventListener("mouseleave", function () { tip.hidden = true; });
  });
})();
