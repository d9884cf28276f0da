// The manual's figures of speed are those of the results that it names.
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { comparison, comparisons, runsIn } from '../../bench/support/comparison.mjs'
import { drawPicture, shortNumber } from '../../bench/support/drawing.mjs'

const textOf = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')

const runsOf = (name: string) => runsIn(textOf(`bench/results/${name}.jsonl`))
const drawn = ['sizes-100', 'sizes-1000', 'sizes-16000', 'everyday', 'registry']

/** The rows of the first table of a section, without its head. */
function tableOf(heading: string): string[] {
  const section = textOf('docs/internals/performance.md').split(`\n## ${heading}\n`)[1] ?? ''
  return /^\|---.*\n((?:\|.*\n)+)/m.exec(section)?.[1]?.trimEnd().split('\n') ?? []
}

test.each([
  ['Bytes', drawn.slice(0, 3)],
  ['Objects and indexes', ['everyday']],
  ['Real keys', ['registry']]
])('the table of "%s" has every workload', (heading, names) => {
  const columns = names.map((name) => comparison(runsOf(name)))
  const cellsOf = (title: string) =>
    columns.map((rows) => {
      const { varve, ratio, best } = rows.find((row) => row.title === title) ?? {}
      return `${ratio?.toFixed(2)} (${best}), ${shortNumber(varve)}`
    })
  const expected = columns[0]?.map(({ title }) => `| ${title} | ${cellsOf(title).join(' | ')} |`)
  expect(expected?.length).toBeGreaterThanOrEqual(5)
  expect(tableOf(heading)).toEqual(expected)
})

test('the picture shows these results', () => {
  expect(textOf('docs/images/performance.svg')).toBe(drawPicture(comparisons(drawn.flatMap(runsOf))))
})

test('the README repeats ratios of the page on performance', () => {
  const performance = textOf('docs/internals/performance.md')
  const rows = [...textOf('README.md').matchAll(/^\| (library|server|queue|cluster): .* \| \**([\d.]+)\** \|$/gm)]
  expect(rows.length).toBeGreaterThanOrEqual(10)
  const sections = {
    library: /## Bytes\n.*?## Real keys/s,
    server: /## The server\n.*?## Collections\n.*?\n## /s,
    queue: /## Jobs in a second\n.*?\n## /s,
    cluster: /## The cluster\n.*?\n## /s
  }
  for (const [, part, ratio] of rows) {
    expect(sections[part as keyof typeof sections].exec(performance)?.[0]).toContain(`| ${ratio} `)
  }
})
