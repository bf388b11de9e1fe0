import { Scan, ZoomIn, ZoomOut } from "lucide-react";
import { useEffect, useLayoutEffect, useRef, useState } from "react";
import type { CSSProperties, PointerEvent, ReactNode } from "react";
import { IconButton } from "@/ui";
import styles from "./diagram.module.css";

const ZOOM_MIN = 0.2;
const ZOOM_MAX = 1.6;
const ZOOM_STEP = 1.2;
/** The automatic zoom stops here and lets the diagram scroll, so that text stays readable. */
const READABLE_ZOOM = 0.75;

/** Scrolling draws the content again each time it passes this many pixels. */
const BAND = 400;

function clamp(zoom: number, min = ZOOM_MIN, max = ZOOM_MAX): number {
  return Math.min(max, Math.max(min, zoom));
}

interface Props {
  width: number;
  height: number;
  /** The x to centre at first if the content is too wide. */
  axis: number;
  onBackgroundClick: () => void;
  /** Draws the content between two heights, which include a margin around what is visible. */
  children: (top: number, bottom: number) => ReactNode;
}

/** Scroll, pan and zoom content of a known size. It fits the width until the user zooms. */
export function Viewport({ width, height, axis, onBackgroundClick, children }: Props) {
  const scroller = useRef<HTMLDivElement>(null);
  const panned = useRef<number | null>(null);
  const [available, setAvailable] = useState(0);
  const [band, setBand] = useState(0);
  const [chosenZoom, setChosenZoom] = useState<number>();
  const zoom = chosenZoom ?? (available ? clamp(available / width, READABLE_ZOOM, 1) : 1);
  const shownZoom = useRef<number>(undefined);

  useLayoutEffect(() => {
    const element = scroller.current!;
    const measure = () => setAvailable(element.clientWidth);
    measure();
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);

  useLayoutEffect(() => {
    if (!available || shownZoom.current === zoom) return;
    const element = scroller.current!;
    if (shownZoom.current === undefined) element.scrollLeft = axis * zoom - available / 2;
    else {
      const ratio = zoom / shownZoom.current;
      element.scrollLeft = (element.scrollLeft + available / 2) * ratio - available / 2;
      element.scrollTop *= ratio;
    }
    shownZoom.current = zoom;
  }, [zoom, available, axis]);

  useEffect(() => {
    const element = scroller.current!;
    // React's wheel listeners are passive, and so cannot stop the browser from zooming the page.
    function onWheel(event: WheelEvent) {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      setChosenZoom(clamp(zoom * Math.exp(-event.deltaY / 400)));
    }
    element.addEventListener("wheel", onWheel, { passive: false });
    return () => element.removeEventListener("wheel", onWheel);
  }, [zoom]);

  function startPan(event: PointerEvent<HTMLElement>) {
    const target = event.target as Element;
    if (event.button || event.pointerType === "touch") return;
    if (target === event.currentTarget || target.closest("button")) return;
    panned.current = 0;
    event.currentTarget.setPointerCapture(event.pointerId);
  }

  function pan({ currentTarget, movementX, movementY }: PointerEvent<HTMLElement>) {
    if (panned.current === null) return;
    panned.current += Math.abs(movementX) + Math.abs(movementY);
    currentTarget.scrollBy(-movementX, -movementY);
  }

  function endPan() {
    if (panned.current !== null && panned.current < 4) onBackgroundClick();
    panned.current = null;
  }

  function fit() {
    const { clientWidth, clientHeight } = scroller.current!;
    setChosenZoom(clamp(Math.min(clientWidth / width, clientHeight / height), ZOOM_MIN, 1));
  }

  return (
    <>
      <div
        ref={scroller}
        className={styles.scroller}
        onScroll={({ currentTarget }) => setBand(Math.floor(currentTarget.scrollTop / BAND))}
        onPointerDown={startPan}
        onPointerMove={pan}
        onPointerUp={endPan}
      >
        <div className={styles.ground}>
          <div style={{ width: Math.floor(width * zoom), height: Math.floor(height * zoom) }}>
            <div
              className={styles.sheet}
              style={{ width, height, "--zoom": zoom } as CSSProperties}
            >
              {children(((band - 1) * BAND) / zoom, ((band + 2) * BAND + innerHeight) / zoom)}
            </div>
          </div>
        </div>
      </div>
      <div className={styles.zoom}>
        <IconButton
          small
          label="Zoom in"
          icon={ZoomIn}
          onClick={() => setChosenZoom(clamp(zoom * ZOOM_STEP))}
        />
        <IconButton
          small
          label="Zoom out"
          icon={ZoomOut}
          onClick={() => setChosenZoom(clamp(zoom / ZOOM_STEP))}
        />
        <IconButton small label="Fit to view" icon={Scan} onClick={fit} />
      </div>
    </>
  );
}
