import { useLayoutEffect, useRef } from "react";
import type { ReactNode } from "react";
import { formatCount, plural } from "@/ui/format";
import styles from "./NodeMap.module.css";

interface Props {
  nodes: { id: string; card: ReactNode }[];
  /** The lost node, and the number of its executions that resumed on each other node. */
  failover?: { lost: string; moved: Map<string, number> };
}

const GLIDE = { duration: 600, easing: "cubic-bezier(0.3, 0, 0.1, 1)" };

/** Arrange node cards in a grid, or with arrows from a lost node to the nodes that took its work. */
export function NodeMap({ nodes, failover }: Props) {
  const others = nodes.map(({ id }) => id).filter((id) => id !== failover?.lost);
  const lost = others.length ? failover?.lost : undefined;
  const map = useGlide(lost);
  const place = (id: string) =>
    id === lost
      ? { gridArea: `1 / 1 / span ${others.length}`, alignSelf: "center" }
      : { gridArea: `${others.indexOf(id) + 1} / 3` };
  return (
    <div ref={map} className={styles.map} data-failover={lost}>
      {nodes.map(({ id, card }) => (
        <div key={id} data-node={id} className={styles.cell} style={lost ? place(id) : undefined}>
          {card}
        </div>
      ))}
      {failover && lost && <Arrows key={lost} {...failover} rows={others} />}
    </div>
  );
}

function Arrows({ lost, moved, rows }: NonNullable<Props["failover"]> & { rows: string[] }) {
  const largest = Math.max(...moved.values());
  const arrows = rows.flatMap((node, row) => {
    const count = moved.get(node);
    const y = ((row + 0.5) / rows.length) * 100;
    return count ? [{ node, count, y, width: 12 + (14 * count) / largest }] : [];
  });
  return (
    <div className={styles.arrows} style={{ gridArea: `1 / 2 / span ${rows.length}` }}>
      <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden>
        {arrows.map(({ node, y, width }) => (
          <path key={node} d={curve(y)} className={styles.ribbon} strokeWidth={width} />
        ))}
        {arrows.map(({ node, y }) => (
          <path key={node} d={curve(y)} className={styles.dots} />
        ))}
      </svg>
      {arrows.map(({ node, count, y }) => (
        <div
          key={node}
          role="img"
          aria-label={`${plural(count, "execution")} moved from ${lost} to ${node}`}
          className={styles.tip}
          style={{ top: `${y}%` }}
        >
          <span>
            <strong>{formatCount(count)}</strong> moved
          </span>
        </div>
      ))}
    </div>
  );
}

function curve(y: number): string {
  return `M0 50 H6 C34 50 28 ${y} 56 ${y} H100`;
}

/** Animate the cards from their previous places whenever `layout` changes. */
function useGlide(layout: string | undefined) {
  const map = useRef<HTMLDivElement>(null);
  const places = useRef(new WeakMap<HTMLElement, [number, number]>());
  useLayoutEffect(() => {
    const isAnimated = !matchMedia("(prefers-reduced-motion: reduce)").matches;
    for (const cell of map.current?.querySelectorAll<HTMLElement>("[data-node]") ?? []) {
      const before = places.current.get(cell);
      places.current.set(cell, [cell.offsetLeft, cell.offsetTop]);
      if (!before || !isAnimated) continue;
      const offset = `${before[0] - cell.offsetLeft}px ${before[1] - cell.offsetTop}px`;
      cell.animate({ translate: [offset, "0 0"] }, GLIDE);
    }
  }, [layout]);
  return map;
}
