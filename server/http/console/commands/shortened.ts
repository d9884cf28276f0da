// Shortens a reply to what the command line shows, before it is formatted.
import { beginningOf } from '../../../base/protocol/printable.ts'
import { Push, type ReplyValue, SetItems } from '../../../base/protocol/resp-replies.ts'

const itemsMax = 1_000
const bytesMax = 16 * 2 ** 10

export function shortened(reply: ReplyValue): { readonly shown: ReplyValue; readonly isShortened: boolean } {
  let [items, bytes, isShortened] = [itemsMax, bytesMax, false]

  function first<Item>(all: Iterable<Item>, shorten: (item: Item) => Item): Item[] {
    const kept: Item[] = []
    for (const item of all) {
      if (items-- <= 0 || bytes <= 0) {
        isShortened = true
        break
      }
      kept.push(shorten(item))
    }
    return kept
  }

  function visit(value: ReplyValue): ReplyValue {
    if (typeof value === 'string' || Buffer.isBuffer(value)) {
      const end = Math.max(bytes, 0)
      bytes -= value.length
      if (value.length <= end) return value
      isShortened = true
      return typeof value === 'string' ? value.slice(0, end) : beginningOf(value, end)
    }
    if (Array.isArray(value)) return first(value, visit)
    if (value instanceof Push) return new Push(first(value.items, visit))
    if (value instanceof SetItems) return new SetItems(first(value.items, visit)) as never
    if (!(value instanceof Map)) return value
    return new Map(first<[ReplyValue, ReplyValue]>(value, ([key, item]) => [visit(key), visit(item)]))
  }

  const shown = visit(reply)
  return { shown, isShortened }
}
