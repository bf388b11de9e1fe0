import { TRIGGER } from "@/process/model";
import type { Layout } from "./layout";

/**
 * Return the card that a key selects, if any.
 *
 * Up and down follow the order of the steps, so they reach every card. Left and right go to the
 * nearest card on that side.
 */
export function neighbour(layout: Layout, from: string, key: string): string | undefined {
  const cards = [
    { path: TRIGGER, ...layout.trigger },
    ...layout.cards.map(({ step, x, y }) => ({ path: step.path, x, y })),
  ];
  const index = cards.findIndex(({ path }) => path === from);
  const current = cards[index];
  if (!current) return undefined;
  const nearest = (side: number) =>
    cards
      .filter(({ x }) => Math.sign(x - current.x) === side)
      .map(({ path, x, y }) => ({ path, distance: Math.hypot(x - current.x, 4 * (y - current.y)) }))
      .sort((one, other) => one.distance - other.distance)[0];
  switch (key) {
    case "ArrowUp":
      return cards[index - 1]?.path;
    case "ArrowDown":
      return cards[index + 1]?.path;
    case "ArrowLeft":
      return nearest(-1)?.path;
    case "ArrowRight":
      return nearest(1)?.path;
    case "Home":
      return TRIGGER;
    case "End":
      return cards.at(-1)?.path;
  }
}
