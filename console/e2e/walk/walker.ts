/** Find the console's pages by their links, and press each action that they show. */

import { globSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import type { Page, Response } from "@playwright/test";
import { createProbe } from "./probe";
import type { Control, Probe, Screen } from "./probe";

declare const probe: Probe;

/** The patterns of all pages, such as `/executions/:id`. */
export const PATTERNS = globSync(resolve(import.meta.dirname, "../../src/pages/*/pages.ts"))
  .flatMap((file) => [...readFileSync(file, "utf8").matchAll(/\bpath: "(.+?)"/g)])
  .map(([, path]) => path!)
  .sort((a, b) => a.split(":").length - b.split(":").length);

const DEPTH_MAX = 2;

/** A page, and the controls to press in turn. */
interface Path {
  address: string;
  keys: string[];
}

const siteOf = (address: string) => /^\/at\/[^/?]+/.exec(address)?.[0] ?? "";

function patternOf(address: string): string | undefined {
  const path = address.slice(siteOf(address).length).split("?")[0] || "/";
  return PATTERNS.find((each) => new RegExp(`^${each.replace(/:\w+/g, "[^/]+")}$`).test(path));
}

/** Name a page. A site's page, seen through its hub, differs from the hub's own. */
const pageOf = (address: string) => `${siteOf(address) && "/at/:site"}${patternOf(address)}`;

export class Walker {
  /** The patterns of the opened pages. */
  readonly opened = new Set<string>();
  readonly pressed = new Set<string>();
  readonly problems: string[] = [];
  private readonly page: Page;
  private readonly untilIdle: () => Promise<void>;
  private readonly views: Path[] = [];
  private readonly destructive: (Path & { confirm: string })[] = [];
  private readonly reports: Promise<void>[] = [];
  private step = "";
  private hasMadeUpInput = false;
  private hasDeleted = false;
  private hasChanged = false;

  /** `untilIdle` waits for the work that an action has started, so that it races with no other. */
  constructor(page: Page, untilIdle: () => Promise<void>) {
    this.page = page;
    this.untilIdle = untilIdle;
  }

  /** `entries` are addresses that no page links to. The pages `onlyOpened` get no presses. */
  async run(entries: string[], onlyOpened: string[]) {
    const { page } = this;
    await page.addInitScript(createProbe);
    page.on("response", (response) => this.check(response));
    page.on("dialog", (dialog) => dialog.accept());
    await page.goto("/");
    await this.findViews(entries);
    // Details come before their lists, whose bulk actions would leave nothing to act on.
    for (const view of this.views.toReversed()) {
      if (!onlyOpened.includes(pageOf(view.address))) await this.pressAll(view);
    }
    for (const path of this.destructive) {
      if (await this.follow(path)) await this.press(path, path.confirm, true);
      this.hasDeleted = true;
    }
    await Promise.all(this.reports);
  }

  /** Open each page and tab, in each state that a list shows, before anything is changed. */
  private async findViews(entries: string[]) {
    const queue = [...PATTERNS.filter((each) => !each.includes(":")), ...entries];
    const seen = new Set(queue.map((address) => `${pageOf(address)} `));
    const controls = new Set<string>();
    const visit = async (path: Path, screen: Screen) => {
      const page = pageOf(screen.address);
      const isNew = ({ key }: Control) => controls.size < controls.add(`${page} ${key}`).size;
      const fresh = screen.controls.filter(isNew);
      if (fresh.some(({ kind }) => kind !== "tab")) this.views.push(path);
      for (const { href, badges } of screen.links) {
        const pattern = patternOf(href);
        if (!pattern && !href.startsWith("/api/")) this.report(`The link ${href} leads nowhere.`);
        const key = `${pageOf(href)} ${pattern?.includes(":") ? badges : ""}`;
        if (pattern && seen.size < seen.add(key).size) queue.push(href);
      }
      for (const { key } of fresh.filter(({ kind }) => kind === "tab")) {
        const next = await this.press(path, key);
        if (next) await visit({ ...path, keys: [...path.keys, key] }, next);
      }
    };
    while (queue.length) {
      // Entering or leaving a site loads a new document, so finish the current one first.
      const here = siteOf(new URL(this.page.url()).pathname);
      const index = Math.max(
        queue.findIndex((each) => siteOf(each) === here),
        0,
      );
      const path = { address: queue.splice(index, 1)[0]!, keys: [] };
      this.opened.add(patternOf(path.address)!);
      const screen = (await this.follow(path))!;
      await visit({ ...path, address: screen.address }, screen);
    }
  }

  /** Press each control of a view or a dialog, including those that another control reveals. */
  private async pressAll(path: Path, shown?: Screen) {
    let screen = shown ?? (await this.follow(path));
    const depth = screen?.depth ?? 0;
    const nameOf = ({ key }: Control) =>
      [pageOf(path.address), ...(depth ? path.keys.slice(-depth) : []), key].join(" > ");
    const isDue = (each: Control) =>
      (depth || each.kind !== "tab") && !this.pressed.has(nameOf(each));
    while (screen) {
      const due = screen.controls.filter(isDue);
      const control = due.find(({ kind }) => kind !== "confirm") ?? due[0];
      if (!control) return;
      this.pressed.add(nameOf(control));
      if (control.isDestructive && control.kind === "confirm") {
        this.destructive.push({ ...path, confirm: control.key });
        continue;
      }
      const before: Screen = screen;
      screen = await this.press(path, control.key, depth > 0);
      if (screen && screen.depth > depth && screen.depth <= DEPTH_MAX) {
        await this.pressAll({ ...path, keys: [...path.keys, control.key] }, screen);
        screen = await this.look();
      }
      if (screen?.depth === depth && pageOf(screen.address) === pageOf(before.address)) continue;
      const hasMore = [
        ...before.controls,
        ...(screen?.depth === depth ? screen.controls : []),
      ].some(isDue);
      screen = hasMore ? await this.follow(path) : undefined;
      if (screen?.depth !== depth) return;
    }
  }

  /** Open a page and press the path's controls. Returns nothing if one of them has gone. */
  private async follow(path: Path): Promise<Screen | undefined> {
    const { address } = path;
    this.step = address;
    if (siteOf(address) !== siteOf(new URL(this.page.url()).pathname))
      await this.page.goto(address);
    else await this.page.evaluate((address) => probe.open(address), address);
    let screen: Screen | undefined = await this.look();
    for (const [index, key] of path.keys.entries()) {
      screen &&= await this.press({ address, keys: path.keys.slice(0, index) }, key);
    }
    return screen;
  }

  private async press(path: Path, key: string, fills = false): Promise<Screen | undefined> {
    const { page } = this;
    this.step = [path.address, ...path.keys, key].join(" > ");
    this.hasMadeUpInput = fills && (await page.evaluate(() => probe.fill()));
    if (fills) await this.look();
    if (!(await page.evaluate((key) => probe.press(key), key))) return undefined;
    const screen = await this.look();
    if (!this.hasChanged) return screen;
    this.hasChanged = false;
    await this.untilIdle();
    return this.look();
  }

  private async look(): Promise<Screen> {
    const screen = await this.page.evaluate(() => probe.look());
    if (screen.problem) this.report(screen.problem);
    return screen;
  }

  private check(response: Response) {
    const [method, status] = [response.request().method(), response.status()];
    this.hasChanged ||= method !== "GET";
    if (status < 400) return;
    if (this.hasMadeUpInput && method !== "GET" && status < 500) return;
    if (this.hasDeleted && method === "GET" && status === 404) return;
    const { step } = this;
    const report = (body: string) =>
      this.report(`${status} ${method} ${new URL(response.url()).pathname} ${body}`, step);
    this.reports.push(
      response.json().then(
        ({ detail }) => report(detail),
        () => report(""),
      ),
    );
  }

  private report(problem: string, step = this.step) {
    const line = `${step}: ${problem}`;
    if (!this.problems.includes(line)) this.problems.push(line);
  }
}
