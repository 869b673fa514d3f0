// The abort button: there for whoever came with its token, for as long as the run listens.
(() => {
  "use strict";
  const [button, dialog, answer] = ["abort", "confirm", "answer"].map(id => document.getElementById(id));
  const form = dialog.querySelector("form");
  let token = null, shown = {}, meant = null;

  // The token leaves the address bar at once: a game day's screen is often shared.
  function takeToken() {
    token = new URLSearchParams(location.hash.slice(1)).get("abort") || token;
    history.replaceState(null, "", location.pathname + location.search);
    try {
      token = token || sessionStorage.getItem("abort");
      if (token) { sessionStorage.setItem("abort", token); }
    } catch { /* a browser that keeps nothing */ }
  }
  takeToken();
  addEventListener("hashchange", takeToken);

  addEventListener("run", event => {
    shown = event.detail;
    const there = Boolean(token && shown.abortable);
    if (!there && document.activeElement === button) { document.getElementById("banner").focus(); }
    button.hidden = !there;
  });
  button.onclick = () => {
    meant = shown.run;
    document.getElementById("meant-title").textContent = shown.title;
    document.getElementById("meant-run").textContent = meant;
    answer.textContent = "";
    form.reset(); // with a name from before, a key that is held down would answer twice
    dialog.showModal();
  };
  document.getElementById("keep").onclick = () => dialog.close();
  form.onsubmit = async event => {
    event.preventDefault();
    try {
      const response = await fetch("abort" + location.search, {
        method: "POST",
        headers: { "Content-Type": "application/json", "X-Abort-Token": token },
        referrerPolicy: "strict-origin", // under the page's own policy some browsers send the origin "null"
        body: JSON.stringify({ run: meant, who: form.elements.who.value }),
      });
      if (response.ok) { dialog.close(); } else { answer.textContent = await response.text(); }
    } catch {
      answer.textContent = "The dashboard does not answer. Press Ctrl-C in the game day's terminal.";
    }
  };
})();
