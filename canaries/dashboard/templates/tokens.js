// The tokens that let a page change something, and the requests that carry them.
(() => {
  "use strict";
  const tokens = { abort: null, entry: null, action: null };

  // Tokens leave the address bar at once: a screen is often shared.
  function takeTokens() {
    const given = new URLSearchParams(location.hash.slice(1));
    history.replaceState(null, "", location.pathname + location.search);
    for (const name of Object.keys(tokens)) {
      // The token for actions also serves the pages of the endpoints.
      const key = name === "action" ? name : name + location.pathname + location.search;
      tokens[name] = remembered("sessionStorage", key, given.get(name)) || tokens[name];
    }
    document.body.classList.toggle("acting", Boolean(tokens.action));
  }
  // By name, because a browser that keeps nothing throws as soon as its storage is mentioned.
  function remembered(storage, key, value) {
    try {
      if (value) { window[storage].setItem(key, value); }
      return value || window[storage].getItem(key);
    } catch { return value; }
  }
  takeTokens();
  addEventListener("hashchange", takeTokens);

  // Returns why it was refused, or does not count; otherwise nothing.
  async function post(path, header, token, body, unanswered) {
    try {
      const response = await fetch(path + location.search, {
        method: "POST",
        headers: { "Content-Type": "application/json", [header]: token },
        referrerPolicy: "strict-origin", // under the page's own policy some browsers send the origin "null"
        body: JSON.stringify(body),
      });
      return response.ok && !response.headers.has("X-Too-Early") ? "" : await response.text();
    } catch { return unanswered; }
  }

  window.blackstart = { tokens, remembered, post };
})();
