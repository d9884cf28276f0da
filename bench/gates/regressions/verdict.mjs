// Decides which figures of a program are clearly worse than on the baseline, and how often the program runs for that.

import { hundredths, isTimeLimit, limit } from '../../support/report.mjs'

/**
 * A figure is clearly worse if it exceeds the baseline's both by this ratio and by this difference. `turnMs` is no
 * `isTime`, so that it decides in the release check too: no count shows a longer turn, and other processes change the
 * processor time of a thread little.
 */
export const tolerances = {
  writtenMB: { ratio: 1.5, difference: 2 },
  readMB: { ratio: 1.5, difference: 5 },
  diskReadMB: { ratio: 1.5, difference: 10 },
  syncs: { ratio: 1.5, difference: 20 },
  loopSyncs: { ratio: 1.5, difference: 5 },
  peakMiB: { ratio: 1.3, difference: 20 },
  turnMs: { ratio: 1.5, difference: 15 },
  cpuMs: { ratio: 1.3, difference: 150, isTime: true },
  totalMs: { ratio: 1.5, difference: 500, isTime: true },
  closeMs: { ratio: 2, difference: 250, isTime: true },
  waitMs: { ratio: 1.5, difference: 30, isTime: true },
  failed: { ratio: 1.5, difference: 0 }
}

/**
 * @typedef {keyof typeof tolerances} Figure
 * @typedef {Record<Figure, number>} Figures
 * @typedef {'baseline' | 'checkout'} Side
 *
 * @typedef {object} Cost
 * @property {string} baseline The version beside which the cost is accepted.
 * @property {string} program
 * @property {Figure} figure
 * @property {(baseline: number) => number} most The bound, given the baseline's figure.
 * @property {string} reason
 *
 * @typedef {object} Verdict
 * @property {Figure} figure
 * @property {number} baseline The median of its runs.
 * @property {number} checkout The best of its runs, so that noise has to disturb all of them to be reported.
 * @property {number} most
 * @property {'ok' | 'accepted' | 'worse'} verdict
 * @property {string} [reason] That of the accepted cost.
 *
 * @typedef {object} Comparison
 * @property {string} program
 * @property {Record<Side, Figures[]>} runs
 * @property {Verdict[]} verdicts Empty after a failure.
 * @property {{ side: Side, message: string }} [failure]
 */

/**
 * The mean of two runs would let one disturbed run of the baseline clear a suspicion.
 *
 * @param {number[]} numbers
 */
const lowerMedian = (numbers) => numbers.toSorted((a, b) => a - b)[(numbers.length - 1) >> 1]

/**
 * @param {Record<Side, Figures[]>} runs
 * @param {readonly Cost[]} costs
 * @returns {Verdict[]}
 */
function verdictsOf(runs, costs) {
  return Object.entries(tolerances).map(([figure, { ratio, difference }]) => {
    const baseline = lowerMedian(runs.baseline.map((run) => run[figure]))
    const checkout = Math.min(...runs.checkout.map((run) => run[figure]))
    const tolerated = hundredths(Math.max(baseline * ratio, baseline + difference))
    if (checkout <= tolerated) return { figure, baseline, checkout, most: tolerated, verdict: 'ok' }
    const cost = costs.find((one) => one.figure === figure)
    const most = Math.max(tolerated, hundredths(cost?.most(baseline) ?? 0))
    return { figure, baseline, checkout, most, verdict: checkout <= most ? 'accepted' : 'worse', reason: cost?.reason }
  })
}

/**
 * Runs a program on both sides, and repeats that while a figure is worse. A failure is not repeated: it is no noise.
 *
 * @param {string} program
 * @param {(side: Side, round: number) => Promise<Figures>} measure
 * @param {{ version: string, costs: readonly Cost[], rounds?: number }} options `version` is that of the baseline
 * @returns {Promise<Comparison>}
 */
export async function compare(program, measure, { version, costs, rounds = 3 }) {
  const applying = costs.filter((cost) => cost.baseline === version && cost.program === program)
  const runs = { baseline: [], checkout: [] }
  for (let round = 1; ; round++) {
    // The order alternates, because a run can leave work for the disk to the next one.
    for (const side of round % 2 === 1 ? ['baseline', 'checkout'] : ['checkout', 'baseline']) {
      try {
        runs[side].push(await measure(side, round))
      } catch (error) {
        return { program, runs, verdicts: [], failure: { side, message: error.message } }
      }
    }
    const verdicts = verdictsOf(runs, applying)
    if (round === rounds || verdicts.every(({ verdict }) => verdict !== 'worse')) return { program, runs, verdicts }
  }
}

/**
 * The limits that decide the exit code: one for each figure that is worse or accepted, and two totals.
 *
 * @param {readonly Comparison[]} comparisons
 */
export function limitsOf(comparisons) {
  const figures = comparisons.flatMap(({ program, verdicts }) =>
    verdicts
      .filter(({ verdict }) => verdict !== 'ok')
      .map(({ figure, baseline, checkout, most, reason }) => ({
        ...limit(`${program}: ${figure}`, checkout, most, tolerances[figure].isTime ? 'ms' : ''),
        note: `the baseline has ${baseline}${reason === undefined ? '' : `; a listed cost: ${reason}`}`
      }))
  )
  const worse = figures.filter((one) => !one.met && !isTimeLimit(one))
  return [
    ...figures,
    limit('other figures than times that are clearly worse', worse.length, 0, ''),
    limit('programs that failed', comparisons.filter(({ failure }) => failure).length, 0, '')
  ]
}
