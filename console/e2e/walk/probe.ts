/** Read and operate the screen from inside the page, which is many times faster than locators. */

export interface Control {
  /** Equal for the same action in each row of a table. */
  key: string;
  kind: "tab" | "button" | "confirm";
  isDestructive: boolean;
}

export interface Screen {
  address: string;
  /** The number of open dialogs and menus. The controls are those of the topmost. */
  depth: number;
  /** Why the screen counts as empty or broken, if it does. */
  problem: string;
  controls: Control[];
  /** Each link, with the badges of its row, which tell a failed execution from a completed one. */
  links: { href: string; badges: string }[];
}

export type Probe = ReturnType<typeof createProbe>;

/** Playwright sends this function to the page as text, so it must not use any outer name. */
export function createProbe() {
  const LAYERS = "[role=dialog], [role=menu]";
  const CONTROLS = "button, summary, [role=tab], [role=menuitem], td [type=checkbox]";
  const MENU_ITEMS_MAX = 8;
  /** A made-up address could reach a host outside the test. */
  const ADDRESS_LABEL = /url|host|address|server|proxy|bucket|endpoint/i;
  const all = <E extends HTMLElement>(root: ParentNode, selector: string) =>
    [...root.querySelectorAll<E>(selector)].filter((each) => each.checkVisibility());
  const top = () => all(document, LAYERS).at(-1) ?? document.querySelector("main")!;

  let requests = 0;
  let changes = 0;
  const send = fetch;
  globalThis.fetch = async (...parameters) => {
    requests++;
    try {
      const response = await send(...parameters);
      await response.clone().arrayBuffer();
      return response;
    } finally {
      requests--;
      changes++;
    }
  };
  new MutationObserver(() => changes++).observe(document, { childList: true, subtree: true });

  async function settle() {
    for (let seen = -1; seen !== changes || requests || isLoading();) {
      seen = changes;
      await new Promise((resolve) => setTimeout(resolve, 15));
    }
  }

  function isLoading() {
    return (
      !document.querySelector("main") || all(document, ".loading, [aria-busy=true]").length > 0
    );
  }

  function keyOf(element: HTMLElement): string {
    const group = element.closest("table, [role=tablist]")?.ariaLabel;
    const isInCatalog = element.closest("[role=menu]")?.querySelectorAll(CONTROLS)[MENU_ITEMS_MAX];
    const isShared = element.matches(".button, [role]") && !isInCatalog;
    // Steps, rows and other things to pick are named after data, so one stands for all.
    if (!isShared) return `${group ?? ""} <${element.localName} ${element.classList[0] ?? ""}>`;
    const text = element.innerText.trim() || element.ariaLabel?.split(" ")[0] || "";
    return `${group ?? ""} ${text.split("\n")[0]!.replace(/ ?\(?\d[\d,]*\)?/g, "")}`.trim();
  }

  function controls(): [HTMLElement, Control][] {
    const layer = top();
    const isDialog = layer.role === "dialog";
    return all(layer, CONTROLS)
      .filter((each) => !each.matches(":disabled, [aria-disabled=true], [aria-selected=true]"))
      .filter((each) => !isDialog || each.matches(".button, [role=tab]"))
      .filter((each) => !isDialog || !/^(Close|Cancel)$/.test(keyOf(each)) || isSubmit(each))
      .map((each) => {
        const kind =
          each.role === "tab" ? "tab" : isDialog && isSubmit(each) ? "confirm" : "button";
        return [each, { key: keyOf(each), kind, isDestructive: each.dataset.variant === "danger" }];
      });
  }

  function isSubmit(element: HTMLElement) {
    return element.matches("[type=submit], [data-variant=primary], [data-variant=danger]");
  }

  function problem(): string {
    const layer = top();
    const title = layer.querySelector<HTMLElement>("h1, h2")?.innerText ?? "";
    if (/^(Page not found|This page could not be shown|No access)$/.test(title)) {
      return layer.innerText;
    }
    const heading = layer.querySelector<HTMLElement>(".page > .row")?.innerText ?? title;
    const navigation = layer.querySelector("nav")?.innerText ?? "";
    const parts = [layer, ...all(layer, "[role=tabpanel]")];
    const lengths = parts.map((each) => each.innerText.trim().length);
    lengths[0]! -= layer.role ? title.length : heading.length + navigation.length;
    const isEmpty = (each: HTMLElement, index: number) =>
      lengths[index]! <= 2 && !all(each, "input, textarea").length;
    return parts.some(isEmpty) ? "The screen is empty." : "";
  }

  async function look(): Promise<Screen> {
    await settle();
    const links = all<HTMLAnchorElement>(document, "a[href]")
      .filter((each) => each.origin === location.origin && !each.target && !each.download)
      .map((each) => {
        const badges = all(each.closest("tr") ?? each, ".badge").map((badge) => badge.innerText);
        return { href: each.pathname + each.search, badges: badges.join().replace(/\d/g, "") };
      });
    return {
      address: location.pathname + location.search,
      depth: all(document, LAYERS).length,
      problem: problem(),
      controls: controls().map(([, control]) => control),
      links,
    };
  }

  /** Type into the required fields that are empty, and return whether there were any. */
  function fill(): boolean {
    const empty = all<HTMLInputElement>(top(), ":is(input, textarea):required").filter(
      (each) => !each.value && each.type !== "file",
    );
    if (empty.some((each) => ADDRESS_LABEL.test(each.labels?.[0]?.innerText ?? ""))) return false;
    if (!all(top(), "[type=radio]:checked").length) all(top(), "[type=radio]")[0]?.click();
    for (const field of empty) {
      field.focus();
      const isNumber = field.type === "number" || field.inputMode === "numeric";
      const text = isNumber ? "1" : field.type === "password" ? "a-test-only-password" : "walk";
      document.execCommand("insertText", false, text);
    }
    return empty.some((each) => !each.labels?.[0]?.innerText.startsWith("Reason"));
  }

  /** Press a control, unless it has gone. */
  function press(key: string): boolean {
    const [element] = controls().find(([, control]) => control.key === key) ?? [];
    element?.click();
    return element !== undefined;
  }

  /** Open an address afresh, which also closes all dialogs and discards all input. */
  async function open(address: string) {
    history.pushState(null, "", `${/^\/at\/[^/]+/.exec(address)?.[0] ?? ""}/nowhere`);
    while (!document.title.startsWith("Page not found")) {
      await new Promise((resolve) => setTimeout(resolve));
    }
    await settle(); // An editor saves when it closes.
    history.pushState(null, "", address);
  }

  const probe = { look, fill, press, open };
  Object.assign(globalThis, { probe });
  return probe;
}
