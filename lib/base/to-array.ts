// `toArray` for the iterators that are generators or plain objects.

export interface ToArray<Item> {
  /** Resolves to all remaining items. */
  toArray(): Promise<Item[]>
}

/** @internal */
export async function toArray<Item>(this: AsyncIterable<Item>): Promise<Item[]> {
  const items: Item[] = []
  for await (const item of this) items.push(item)
  return items
}
