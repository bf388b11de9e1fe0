/** Fixtures for building a whole job: an empty cluster, and a user whose clicks are counted. */

import type { Locator, Page } from "@playwright/test";
import { test as base, expect } from "../fixtures";
import { startPython } from "../startCluster";
import { administrator } from "./administrator";

/** The description that `tests/console/empty_cluster.py` prints. */
export interface EmptyCluster {
  url: string;
  /** The CLI's context file. */
  context: string;
  /** The address of the mock API, below `/api`, and of `/control`. */
  systems: string;
  adminToken: string;
  apiKey: string;
  folder: string;
  database: { port: number; password: string };
}

/** Acts only through real mouse and keyboard events, except for the browser's own pickers. */
export class NewUser {
  clicks = 0;
  private readonly page: Page;

  constructor(page: Page) {
    this.page = page;
  }

  async click(target: Locator) {
    this.clicks += 1;
    await target.click();
  }

  /** Drag with the mouse, which takes one press of its button. */
  async drag(source: Locator, target: Locator) {
    this.clicks += 1;
    await source.dragTo(target);
  }

  /** Click the topmost button with this name. */
  async press(name: string) {
    await this.click(this.page.getByRole("button", { name, exact: true }).last());
  }

  /** Replace a field's text. Reaching the field takes a click, unless it has the focus. */
  async type(field: Locator, text: string) {
    expect(text, "a new user types no YAML or JSON").not.toMatch(/^[[{]|\w: /);
    const hasFocus = await field.evaluate((element) => element === document.activeElement);
    if (!hasFocus) await this.click(field);
    await this.page.keyboard.press("ControlOrMeta+a");
    await this.page.keyboard.type(text);
  }

  /** Choose an option of a native select, which takes two clicks. */
  async choose(select: Locator, label: string) {
    this.clicks += 2;
    await select.selectOption({ label });
  }

  /** Pick a file for an input, which takes two clicks. */
  async upload(input: Locator, name: string, content: string) {
    this.clicks += 2;
    const file = { name, mimeType: "application/octet-stream", buffer: Buffer.from(content) };
    await input.setInputFiles(file);
  }
}

export const PASSWORD = "a-test-only-password";

/** Open an address as another user, who has the password `PASSWORD`. */
export async function signIn(page: Page, user: string, address: string) {
  await page.context().clearCookies();
  await page.goto(address);
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(PASSWORD);
  await page.keyboard.press("Enter");
}

interface Fixtures {
  cluster: EmptyCluster;
  admin: ReturnType<typeof administrator>;
  /** The one-time link that `molecule console` prints. */
  link: string;
  /** A user who has opened that link and sees the overview. */
  user: NewUser;
  /** Read what arrived in the mock API, the database or the Excel files. */
  arrived: (what: "orders" | "customers" | "contacts" | "prices" | "sheets") => Promise<unknown>;
}

export const test = base.extend<Fixtures>({
  cluster: [
    // eslint-disable-next-line no-empty-pattern -- Playwright requires the pattern.
    async ({}, use) => {
      const { line, stop } = await startPython(["tests.console.empty_cluster"]);
      await use(JSON.parse(line));
      await stop();
    },
    { timeout: 300_000 },
  ],
  admin: ({ cluster, request }, use) => use(administrator(cluster, request)),
  link: async ({ cluster }, use) => {
    const command = ["molecule", "console", "--print-url", "--context", cluster.context];
    const { line, stop } = await startPython(command);
    await use(line);
    await stop();
  },
  baseURL: ({ link }, use) => use(new URL(link).origin),
  user: async ({ page, link }, use) => {
    await page.goto(link);
    await expect(page.getByText("Build your first")).toBeVisible();
    const user = new NewUser(page);
    await use(user);
    test.info().annotations.push({ type: "clicks", description: String(user.clicks) });
  },
  arrived: ({ cluster }, use) =>
    use(async (what) => (await fetch(`${cluster.systems}/control/${what}`)).json()),
});
