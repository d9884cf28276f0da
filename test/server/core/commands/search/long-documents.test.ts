// Writes, builds and searches let other clients read while they work on one document.
import { expect, onTestFinished, test, vi } from 'vitest'
import { JsonPath } from '../../../../../lib/json/paths/path.ts'
import { searching } from './support/searching.ts'

const fields = 12
const tree = `${'{"b":[1,2,3],"a":'.repeat(60)}"leaf"${'}'.repeat(60)}`
const schema = Array.from({ length: fields }, (_, i) => `$..*..a AS f${i} TAG`).join(' ')

/** Returns the most paths that were followed in one turn of the event loop. */
async function pathsInTurn(work: () => Promise<unknown>): Promise<number> {
  using find = vi.spyOn(JsonPath.prototype, 'find')
  let most = 0
  const note = (): void => {
    most = Math.max(most, find.mock.calls.length)
    find.mockClear()
    turn = setImmediate(note)
  }
  let turn = setImmediate(note)
  onTestFinished(() => clearImmediate(turn))
  await work()
  clearImmediate(turn)
  return Math.max(most, find.mock.calls.length)
}

test('the paths of one document take several turns', async () => {
  const { send, keys } = await searching()
  await send('JSON.SET built $', tree)
  const query = Array.from({ length: fields }, (_, i) => `@f${i}:{leaf} @f${i}:{*eaf}`).join(' ')
  const works = [
    async () => {
      await send(`FT.CREATE i ON JSON SCHEMA ${schema}`)
      await expect.poll(async () => String(await send('VARVE.INDEX LIST'))).toContain('ready')
    },
    async () => expect(await send('JSON.SET written $', tree)).toBe('OK'),
    async () => expect(await keys(query)).toBe('built written'),
    async () => expect(String(await send('VARVE.INDEX VERIFY i'))).toContain('missing,0,extra,0'),
    async () => expect(await send('DEL built')).toBe(1)
  ]
  for (const work of works) expect(await pathsInTurn(work)).toBeLessThan(fields / 2)
  expect(await keys('@f0:{leaf}')).toBe('written')
})

test('a long text has its phrases and words across all pieces', async () => {
  const { send, keys } = await searching()
  const words = Array.from({ length: 4_000 }, (_, i) => `word${i}`)
  await send('FT.CREATE i ON JSON SCHEMA $.texts[*] AS text TEXT')
  await send(
    'JSON.SET k $',
    JSON.stringify({ texts: [words.join(' '), 'next value'], rest: new Array(150_000).fill(0) })
  )
  expect(await keys(`"${words.slice(300, 1_000).join(' ')}"`)).toBe('k')
  expect(await keys('"word3999 next"')).toBe('')
  expect(await keys('"next value" *d3999 %word3998x% word39*')).toBe('k')
  expect(await keys('word1 *d4000')).toBe('')
})
