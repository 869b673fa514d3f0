// Keeps an open tab up to date, and says so when the page is no longer rewritten.
(() => {
  "use strict";
  const STALE_MS = 300000, FETCH_MS = 30000;

  function checkAge() {
    // A page from the future means a wrong clock, which cannot tell its age either.
    const stale = Math.abs(Date.now() - document.querySelector("main").dataset.written * 1000) > STALE_MS;
    document.body.className = stale ? "stale" : "fresh";
    document.querySelector(".outdated").hidden = !stale;
  }
  async function refresh() {
    try {
      const response = await fetch(location.href, { cache: "no-cache" });
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      const main = page.querySelector("main[data-written]");
      if (main) { document.querySelector("main").replaceWith(main); }
    } catch { /* the page that is shown grows old */ }
    checkAge();
  }
  checkAge();
  if (document.body.className === "stale") { refresh(); } // it may have come from a cache
  setInterval(checkAge, 1000);
  setInterval(refresh, FETCH_MS);
})();
