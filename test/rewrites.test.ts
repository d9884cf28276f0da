// The rewrites of a bundle change its form, but not its results.
import { expect, test } from 'vitest'
import { rewritten } from '../scripts/setup/rewrites.mjs'

const resultOf = (code: string): unknown =>
  new Function('require', `'use strict';\n${code}\nreturn result`)((id: string) => ({ id, all: [id] }))

async function rewrite(code: string): Promise<string> {
  const changed = await rewritten(code, (id: string) => id === 'eager')
  expect(resultOf(changed)).toEqual(resultOf(code))
  return changed
}

test.each([
  ['let i = 0; const [a, result] = [i++, (i++, i)];', 'const a = (i++), result = (i++, i);'],
  ['"é😀"; let [a, result] = [1, "], ["], b = 2;', 'let a = (1), result = ("], ["), b = 2;'],
  ['const [f, b] = [() => { const [c, d] = [1, 2]; return d }, 3], result = f();', 'b = (3)'],
  ['var A = class {};\nconst result = A.name;', 'const A = class']
])('it rewrites %s', async (code, part) => {
  expect(await rewrite(code)).toContain(part)
})

test.each([
  'const [a, result] = [1];',
  'const [, result] = [1, 2];',
  'const [a, result] = [...[1, 2], 3];',
  'const [a, result] = [1, 2].reverse();',
  'let a = 1, result = 2; [a, result] = [result, a];',
  'const result = "const [a, b] = [1, 2]";'
])('it keeps %s', async (code) => {
  expect(await rewrite(code)).toContain(code)
})

test('only the names of eager imports become constants', async () => {
  const imports = 'let a_ts = require("eager");\nlet data_ts = require("lazy");\n'
  const code = await rewrite(`${imports}const result = [a_ts.id, ...a_ts.all, data_ts.id];`)
  expect(code).toContain('[a_ts$id, ...a_ts$all, data_ts.id]')
})
