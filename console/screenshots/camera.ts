import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test as base, loaded } from "../e2e/fixtures";

type Theme = "light" | "dark";

const FOLDER = process.env.SCREENSHOTS!;
const SETTLE_MS = 500;

function compress(path: string) {
  const { error } = spawnSync("pngquant", ["--force", "--nofs", "--strip", "--output", path, path]);
  if (error) console.warn(`${path} is not compressed. Install pngquant and run this again.`);
}

export const test = base.extend<{
  /** Save the page as `name`. The manual gets only the `manual` themes, and the full set both. */
  capture: (name: string, manual?: Theme[]) => Promise<void>;
}>({
  capture: async ({ page }, use, { project }) => {
    const isManual = project.name === "manual";
    await use(async (name, manual = []) => {
      await loaded(page);
      await page.mouse.move(0, 0);
      for (const theme of isManual ? manual : (["light", "dark"] as const)) {
        await page.emulateMedia({ colorScheme: theme });
        await page.waitForTimeout(SETTLE_MS);
        const path = join(FOLDER, `${name}${theme === "dark" ? "-dark" : ""}.png`);
        await page.screenshot({ path, animations: "disabled" });
        if (isManual) compress(path);
      }
    });
  },
});
