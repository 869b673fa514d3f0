// What a page can change, for whoever came with the token: the abort button, and the form for a drill's timeline.
(() => {
  "use strict";
  const byId = id => document.getElementById(id);
  const tokens = { abort: null, entry: null };
  let shown = {};

  // Tokens leave the address bar at once: a game day's screen is often shared.
  function takeTokens() {
    const given = new URLSearchParams(location.hash.slice(1));
    history.replaceState(null, "", location.pathname + location.search);
    for (const name of Object.keys(tokens)) {
      tokens[name] = remembered("sessionStorage", name + location.pathname + location.search, given.get(name)) || tokens[name];
    }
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

  // Returns why it was refused; empty if it was not.
  async function post(path, header, token, body, unanswered) {
    try {
      const response = await fetch(path + location.search, {
        method: "POST",
        headers: { "Content-Type": "application/json", [header]: token },
        referrerPolicy: "strict-origin", // under the page's own policy some browsers send the origin "null"
        body: JSON.stringify(body),
      });
      return response.ok ? "" : await response.text();
    } catch { return unanswered; }
  }

  const [button, dialog, answer] = ["abort", "confirm", "answer"].map(byId);
  const confirmation = dialog.querySelector("form"), entry = byId("entry");
  let meant = null;

  addEventListener("run", event => {
    shown = event.detail;
    const there = Boolean(tokens.abort && shown.abortable);
    if (!there && document.activeElement === button) { byId("banner").focus(); }
    button.hidden = !there;
    if (entry) { entry.hidden = !(tokens.entry && shown.is_drill); }
  });
  button.onclick = () => {
    meant = shown.run;
    byId("meant-title").textContent = shown.title;
    byId("meant-run").textContent = meant;
    answer.textContent = "";
    confirmation.reset(); // with a name from before, a key that is held down would answer twice
    dialog.showModal();
  };
  byId("keep").onclick = () => dialog.close();
  confirmation.onsubmit = async event => {
    event.preventDefault();
    const wish = { run: meant, who: confirmation.elements.who.value };
    const unanswered = "The dashboard does not answer. Press Ctrl-C in the game day's terminal.";
    answer.textContent = await post("abort", "X-Abort-Token", tokens.abort, wish, unanswered);
    if (!answer.textContent) { dialog.close(); }
  };

  if (!entry) { return; }
  const { who, text } = entry.elements;
  who.value = remembered("localStorage", "who") ?? "";
  entry.onsubmit = async event => {
    event.preventDefault();
    const mark = event.submitter.value;
    if (mark === "reveal" && !window.confirm("Show the fault to all players?")) { return; }
    const fields = { who: remembered("localStorage", "who", who.value), mark, text: text.value };
    const refusal = await post("entries", "X-Entry-Token", tokens.entry, fields, "The page does not answer. Nothing was added.");
    byId("refusal").textContent = refusal;
    if (!refusal) { text.value = ""; }
  };
})();
