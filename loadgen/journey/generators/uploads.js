// Runs in each recorded page, and logs the fields of every request that has a file: Chromium records no such body.
(() => {
  const log = console.debug.bind(console);

  function tell(url, body) {
    if (!(body instanceof FormData)) return;
    const params = [...body].map(([name, value]) =>
      value instanceof File ? { name, fileName: value.name } : { name, value },
    );
    log("blackstart-upload " + JSON.stringify({ url: new URL(url, location.href).href.split("#")[0], params }));
  }

  function tellOfForm(form, button) {
    // By its attribute, since a field named "action" hides the property.
    const url = button?.getAttribute("formaction") || form.getAttribute("action") || location.href;
    if (form.enctype === "multipart/form-data") tell(url, new FormData(form, button));
  }

  function before(owner, name, hook) {
    const original = owner[name];
    owner[name] = function (...given) {
      hook(this, ...given);
      return original.apply(this, given);
    };
  }

  const urls = new WeakMap();
  addEventListener("submit", (event) => event.defaultPrevented || tellOfForm(event.target, event.submitter));
  before(HTMLFormElement.prototype, "submit", (form) => tellOfForm(form));
  before(window, "fetch", (_, url, options) => tell(url?.url ?? url, options?.body));
  before(XMLHttpRequest.prototype, "open", (request, _, url) => urls.set(request, url));
  before(XMLHttpRequest.prototype, "send", (request, body) => tell(urls.get(request), body));
})();
