// The iterator of a change feed, in the library and in the client.

/** Its `return` calls `close` first, because a generator would end only after the item for which it is waiting. */
export function closingIterator<Item>(
  items: AsyncGenerator<Item, undefined>,
  close: () => void
): AsyncIterator<Item, undefined> {
  return {
    next: () => items.next(),
    return: () => {
      close()
      return items.return(undefined)
    }
  }
}
