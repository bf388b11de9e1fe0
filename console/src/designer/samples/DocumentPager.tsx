import { ChevronLeft, ChevronRight } from "lucide-react";
import { IconButton } from "@/ui";
import { useSamples } from "./SampleProvider";

/** Choose the sample document for which results are shown. */
export function DocumentPager({ index, count }: { index: number; count: number }) {
  const { setIndex } = useSamples();
  if (count < 2) return null;
  const move = (by: number) => () => setIndex((index + by + count) % count);
  return (
    <span className="row">
      <IconButton small icon={ChevronLeft} label="Previous document" onClick={move(-1)} />
      <small role="status">
        {index + 1} of {count}
      </small>
      <IconButton small icon={ChevronRight} label="Next document" onClick={move(1)} />
    </span>
  );
}
