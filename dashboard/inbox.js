// <belfry-inbox token-url="/my/inbox-token">: a bell with the recipient's messages. See docs/inbox.md.
// Nothing of a message is ever taken for HTML, and no token stands in a URL: hence fetch, and not EventSource.
(() => {
  "use strict";
  if (customElements.get("belfry-inbox")) return;
  const HOME = new URL(".", document.currentScript?.src ?? location.href);
  // The server says something every 25 seconds; a connection that a sleeping laptop has lost says nothing.
  const SILENCE_MS = 45_000;
  const WORDS = {
    title: "Notifications",
    unread: "unread",
    "read-all": "Mark all as read",
    archive: "Archive",
    empty: "Nothing here yet.",
    offline: "Reconnecting…",
    failed: "That was not saved. Try again.",
  };
  const BELL = "M6 9a6 6 0 0 1 12 0v5l2 3H4l2-3zM10 21h4";
  const BOX = "M4 5h16v4H4zM6 9v10h12V9M10 13h4";
  const STYLE = new CSSStyleSheet();
  STYLE.replaceSync(`
    :host { display: inline-block; --accent: var(--belfry-accent, light-dark(#1d4ed8, #93b4ff));
      --line: color-mix(in srgb, CanvasText 14%, Canvas); --faint: color-mix(in srgb, CanvasText 70%, Canvas) }
    [hidden] { display: none !important }
    button, a { all: unset; cursor: pointer; border-radius: 6px }
    :focus-visible { outline: 2px solid var(--accent); outline-offset: -2px }
    svg { display: block; width: 24px; fill: none; stroke: currentColor; stroke-width: 1.8; stroke-linejoin: round; stroke-linecap: round }
    .bell { display: block; position: relative; padding: 8px }
    .count { position: absolute; top: 0; inset-inline-start: 20px; padding: 0 5px; border-radius: 9px; background: #c81e1e;
      color: #fff; font: 600 11px/17px system-ui, sans-serif }
    .panel { inset: auto; margin: 0; padding: 0; width: min(380px, 100vw - 16px); box-sizing: border-box; font-size: 14px;
      line-height: 1.4; text-align: start; border: 1px solid var(--line); border-radius: 12px; box-shadow: 0 8px 30px #0003 }
    .head { position: sticky; top: 0; z-index: 1; display: flex; justify-content: space-between; padding: 14px 16px; background: Canvas }
    .all { color: var(--accent) }
    .note { margin: 0; padding: 16px; color: var(--faint); text-align: center }
    ul { margin: 0; padding: 0; list-style: none }
    li { position: relative; display: flex; align-items: start; border-top: 1px solid var(--line) }
    li:hover { background: color-mix(in srgb, CanvasText 4%, Canvas) }
    .open { flex: 1; display: grid; gap: 2px; padding: 12px 0; padding-inline-start: 32px; overflow-wrap: anywhere }
    .dot { position: absolute; inset-inline-start: 15px; top: 18px; width: 8px; height: 8px; border-radius: 50%; background: var(--accent) }
    .dot + .title { font-weight: 600 }
    .body, time, .archive { color: var(--faint) }
    .body { white-space: pre-line } time { font-size: 12px }
    .archive { padding: 12px } .archive svg { width: 18px }`);

  function make(tag, properties = {}, ...children) {
    const element = Object.assign(document.createElement(tag), properties);
    element.append(...children.filter(Boolean));
    return element;
  }

  function icon(shape) {
    const [svg, path] = ["svg", "path"].map((tag) => document.createElementNS("http://www.w3.org/2000/svg", tag));
    svg.setAttribute("viewBox", "0 0 24 24");
    svg.ariaHidden = "true";
    path.setAttribute("d", shape);
    svg.append(path);
    return svg;
  }

  function ago(when) {
    const minutes = Math.max(0, Date.now() - Date.parse(when)) / 60_000;
    const [unit, size] = [["day", 1440], ["hour", 60], ["minute", 1]].find(([, size]) => minutes >= size) ?? ["second", 1];
    const language = document.documentElement.lang.match(/^[a-z]{2,3}/i)?.[0];
    return new Intl.RelativeTimeFormat(language, { numeric: "auto" }).format(-Math.floor(minutes / size), unit);
  }

  // A javascript: link would run in the page, as its user.
  const isWeb = (link) => link && URL.canParse(link, location.href) && /^https?:$/.test(new URL(link, location.href).protocol);

  async function* events(body, heard) {
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = "", part; !(part = await reader.read()).done; ) {
      heard();
      const blocks = (rest + part.value).split("\n\n");
      rest = blocks.pop();
      for (const block of blocks) yield Object.fromEntries(block.split("\n").map((line) => line.split(/: ?(.*)/s)));
    }
  }

  class Inbox extends HTMLElement {
    #messages = new Map();
    // The unread messages beyond the loaded page.
    #unlisted = 0;
    #hasMore = false;
    #loadedId = 0;
    #access;
    #life;
    #trouble;
    #count = make("span", { className: "count", part: "count" });
    #list = make("ul");
    #note = make("p", { className: "note", role: "status" });
    #title = make("strong");
    #all = make("button", { className: "all", onclick: () => this.#markAll() });
    #panel = make("div", { className: "panel", part: "panel", popover: "auto", role: "dialog" },
      make("div", { className: "head" }, this.#title, this.#all), this.#note, this.#list);
    #bell = make("button", { className: "bell", part: "bell", popoverTargetElement: this.#panel }, icon(BELL), this.#count);

    constructor() {
      super();
      this.attachShadow({ mode: "open" }).append(this.#bell, this.#panel);
      this.shadowRoot.adoptedStyleSheets = [STYLE];
      this.#panel.addEventListener("beforetoggle", () => this.#place());
    }

    connectedCallback() {
      // Put into a page again, it may be somebody else's.
      [this.#life, this.#access, this.#messages] = [new AbortController(), undefined, new Map()];
      this.#unlisted = 0;
      this.#draw();
      // A hidden tab releases its connection, and loads again when shown. A classic script cannot import visibility.ts.
      let period;
      const connectIfVisible = () => {
        period?.abort();
        period = new AbortController();
        if (document.visibilityState !== "hidden") this.#stayConnected(AbortSignal.any([this.#life.signal, period.signal]));
      };
      document.addEventListener("visibilitychange", connectIfVisible, { signal: this.#life.signal });
      connectIfVisible();
    }

    disconnectedCallback() {
      this.#life.abort();
    }

    /** Answers { recipient, token }. Set your own where a cookie does not say who is signed in. */
    async getToken() {
      const answer = await fetch(this.getAttribute("token-url"), { cache: "no-store", signal: AbortSignal.timeout(SILENCE_MS) });
      if (!answer.ok) throw new Error(`token-url answered ${answer.status}`);
      return answer.json();
    }

    async #ask(path, options) {
      const isFresh = !this.#access;
      const { recipient, token } = (this.#access ??= await this.getToken());
      const url = new URL(`v1/inbox/${encodeURIComponent(recipient)}${path}`, HOME);
      const answer = await fetch(url, { ...options, headers: { ...options.headers, authorization: `Bearer ${token}` } });
      if (answer.status === 401) this.#access = undefined;
      if (answer.status === 401 && !isFresh) return this.#ask(path, options);
      if (!answer.ok) throw new Error(`the inbox answered ${answer.status}`);
      return answer;
    }

    async #stayConnected(life) {
      for (let failures = 0; !life.aborted; ) {
        try {
          await this.#follow(life, () => (failures = 0));
        } catch (error) {
          if (life.aborted) return;
          console.warn("belfry-inbox:", error);
          failures += 1;
          this.#trouble = "offline";
          this.#draw();
        }
        // Spread out: a node that ends lets go of all its pages at once.
        await new Promise((go) => setTimeout(go, Math.min(30_000, 500 * 2 ** failures) * (0.5 + Math.random())));
      }
    }

    async #load(signal) {
      const page = await (await this.#ask("?limit=200", { signal })).json();
      this.#messages = new Map(page.data.reverse().map((message) => [message.id, message]));
      this.#unlisted = page.has_more ? Math.max(0, page.unread - this.#unread().length) : 0;
      this.#hasMore = page.has_more;
      this.#loadedId = Number(page.last_event_id);
      this.#draw();
      return page.last_event_id;
    }

    async #follow(life, works) {
      const line = new AbortController();
      const signal = AbortSignal.any([life, line.signal]);
      let watchdog;
      const heard = () => {
        clearTimeout(watchdog);
        watchdog = setTimeout(() => line.abort(), SILENCE_MS);
      };
      try {
        heard();
        const stream = await this.#ask("/stream", { signal, headers: { "last-event-id": await this.#load(signal) } });
        let isStale = false;
        for await (const { event, id, data } of events(stream.body, heard)) {
          const told = data && JSON.parse(data);
          if (event === "reset") isStale = true;
          if (event === "message" && !this.#hasMore) this.#messages.set(told.id, told);
          if (event === "removed" && !this.#hasMore) this.#messages.delete(told.id);
          if (event !== "unread") continue;
          // An event does not say where a message beyond the loaded page belongs.
          if (this.#hasMore) isStale ||= Number(id) > this.#loadedId;
          else isStale ||= this.#messages.size > 200;
          if (isStale) await this.#load(signal);
          isStale = false;
          works();
          this.#trouble = undefined;
          this.#draw();
        }
      } finally {
        clearTimeout(watchdog);
        line.abort();
      }
    }

    #markAll() {
      return this.#mark(this.#unread(), "read", this.#hasMore ? [...this.#messages.keys()].at(-1) : undefined);
    }

    async #mark(messages, state, upTo) {
      const body = JSON.stringify(upTo ? { up_to: upTo, state } : { ids: messages.map(({ id }) => id), state });
      const [method, path] = upTo ? ["POST", "/mark-all"] : ["PUT", "/state"];
      try {
        // keepalive: the click may be on a link that leaves the page.
        await this.#ask(path, { method, body, keepalive: true, headers: { "content-type": "application/json" } });
        for (const message of messages) message.state = state;
      } catch {
        this.#trouble = "failed";
      }
      this.#draw();
    }

    #unread() {
      return [...this.#messages.values()].filter(({ state }) => state === "unread");
    }

    #word(name) {
      return this.getAttribute(`label-${name}`) ?? WORDS[name];
    }

    #place() {
      const { top, right, bottom } = this.#bell.getBoundingClientRect();
      const below = top < innerHeight / 2;
      Object.assign(this.#panel.style, {
        left: `${Math.max(8, right - 380)}px`,
        top: below ? `${bottom + 4}px` : "auto",
        bottom: below ? "auto" : `${innerHeight - top + 4}px`,
        maxHeight: `${Math.min(520, (below ? innerHeight - bottom : top) - 16)}px`,
      });
      this.#draw();
    }

    #row(message) {
      const { id, state, created_at, content: { title, body, link } } = message;
      const onclick = (click) => {
        this.#mark([message], "read");
        const opened = new CustomEvent("belfry-open", { detail: message, bubbles: true, cancelable: true });
        if (!this.dispatchEvent(opened)) click.preventDefault();
      };
      const open = make(isWeb(link) ? "a" : "button", { id: `open-${id}`, className: "open", href: link, onclick },
        state === "unread" && make("span", { className: "dot", role: "img", ariaLabel: this.#word("unread") }),
        title && make("span", { className: "title", dir: "auto" }, title),
        body && make("span", { className: "body", dir: "auto" }, body),
        make("time", { dateTime: created_at }, ago(created_at)));
      const archive = { id: `archive-${id}`, className: "archive", title: this.#word("archive") };
      return make("li", {}, open, make("button", { ...archive, onclick: () => this.#mark([message], "archived") }, icon(BOX)));
    }

    #draw() {
      const focused = this.shadowRoot.activeElement;
      const shown = [...this.#messages.values()].filter(({ state }) => state !== "archived").reverse();
      const unread = this.#unread().length + this.#unlisted;
      const note = this.#trouble ?? (shown.length ? undefined : "empty");
      this.#title.textContent = this.#panel.ariaLabel = this.#word("title");
      this.#bell.ariaLabel = `${this.#word("title")}, ${unread} ${this.#word("unread")}`;
      Object.assign(this.#count, { textContent: unread > 99 ? "99+" : unread, hidden: !unread });
      Object.assign(this.#all, { textContent: this.#word("read-all"), hidden: !unread });
      Object.assign(this.#note, { textContent: note && this.#word(note), hidden: !note });
      this.#list.replaceChildren(...shown.map((message) => this.#row(message)));
      // Whoever goes by keyboard must not lose their place.
      if (focused && (!focused.isConnected || focused.hidden)) {
        (this.shadowRoot.getElementById(focused.id) ?? this.#bell).focus({ preventScroll: true });
      }
    }
  }

  customElements.define("belfry-inbox", Inbox);
})();
