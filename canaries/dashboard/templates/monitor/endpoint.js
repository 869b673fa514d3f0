// Reloads an endpoint's page, but not while somebody types into a dialog.
(() => {
  "use strict";
  const RELOAD_MS = 30000;
  setInterval(() => { if (!document.querySelector("dialog[open]")) { location.reload(); } }, RELOAD_MS);
  addEventListener("acted", () => location.reload());
})();
