// Translates the commands of the line protocol that RESP lacks or reads differently: PUT, DELETE and SCAN with a range.
import { type Words, wordsOf } from '../../base/protocol/shell-words.ts'

/** The RESP request for a line of `varve shell`. */
export function requestOf(line: string): Words {
  // As in the line protocol, the value is the rest of the line, unless it begins with a quote.
  const [, key, value] = /^\s*put\s+([^\s"']+) (?!\s*["'])(.*)$/is.exec(line) ?? []
  if (key !== undefined && value !== undefined) return request('SET', key, value)
  const parsed = wordsOf(line)
  if (!parsed.ok) return parsed
  const [first, ...args] = parsed.words
  switch (first?.toString().toUpperCase()) {
    case 'PUT':
      return args.length === 2 ? request('SET', ...args) : { ok: false, fault: 'Write it as PUT <key> <value>' }
    case 'DELETE':
      return args.length === 1 ? request('DEL', ...args) : { ok: false, fault: 'Write it as DELETE <key>' }
    case 'SCAN':
      return rangeRequest(args) ?? parsed
    default:
      return parsed
  }
}

/** Undefined for the SCAN of Redis, whose cursor is followed by nothing or by an option. */
function rangeRequest([from, to, limit, ...others]: readonly Buffer[]): Words | undefined {
  if (from === undefined) return request('RANGE', '', '')
  if (to === undefined || others.length > 0 || /^\d+ (match|count|type)$/i.test(`${from} ${to}`)) return undefined
  return request('RANGE', from, to, ...(limit === undefined ? [] : ['LIMIT', limit]))
}

const request = (...words: readonly (string | Buffer)[]): Words => ({
  ok: true,
  words: words.map((word) => Buffer.from(word))
})
