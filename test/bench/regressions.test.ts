// The verdicts of the benchmark `regressions`, from given figures.
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { costs as listed } from '../../bench/gates/regressions/costs.mjs'
import { slowLimitOf } from '../../bench/gates/regressions/slow.mjs'
import {
  type Cost,
  compare,
  type Figures,
  limitsOf,
  type Side,
  tolerances
} from '../../bench/gates/regressions/verdict.mjs'
import { isTimeLimit } from '../../bench/support/report.mjs'
import { inRoot } from '../../scripts/support/project.mjs'
import { lastRelease } from '../../scripts/support/releases.mjs'

type Run = Partial<Figures> | Error

const zeros = Object.fromEntries(Object.keys(tolerances).map((figure) => [figure, 0])) as Figures
const page = readFileSync(inRoot('bench', 'README.md'), 'utf8')

/** The last run of each side stands for its further ones. */
async function judged(baseline: Run[], checkout: Run[], costs: Cost[] = []) {
  const order: Side[] = []
  const measure = async (side: Side, round: number) => {
    order.push(side)
    const run = { baseline, checkout }[side].slice(0, round).at(-1)
    if (run instanceof Error) throw run
    return { ...zeros, ...run }
  }
  const comparison = await compare('cron', measure, { version: '1.0.0', costs })
  const limits = limitsOf([comparison])
  return { ...comparison, order, limits, missed: limits.filter(({ met }) => !met).map(({ name }) => name) }
}

const worse = (figure: string) => [
  `cron: ${figure}`,
  ...(/^(cpu|total|close|wait)Ms$/.test(figure) ? [] : ['other figures than times that are clearly worse'])
]
const closes = (...times: number[]) => times.map((closeMs) => ({ closeMs }))

test.each([
  ['equal', 1000, 1000],
  ['better', 1000, 1],
  ['beyond only the ratio', 10, 260],
  ['beyond only the difference', 1000, 2000]
])('a figure that is %s passes in one round', async (_, before, after) => {
  expect(await judged(closes(before), closes(after))).toMatchObject({ missed: [], order: ['baseline', 'checkout'] })
})

test.each(Object.entries(tolerances))(
  '%s is worse beyond its documented tolerance',
  async (figure, { ratio, difference }) => {
    expect((await judged([{}], [{ [figure]: difference + 1 }])).missed).toEqual(worse(figure))
    expect((await judged([{ [figure]: 1e4 }], [{ [figure]: 1e4 * ratio + 1 }])).missed).toEqual(worse(figure))
    expect(page).toMatch(new RegExp(`^\\| \`${figure}\` .* ${ratio} \\| ${difference} \\|$`, 'm'))
  }
)

test('a turn that has grown from 31 to 72 ms is worse, and is no time that may only be reported', async () => {
  const { limits } = await judged([{ turnMs: 31, waitMs: 31 }], [{ turnMs: 72, waitMs: 72 }])
  expect(limits.slice(0, 2).map((one) => [one.name, one.met, isTimeLimit(one)])).toEqual([
    ['cron: turnMs', false, false],
    ['cron: waitMs', false, true]
  ])
})

test('three rounds in alternating order confirm a suspicion', async () => {
  const { order, limits } = await judged(closes(10, 30, 20), closes(900, 700, 800))
  expect(order).toEqual(['baseline', 'checkout', 'checkout', 'baseline', 'baseline', 'checkout'])
  expect(limits[0]).toMatchObject({ value: 700, most: 270, met: false, note: 'the baseline has 20' })
})

test.each([
  ['two disturbed runs of the checkout', closes(10), closes(900, 900, 10)],
  ['a lucky run of the baseline', closes(10, 500), closes(600)],
  ['another disturbed figure in each round', [{}], [{ closeMs: 900 }, { waitMs: 900 }, { cpuMs: 900 }]]
])('nothing is reported for %s', async (_, baseline, checkout) => {
  expect((await judged(baseline, checkout)).missed).toEqual([])
})

test('a disturbed repeat of the baseline does not clear a suspicion', async () => {
  expect((await judged(closes(10, 5000, 10), closes(900))).missed).toEqual(worse('closeMs'))
})

const cost: Cost = { baseline: '1.0.0', program: 'cron', figure: 'closeMs', most: (ms) => 9 * ms, reason: 'It syncs.' }

test('a listed cost is shown with its reason, and accepted up to its bound', async () => {
  const { missed, limits, order } = await judged(closes(100), closes(900), [cost])
  expect([missed, order.length]).toEqual([[], 2])
  expect(limits[0]).toMatchObject({ value: 900, most: 900, note: expect.stringContaining(cost.reason) })
  expect((await judged(closes(100), closes(901), [cost])).missed).toEqual(worse('closeMs'))
})

test.each<Partial<Cost>>([{ baseline: '0.9.0' }, { program: 'web' }, { figure: 'waitMs' }])(
  'a cost with %o does not apply',
  async (other) => {
    expect((await judged(closes(100), closes(900), [{ ...cost, ...other }])).missed).toEqual(worse('closeMs'))
  }
)

test('one failure on either side fails the program', async () => {
  const [runs, missed] = [[new Error('crashed'), {}], ['programs that failed']]
  expect(await judged([{}], runs)).toMatchObject({ missed, failure: { side: 'checkout', message: 'crashed' } })
  expect(await judged(runs, [{}])).toMatchObject({ missed, failure: { side: 'baseline', message: 'crashed' } })
})

test.each([
  { name: 'as much', tableBytes: 10e6, blocks: 5000, met: true },
  { name: 'more', tableBytes: 12e6, blocks: 5000, met: false },
  { name: 'as much, with costlier reads', tableBytes: 10e6, blocks: 9000, met: true },
  { name: 'more, which its reads pay for', tableBytes: 12e6, blocks: 4000, met: true },
  { name: 'more than its reads save', tableBytes: 20e6, blocks: 4000, met: false }
])('a slow load that writes $name', ({ tableBytes, blocks, met }) => {
  const baseline = { tableBytes: 10e6, keptBytes: 0, entries: 0, filters: 0, blocks: 5000 }
  expect(slowLimitOf({ load: 'window', baseline, checkout: { ...baseline, tableBytes, blocks } }).met).toBe(met)
})

test('each listed cost names the last release and a figure, and has a bound and a reason', () => {
  const isValid = ({ baseline, figure, most, reason }: Cost) =>
    baseline === lastRelease.version && figure in tolerances && Number.isFinite(most(1)) && reason.length > 0
  expect(listed.filter((one) => !isValid(one))).toEqual([])
})
