// A copy of the RESP decoder finds the keys of long requests with little memory, wherever it begins.
import { expect, test } from 'vitest'
import type { Decoded } from '../../../../server/base/protocol/request.ts'
import { RespCodec } from '../../../../server/base/protocol/resp.ts'
import { defaultLimits } from '../../../../server/core/connection/limits.ts'

type Request = Extract<Decoded, { kind: 'request' }>

const encoded = (words: readonly string[]): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`

function decodedByCopy(text: string, from: number, chunkBytes: number): Request[] {
  const input = Buffer.from(text)
  const original = new RespCodec(defaultLimits)
  original.push(input.subarray(0, from))
  const copy = original.copy()
  const requests: Request[] = []
  for (let at = from; at < input.length; at += chunkBytes) {
    requests.push(...(copy.push(input.subarray(at, at + chunkBytes)) as Request[]))
    if (copy.heldBytes > 2 ** 21) throw new Error(`the copy holds ${copy.heldBytes} bytes`)
  }
  expect(original.push(input.subarray(from))).toHaveLength(2)
  return requests
}

test.each([0, 7, 500_000, 900_001])(
  'from byte %i on, the parts of an MSET have each key in the place of a key',
  (from) => {
    const keys = Array.from({ length: 50_000 }, (_, i) => `row:${i}`)
    const text = encoded(['mset', ...keys.flatMap((key) => [key, 'value'])]) + encoded(['DEL', 'last'])
    const requests = decodedByCopy(text, from, 16_001)
    const parts = requests.slice(0, -1)
    expect(requests.map(({ name, part }) => `${name} ${part}`).join()).toMatch(
      /^(MSET inner,)+MSET last,DEL undefined$/
    )
    const found = new Set(parts.flatMap(({ args }) => args.filter((_, i) => i % 2 === 0).map(String)))
    expect([...found].join()).toBe(keys.join())
  }
)

test('a long argument is skipped, also if the copy begins within its line break', () => {
  const text = encoded(['MSET', 'a', '.'.repeat(3 * 2 ** 20), 'b', '1']) + encoded(['DEL', 'last'])
  const end = text.lastIndexOf('.') + 1
  for (const from of [0, 100, end - 1, end, end + 1]) {
    const requests = decodedByCopy(text, from, 16_001)
    expect(requests.map(({ name, args }) => [name, ...args].join())).toEqual(['MSET,a,,b,1', 'DEL,last'])
  }
})
