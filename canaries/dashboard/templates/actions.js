// What a page can change, for whoever came with the token: the abort button, and the form for a drill's timeline.
(() => {
  "use strict";
  const byId = id => document.getElementById(id);
  const { tokens, remembered, post } = window.blackstart;
  let shown = {};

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
