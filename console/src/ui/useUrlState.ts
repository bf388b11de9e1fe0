import { useSearchParams } from "wouter";

/** Keep a value in the URL's query, so that a link or a reload shows the same view. */
export function useUrlState(name: string, fallback = ""): [string, (value: string) => void] {
  const [search, setSearch] = useSearchParams();
  const set = (value: string) => {
    // Read the address itself, because another value may have changed since the last render.
    const next = new URLSearchParams(location.search);
    if (value === fallback) next.delete(name);
    else next.set(name, value);
    setSearch(next, { replace: true });
  };
  return [search.get(name) ?? fallback, set];
}
