// The button for light and dark.
(() => {
  "use strict";
  const root = document.documentElement;
  try { if (localStorage.theme) { root.dataset.theme = localStorage.theme; } } catch { /* a browser that keeps nothing */ }
  document.getElementById("theme").onclick = () => {
    const dark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    root.dataset.theme = dark ? "light" : "dark";
    try { localStorage.theme = root.dataset.theme; } catch { /* as above */ }
  };
})();
