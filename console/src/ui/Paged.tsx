import type { ReactNode } from "react";
import type { Pages } from "@/api/paging";
import { Button } from "./Button";
import styles from "./Paged.module.css";
import { Loaded } from "./status";

interface Props<Item> {
  query: Pages<Item>;
  children: (items: Item[]) => ReactNode;
}

/** Render the items of `usePages`, and offer the next page. */
export function Paged<Item>({ query, children }: Props<Item>) {
  return (
    <>
      <Loaded query={query}>{children}</Loaded>
      {query.hasNextPage && (
        <div className={styles.more}>
          <Button small busy={query.isFetchingNextPage} onClick={() => void query.fetchNextPage()}>
            Show more
          </Button>
        </div>
      )}
    </>
  );
}
