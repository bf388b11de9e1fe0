/** Timers that run inside the page, because Playwright's own polling is too coarse. */

import type { Page } from "@playwright/test";

/** An element that matches `selector` and contains `text`. */
export interface Content {
  selector: string;
  text: string;
}

/** Return the milliseconds from the start of navigation until a frame with `content` is painted. */
export function paintedAt(page: Page, content: Content): Promise<number> {
  return page.evaluate(async ({ selector, text }) => {
    const hasText = (element: Element) => element.textContent.includes(text);
    const deadline = performance.now() + 20_000;
    do {
      if (performance.now() > deadline) throw new Error(`no ${selector} shows "${text}"`);
      await new Promise(requestAnimationFrame);
    } while (![...document.querySelectorAll(selector)].some(hasText));
    // Frame callbacks run before the paint, and a task that they queue runs after it.
    await new Promise((resolve) => setTimeout(resolve));
    return performance.now();
  }, content);
}

/** Press a key, and return the milliseconds until a frame with `content` is painted. */
export async function timeKey(page: Page, key: string, content: Content): Promise<number> {
  if (await page.locator(content.selector, { hasText: content.text }).count()) {
    throw new Error(`"${content.text}" is already shown, so the key's effect cannot be timed`);
  }
  const pressed = await page.evaluateHandle(() => {
    const event = { at: NaN };
    const options = { capture: true, once: true };
    addEventListener("keydown", ({ timeStamp }) => (event.at = timeStamp), options);
    return event;
  });
  const [painted] = await Promise.all([paintedAt(page, content), page.keyboard.press(key)]);
  return painted - (await pressed.evaluate(({ at }) => at));
}
