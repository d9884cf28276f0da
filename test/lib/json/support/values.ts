// Random JSON values and paths, with so few names that paths often match.
import { seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

export type Json = null | boolean | number | string | Json[] | { [name: string]: Json }

const names = ['a', 'b', 'c', 'é"\n']
const scalars = [null, true, false, 0, 1, 2, -1.5, 10, '', 'a', 'ab', 'a"\\/,]}', '\n\u0001é😀']

export function generatorOf(name: string) {
  const { below, oneOf } = drawsOf(randomOf(seedOf(name)))
  const some = <Item>(max: number, make: () => Item): Item[] => Array.from({ length: below(max + 1) }, make)
  const container = (depth: number): Json =>
    below(2) === 0
      ? some(5, () => value(depth - 1))
      : Object.fromEntries(some(5, () => [oneOf(names), value(depth - 1)]))
  const value = (depth: number): Json => (depth === 0 || below(3) === 0 ? oneOf(scalars) : container(depth))
  const bound = () => oneOf(['', below(13) - 6])
  const operand = () => oneOf(['@', '@.a', '@[0]', '$.b', 'length(@)', 'count(@.*)', 'value(@..c)'])
  const test = (): string =>
    oneOf([
      () => `${operand()} ${oneOf(['==', '!=', '<', '<=', '>', '>='])} ${oneOf(['1', '2.0', '"a"', 'null'])}`,
      // json-p3 takes {} and [] for equal, so empty values are not compared.
      () => oneOf(['@.a', '!@[1]', '@..b', '@.* && @ == $[0]', '@.* && @ != $.a']),
      () => `${test()} ${oneOf(['&&', '||'])} ${oneOf(['', '!'])}(${test()})`
    ])()
  const selector = (): string =>
    oneOf([
      () => JSON.stringify(oneOf(names)),
      () => String(below(7) - 3),
      () => `${bound()}:${bound()}:${oneOf(['', 2, -1, -2, 0])}`,
      () => '*',
      () => `?${test()}`
    ])()
  const segment = (): string =>
    oneOf(['.a', '..b', '.*', '..*', `[${selector()}]`, `..[${selector()}]`, `[${selector()},${selector()}]`])
  const mutated = (text: string, alphabet: string): string => {
    const at = below(text.length + 1)
    return text.slice(0, at) + some(2, () => oneOf([...alphabet])).join('') + text.slice(at + below(3))
  }
  return { below, oneOf, some, value, container, mutated, path: () => `$${segment()}${some(1, segment).join('')}` }
}
